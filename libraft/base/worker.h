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

  void add(Task task);
  /// Drops the waiting tasks and all later ones, and waits for the running ones. A task must not call it.
  void stop();

 private:
  void run(std::size_t number);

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
