// Threads for tasks that take so long that they would delay the other connections of an I/O thread.
#pragma once

#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <mutex>
#include <thread>
#include <utility>
#include <vector>

#include "libkv/rpc/inbox.h"

namespace kv::rpc {

/// Runs tasks in the order in which they were added, with a low priority, because the other threads serve
/// many clients. The number of waiting tasks is not limited here: each connection adds one at a time, and
/// one for each response that it sends in pieces.
/// Thread-safe.
class SlowTasks {
 public:
  /// Tasks are only started while `has_memory` returns true. It is called again every kMemoryCheckInterval.
  SlowTasks(std::size_t threads, std::function<bool()> has_memory)
      : threads_max_(threads), has_memory_(std::move(has_memory)) {}
  ~SlowTasks() { stop(); }
  SlowTasks(const SlowTasks&) = delete;
  SlowTasks& operator=(const SlowTasks&) = delete;

  /// kContinues: the task makes the next piece of a response, whose memory is counted already.
  enum class Kind : std::uint8_t { kBegins, kContinues };
  void add(Work task, Kind kind = Kind::kBegins);
  /// Drops the waiting tasks and waits for the running ones. Tasks that are added later are dropped as well.
  void stop();

 private:
  void run(std::size_t number);

  const std::size_t threads_max_;
  const std::function<bool()> has_memory_;
  std::mutex mutex_;  // guards the members below
  std::condition_variable added_;
  std::deque<std::pair<Work, Kind>> waiting_;
  std::size_t idle_ = 0;
  bool stopping_ = false;
  std::vector<std::jthread> threads_;  // started when they are needed
};

}  // namespace kv::rpc
