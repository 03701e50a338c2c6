// Keeps track of how long each member has been connected to this one.
#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <mutex>
#include <vector>

#include "libkv/server/membership/reconfiguration.h"

namespace kv {

/// Checks the connections at intervals, and does not notice interruptions between two checks. Thread-safe.
class ConnectionTracker {
 public:
  using Clock = std::chrono::steady_clock;
  using Connected = std::function<bool(raft::NodeId)>;

  explicit ConnectionTracker(raft::NodeId self) : self_(self) {}

  /// Checks the connections to `members`, and forgets all other members.
  void update(Clock::time_point now, const std::vector<MemberInfo>& members, const Connected& connected);

  [[nodiscard]] ConnectionState connection_state(Clock::time_point now, raft::NodeId id) const;

 private:
  const raft::NodeId self_;
  mutable std::mutex mutex_;  // guards the following member
  std::map<raft::NodeId, Clock::time_point> connected_since_;
};

}  // namespace kv
