#include "libkv/server/divergence/state_comparison.h"

#include <algorithm>

namespace kv {

bool StateComparison::add_received(raft::NodeId from, std::uint64_t incarnation,
                                   std::span<const StateHash> state_hashes) {
  const auto [at, unknown] = others_.try_emplace(from);
  Other& other = at->second;
  const bool first = unknown || other.incarnation != incarnation;
  if (first) other = {.incarnation = incarnation, .state_hashes = {}};
  std::vector<StateHash> ascending(state_hashes.begin(), state_hashes.end());
  std::ranges::sort(ascending, {}, &StateHash::index);
  for (const StateHash& state_hash : ascending) other.state_hashes.add(state_hash);
  return first;
}

void StateComparison::keep_only(const std::vector<MemberInfo>& members) {
  std::erase_if(others_, [&members](const auto& other) {
    return std::ranges::find(members, other.first, &MemberInfo::id) == members.end();
  });
}

Comparison StateComparison::compare(const std::vector<MemberInfo>& members) const {
  std::vector<StateHash> state_hashes = own_.newest(StateHashHistory::kStored);
  std::ranges::sort(state_hashes, std::ranges::greater(), &StateHash::index);
  Comparison no_majority;
  for (const StateHash& state_hash : state_hashes) {
    Comparison found = compare_at(state_hash, members);
    if (found.result == Comparison::Result::kAgrees || found.result == Comparison::Result::kDiverged)
      return found;
    // Members that have not reported yet may still complete a majority, also for an older entry.
    if (no_majority.result == Comparison::Result::kUnknown) no_majority = std::move(found);
  }
  return no_majority;
}

Comparison StateComparison::compare_at(const StateHash& state_hash,
                                       const std::vector<MemberInfo>& members) const {
  std::map<std::uint64_t, std::size_t> votes;
  std::vector<std::pair<raft::NodeId, std::uint64_t>> others;
  std::size_t voters = 0;
  for (const MemberInfo& member : members) {
    if (!member.learner) ++voters;
    std::optional<std::uint64_t> hash = state_hash.hash;
    if (member.id != self_) {
      const auto other = others_.find(member.id);
      hash = other == others_.end() ? std::nullopt : other->second.state_hashes.at(state_hash.index);
      if (hash) others.emplace_back(member.id, *hash);
    }
    if (hash && !member.learner) ++votes[*hash];
  }
  Comparison found{
      .index = state_hash.index, .own_hash = state_hash.hash, .other_hash = state_hash.hash, .others = {}};
  const auto most = std::ranges::max_element(votes, {}, [](const auto& vote) { return vote.second; });
  const bool decided = most != votes.end() && 2 * most->second > voters;
  if (decided && most->first == state_hash.hash) {
    found.result = Comparison::Result::kAgrees;
    return found;
  }
  for (const auto& [id, hash] : others) {
    if (decided ? hash != most->first : hash == state_hash.hash) continue;
    if (found.others.empty()) found.other_hash = hash;
    found.others.push_back(id);
  }
  if (!found.others.empty())
    found.result = decided ? Comparison::Result::kDiverged : Comparison::Result::kNoMajority;
  return found;
}

}  // namespace kv
