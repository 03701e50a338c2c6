// Runs tasks from a queue on background threads.
#pragma once

#include <chrono>
#include <condition_variable>
#include <deque>
#include <functional>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "libraft/base/result.h"
#include "libraft/export.h"

namespace raft {

/// Starts tasks in the order in which they were added. The caller must limit their number. Thread-safe.
class RAFT_EXPORT Worker {
 public:
  struct Options {
    std::string name;  ///< of the thread; several are numbered
    std::size_t threads_max = 1;
    bool has_low_priority = false;
  };
  struct Task {
    std::function<void(const std::stop_token&)> run;  ///< should return soon after a stop is requested
    /// Optional. If it returns true, the task may be dropped. Both happen with the queue locked.
    std::function<bool()> is_abandoned;
  };

  explicit Worker(Options options) : options_(std::move(options)) {}
  ~Worker() { stop(); }

  /// Creates the first thread, unless it exists. Fails like start_thread(), and can then be called again.
  Result<void> start();
  /// Creates another thread if all are busy and the system permits it. So the task is certain to run only if
  /// start() has succeeded.
  void add(Task task);
  /// Drops the waiting tasks and all later ones, and waits for the running ones. A task must not call it.
  void stop();

 private:
  Result<void> add_thread();  // requires the lock
  void run();

  const Options options_;
  std::stop_source stop_;
  std::mutex mutex_;  // guards the members below
  std::condition_variable changed_;
  std::deque<Task> waiting_;
  std::size_t next_sweep_ = 0;  // at this number of waiting tasks, the abandoned ones are dropped
  std::size_t running_ = 0;
  std::vector<std::jthread> threads_;  // started when they are needed
};

}  // namespace raft
