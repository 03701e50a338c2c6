#include "libkv/server/membership/connection_tracker.h"

namespace kv {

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

}  // namespace kv
