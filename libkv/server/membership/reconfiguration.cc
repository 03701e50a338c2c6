#include "libkv/server/membership/reconfiguration.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "libkv/machine/command_version.h"
#include "libkv/machine/tables/ids.h"
#include "libraft/base/url.h"

namespace kv {
namespace {

constexpr std::size_t majority_of(std::size_t voters) {
  return voters / 2 + 1;
}

/// As in etcd, a member has started when it has published its name.
bool has_started(const MemberInfo& member) {
  return !member.name.empty();
}

struct ReconfigurationCheck {
  const std::vector<MemberInfo>& members;
  const ConnectionStateOf& connection_state;

  [[nodiscard]] std::size_t voters() const { return count_voters(members); }
  [[nodiscard]] std::size_t voters_at_least(ConnectionState state) const {
    return count_voters(members,
                        [&](const MemberInfo& member) { return connection_state(member.id) >= state; });
  }

  std::optional<ServerError> operator()(const AddMemberOp& op) const {
    // Replacing a member does not increase the size of the majority. The replaced member is usually not
    // connected.
    const std::size_t size = op.member.replaces ? voters() : voters() + 1;
    const std::size_t started = count_voters(members, has_started);
    // A single member that has started can always be joined by a second one. A cluster that was restored as
    // one member grows again this way.
    const bool first_to_join = started == 1 && size == 2;
    if (!op.member.learner && !op.member.replaces && !first_to_join && started < majority_of(size)) {
      return ServerError::kNotEnoughStarted;
    }
    // New connections count as well, unlike in etcd, for example those of a voter that was just promoted. A
    // new member becomes a voter only when it has caught up, so it cannot cost the cluster its quorum.
    if (voters() > 1 && voters_at_least(ConnectionState::kRecent) < majority_of(size))
      return ServerError::kUnhealthy;
    return std::nullopt;
  }

  std::optional<ServerError> operator()(const RemoveMemberOp& op) const {
    const MemberInfo* const leaving = find_member(members, op.member);
    if (leaving != nullptr && leaving->learner) return std::nullopt;
    const auto stays = [&op](const MemberInfo& member) { return member.id != op.member; };
    const std::size_t size = count_voters(members, stays);
    const std::size_t started =
        count_voters(members, [&](const MemberInfo& member) { return stays(member) && has_started(member); });
    if (started < majority_of(size)) return ServerError::kNotEnoughStarted;
    if (connection_state(op.member) == ConnectionState::kDisconnected)
      return std::nullopt;  // it does not contribute to the quorum
    if (voters_at_least(ConnectionState::kActive) < 1 + majority_of(voters() - 1))
      return ServerError::kUnhealthy;
    return std::nullopt;
  }

  std::optional<ServerError> operator()(const PromoteMemberOp& op) const {
    const MemberInfo* const learner = find_member(members, op.member);
    if (learner == nullptr) return std::nullopt;
    if (!has_started(*learner)) return ServerError::kLearnerNotReady;  // etcd checks this first
    if (!learner->learner) return std::nullopt;
    if (count_voters(members, has_started) + 1 < majority_of(voters() + 1))
      return ServerError::kNotEnoughStarted;
    return std::nullopt;
  }

  template <class Other>
  std::optional<ServerError> operator()(const Other&) const {
    return std::nullopt;
  }
};

}  // namespace

void ConnectionTracker::update(Clock::time_point now, const std::vector<MemberInfo>& members,
                               const Connected& connected) {
  std::lock_guard lock(mutex_);
  std::map<raft::NodeId, Clock::time_point> since;
  for (const MemberInfo& member : members) {
    if (member.id == self_ || !connected(member.id)) continue;
    const auto known = connected_since_.find(member.id);
    since.emplace(member.id, known == connected_since_.end() ? now : known->second);
  }
  connected_since_ = std::move(since);
}

ConnectionState ConnectionTracker::connection_state(Clock::time_point now, raft::NodeId id) const {
  if (id == self_) return ConnectionState::kActive;
  std::lock_guard lock(mutex_);
  const auto known = connected_since_.find(id);
  if (known == connected_since_.end()) return ConnectionState::kDisconnected;
  return now - known->second >= kActiveAfter ? ConnectionState::kActive : ConnectionState::kRecent;
}

const MemberInfo* find_member(const std::vector<MemberInfo>& members, raft::NodeId id) {
  const auto found = std::ranges::find(members, id, &MemberInfo::id);
  return found == members.end() ? nullptr : &*found;
}

std::optional<ServerError> check_reconfiguration(const std::vector<MemberInfo>& members,
                                                 const Operation& operation,
                                                 const ConnectionStateOf& connection_state) {
  return std::visit(ReconfigurationCheck{members, connection_state}, operation);
}

std::optional<raft::NodeId> learner_to_promote(const std::vector<MemberInfo>& members,
                                               const Operation& operation) {
  const auto* const op = std::get_if<PromoteMemberOp>(&operation);
  if (op == nullptr) return std::nullopt;
  const MemberInfo* const member = find_member(members, op->member);
  return member != nullptr && member->learner ? std::optional(op->member) : std::nullopt;
}

const MemberInfo* find_lost_member(const std::vector<MemberInfo>& members,
                                   std::vector<std::string> peer_urls) {
  std::ranges::sort(peer_urls);
  for (const MemberInfo& member : members) {
    const bool is_being_replaced = std::ranges::any_of(
        members, [&member](const MemberInfo& other) { return other.replaces == member.id; });
    if (raft::sorted(member.peer_urls) == peer_urls && !is_being_replaced) return &member;
  }
  return nullptr;
}

std::optional<Operation> replacement_of(const std::vector<MemberInfo>& members, raft::NodeId lost,
                                        std::uint64_t nonce, std::uint32_t command_version) {
  const MemberInfo* const member = find_member(members, lost);
  if (member == nullptr) return std::nullopt;
  const raft::NodeId successor(successor_id(member->peer_urls, nonce));
  if (find_member(members, successor) != nullptr) return std::nullopt;
  const bool inherits_urls = command_version >= kInheritedUrlsVersion;
  if (member->learner && member->replaces && !inherits_urls) return RemoveMemberOp{lost};
  AddMemberOp op;
  // With a name it counts as started, so no other data directory can take its ID.
  op.member = {.id = successor,
               .name = member->name,
               .peer_urls = member->peer_urls,
               .learner = true,
               .replaces = lost};
  return op;
}

bool may_lead(const std::vector<MemberInfo>& members, raft::NodeId id) {
  const MemberInfo* const member = find_member(members, id);
  return member != nullptr && !member->learner;
}

}  // namespace kv
