// A complete member of a cluster: disk, log, state machine, connections to peers, replica, and the servers
// for clients. They are started in this order and stopped in reverse order.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <string>

#include "libraft/base/log_event.h"
#include "libraft/base/result.h"
#include "tools/kvd/config.h"

namespace tools::kvd {

/// What a start is doing. Called on the caller's thread and others.
struct StartProgress {
  std::function<void(const std::string&)> step;     ///< the current step
  std::function<void(const std::string&)> waiting;  ///< the start waits for other members, maybe for long
};

/// Used by the main thread only.
class Node {
 public:
  /// Starts a member. It serves clients once the cluster knows its name and addresses, or after a few
  /// seconds; tick() checks this. `failed` is called if the disk fails while the member runs: once, from any
  /// thread. The first start of an initial member waits until the cluster has been founded.
  static raft::Result<std::unique_ptr<Node>> start(const Config& config, raft::LogSink log,
                                                   std::function<void(const raft::Error&)> failed,
                                                   StartProgress progress);
  virtual ~Node() = default;

  /// Returns true once this member serves clients, knows a leader, and the cluster knows its name and
  /// addresses.
  [[nodiscard]] virtual bool ready() const = 0;
  /// Returns true while this member serves clients, but knows no leader.
  [[nodiscard]] virtual bool lacks_leader() const = 0;
  /// Returns one line for systemd and users: the member's role, or what it is waiting for.
  [[nodiscard]] virtual std::string status_line() const = 0;
  /// Returns false if a thread of the replica has made no progress since the last call.
  [[nodiscard]] virtual bool alive() = 0;
  /// Returns true once it is known that this member was removed from the cluster. The process should then end
  /// and not be started again.
  [[nodiscard]] virtual bool removed() const = 0;
  /// Returns true if this member must be stopped and started again. Its state has diverged from that of the
  /// majority, and the next start replaces it by the state of another member.
  [[nodiscard]] virtual bool must_restart() = 0;
  /// Must be called a few times a second. Informs the cluster of this member's name and addresses, and
  /// updates metrics.
  virtual void tick() = 0;
  /// Completes open requests, transfers leadership and closes everything. Takes at most about `limit`.
  virtual void stop(std::chrono::milliseconds limit) = 0;
};

/// Returns the exit code for an error of start(). systemd and scripts depend on it.
int exit_code(const raft::Error& error);

}  // namespace tools::kvd
