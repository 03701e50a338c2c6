// A second server with a copy of the data directory of a member.
#pragma once

#include <functional>
#include <string>

#include "tests/sim/cluster/server.h"

namespace sim {

/// Clients do not use it, and the checks of the cluster do not see it. It does not restart. Not thread-safe.
class Clone {
 public:
  /// `original` must have a member. `address` is new in the network, and names the host.
  Clone(const Server& original, raft::NodeId address, std::function<void(kv::member::Config&)> configure);
  /// The process uses the member until it ends.
  ~Clone() {
    server_.end_process();
    server_.set_member(nullptr);
  }
  Clone(const Clone&) = delete;
  Clone& operator=(const Clone&) = delete;
  Clone(Clone&&) = delete;
  Clone& operator=(Clone&&) = delete;

  [[nodiscard]] Server& server() { return server_; }
  [[nodiscard]] Node& member() { return member_; }
  /// The last entry that the cluster had committed when the copy was made.
  [[nodiscard]] raft::Index committed() const { return committed_; }

 private:
  const raft::Index committed_;
  Verdict verdict_;
  RaftChecks raft_;
  KvChecks kv_;
  Server server_;
  Node member_;
};

}  // namespace sim
