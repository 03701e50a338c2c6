// Clients that watch keys at any member, from the current or an old revision, and read quickly or slowly.
// When their member stops, and sometimes without a reason, they resume their watches at another one.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "tests/sim/cluster/node.h"

namespace sim {

/// Not thread-safe.
class WatchClients {
 public:
  /// `choose` returns the member to which a client connects, or null if that member is down.
  WatchClients(const SimContext& context, std::function<Node*(Random&)> choose,
               std::function<Node*(raft::NodeId)> find);
  ~WatchClients();

  void start();
  /// From now on, all clients read everything quickly, and change to another member less often.
  void catch_up() { catching_up_ = true; }
  /// After a fork: all watches reconnect, and forget what they have received after `revision`.
  void rewind_to(std::int64_t revision);
  void on_node_stopped(raft::NodeId member);
  /// Whether all watches have received everything up to `revision`.
  [[nodiscard]] bool have_received(std::int64_t revision) const;

 private:
  class Client;

  void schedule_next(Client& client);
  void perform_next(Client& client);

  const SimContext context_;
  const std::function<Node*(Random&)> choose_;
  const std::function<Node*(raft::NodeId)> find_;
  Random random_;
  std::vector<std::unique_ptr<Client>> clients_;
  std::uint64_t next_stream_ = 1;
  bool catching_up_ = false;
};

}  // namespace sim
