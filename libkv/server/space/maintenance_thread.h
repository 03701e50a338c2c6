// The background thread that checks disk usage, compacts the history and releases disk space.
#pragma once

#include <functional>
#include <thread>

#include "libkv/server/server.h"
#include "libraft/base/queue.h"

namespace kv {

/// Runs slow work. Only the callers of defragment() wait for it.
class MaintenanceThread {
 public:
  /// Long work should end when this returns false, because the thread is being stopped.
  using ShouldContinue = std::function<bool()>;

  struct Work {
    /// Called at every kMaintenanceInterval.
    std::function<void(const ShouldContinue&)> maintain;
    std::function<raft::Result<std::string>(const ShouldContinue&)> defragment;
  };

  explicit MaintenanceThread(Work work) : work_(std::move(work)) {}
  ~MaintenanceThread() { stop(); }
  MaintenanceThread(const MaintenanceThread&) = delete;
  MaintenanceThread& operator=(const MaintenanceThread&) = delete;

  void start();
  /// Rewrites the files as soon as possible and then calls `done`, on this thread, or immediately if the
  /// thread has stopped. Callers that wait at the same time share one run. Thread-safe.
  void defragment(const DefragmentDone& done);
  /// Stops the thread and fails all waiting requests. Can be called repeatedly.
  void stop();

 private:
  void run(const std::stop_token& stop);

  const Work work_;
  raft::BatchQueue<DefragmentDone> waiting_{SIZE_MAX};  // limited by the number of open calls
  std::jthread thread_;                                 // only for start() and stop()
};

}  // namespace kv
