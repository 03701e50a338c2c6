#include "libraft/cluster/peer_directory.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include "libraft/base/url.h"
#include "libraft/membership/reconfiguration.h"

namespace raft {
namespace {

/// Empty if the member is not in the list.
std::vector<std::string> urls_in(const std::vector<MemberInfo>& members, NodeId id) {
  const MemberInfo* const member = find_member(members, id);
  return member == nullptr ? std::vector<std::string>() : member->peer_urls;
}

}  // namespace

void PeerDirectory::update(AppliedState applied) {
  const MemberInfo* const self = find_member(applied.members, self_);
  learner_.store(self != nullptr && self->learner, std::memory_order_relaxed);
  removed_.store(applied.removed, std::memory_order_relaxed);
  std::lock_guard lock(mutex_);
  std::erase_if(reported_urls_, [&](const auto& one) {
    return urls_in(applied.members, one.first) != urls_in(applied_.members, one.first);
  });
  applied_ = std::move(applied);
  notify();
}

void PeerDirectory::set_reported_urls(NodeId member, const std::vector<std::string>& urls) {
  std::lock_guard lock(mutex_);
  if (reported_urls_.size() >= kMembersMax && !reported_urls_.contains(member)) return;
  reported_urls_[member] = urls;
  notify();
}

void PeerDirectory::add_urls(NodeId member, const std::vector<std::string>& urls) {
  if (!std::ranges::includes(sorted(urls_in(all(), member)), sorted(urls))) set_reported_urls(member, urls);
}

void PeerDirectory::configured(const Membership& membership) {
  std::lock_guard lock(mutex_);
  membership_ = membership;
  notify();
}

bool PeerDirectory::is_member(NodeId id) const {
  const std::lock_guard lock(mutex_);
  return find_member(applied_.members, id) != nullptr || is_configured(id);
}

std::vector<MemberInfo> PeerDirectory::all() const {
  const std::lock_guard lock(mutex_);
  return peers_;
}

/// Requires the lock.
bool PeerDirectory::is_configured(NodeId id) const {
  return membership_.has(id) || applied_.configuration.has(id);
}

/// Members that were removed from the table remain peers while they are part of the current or the last
/// applied configuration. Until then their votes may be needed, and they must still be informed of their
/// removal. Requires the lock.
void PeerDirectory::notify() {
  const bool is_settled_voter =
      is_in(membership_.voters, self_) && !membership_.joint() && membership_ == applied_.configuration;
  is_one_of_two_ = is_settled_voter && membership_.voters.size() == 2;
  is_sole_voter_ = is_settled_voter && membership_.voters.size() == 1;
  std::erase_if(reported_urls_, [this](const auto& one) {
    return is_in(applied_.removed_members, one.first) && !is_configured(one.first);
  });
  std::map<NodeId, MemberInfo> peers;
  for (const MemberInfo& member : applied_.members) peers.emplace(member.id, member);
  for (const MemberInfo& member : peers_) {
    if (is_configured(member.id)) peers.emplace(member.id, member);
  }
  for (const auto& [id, urls] : reported_urls_) {
    std::vector<std::string>& known = peers.try_emplace(id, MemberInfo{.id = id}).first->second.peer_urls;
    std::erase_if(known, [&](const std::string& url) { return std::ranges::find(urls, url) != urls.end(); });
    known.insert(known.begin(), urls.begin(), urls.end());
  }
  const auto members = std::views::values(peers);
  if (std::ranges::equal(members, peers_)) return;
  peers_.assign(members.begin(), members.end());
  if (peers_changed_) peers_changed_(peers_);
}

}  // namespace raft
