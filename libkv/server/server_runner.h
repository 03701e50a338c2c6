// Lets the simulator run a ReplicaServer in virtual time.
#pragma once

#include <cstdint>
#include <functional>

#include "libkv/server/applied_batch.h"
#include "libkv/server/watch_service.h"
#include "libraft/replica/driver.h"

namespace kv {

/// Does the work of the threads of a server, which then starts none, and observes what it applies. The work
/// of the maintenance thread is not done.
class ServerRunner {
 public:
  /// Valid as long as the server exists.
  struct Stages {
    raft::Driver* driver = nullptr;  ///< has no threads; see libraft/replica/driver_impl.h
    WatchService* watches = nullptr;
    /// Returns the Command::sequence of the next write that is proposed.
    std::function<std::uint64_t()> next_sequence;
  };

  ServerRunner() = default;
  virtual ~ServerRunner() = default;
  ServerRunner(const ServerRunner&) = delete;
  ServerRunner& operator=(const ServerRunner&) = delete;
  ServerRunner(ServerRunner&&) = delete;
  ServerRunner& operator=(ServerRunner&&) = delete;

  /// Called before the server starts.
  [[nodiscard]] virtual WatchLimits watch_limits() = 0;
  virtual void on_started(Stages stages) = 0;
  /// These are called before the components of the server are notified.
  virtual void on_applied(const AppliedBatch& batch) = 0;
  virtual void on_snapshot_installed() = 0;
};

}  // namespace kv
