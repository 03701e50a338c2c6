// The background thread that checks disk usage, compacts the history and releases disk space.
#pragma once

#include <chrono>
#include <condition_variable>
#include <functional>
#include <mutex>
#include <thread>
#include <vector>

namespace kv {

/// Runs slow work. Only the callers of reclaim() wait for it.
class MaintenanceThread {
 public:
  using Clock = std::chrono::steady_clock;

  struct Work {
    /// Called at every kMaintenanceInterval. Returns true if the files should be rewritten now.
    std::function<bool(Clock::time_point now)> check_disk_space;
    /// Rewrites the files. It should stop when `should_continue` returns false, because the thread is being
    /// stopped.
    std::function<void(const std::function<bool()>& should_continue)> reclaim;
  };

  explicit MaintenanceThread(Work work) : work_(std::move(work)) {}
  ~MaintenanceThread() { stop(); }
  MaintenanceThread(const MaintenanceThread&) = delete;
  MaintenanceThread& operator=(const MaintenanceThread&) = delete;

  void start();
  /// Rewrites the files as soon as possible and then calls `done`, on this thread, or immediately if the
  /// thread has stopped. Callers that wait at the same time share one run. Thread-safe.
  void reclaim(std::function<void()> done);
  /// Stops the thread and completes all waiting requests. Can be called repeatedly.
  void stop();

 private:
  void run();

  const Work work_;
  std::mutex mutex_;  // guards the following members
  std::condition_variable changed_;
  std::vector<std::function<void()>> waiting_;
  bool stopping_ = false;
  std::thread thread_;  // only for start() and stop()
};

}  // namespace kv
