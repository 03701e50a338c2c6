// Threads for tasks that take so long that they would delay the other connections of an I/O thread.
#pragma once

#include "libkv/rpc/limits.h"
#include "libkv/rpc/loop/loop.h"
#include "libraft/base/worker.h"

namespace kv::rpc {

/// Runs tasks in the order in which they were added, with a low priority, because the other threads serve
/// many clients. The number of waiting tasks is not limited here: each connection adds one at a time, and
/// one for each response that it sends in pieces.
/// Thread-safe.
class SlowTasks {
 public:
  /// Tasks are only started while `has_memory` returns true. It is called again every kMemoryCheckInterval.
  SlowTasks(std::size_t threads, std::function<bool()> has_memory)
      : worker_({.name = "kv-slow",
                 .threads_max = threads,
                 .has_low_priority = true,
                 .is_gate_open = std::move(has_memory),
                 .poll_interval = kMemoryCheckInterval}) {}

  /// kContinues: the task makes the next piece of a response, whose memory is counted already.
  enum class Kind : std::uint8_t { kBegins, kContinues };
  void add(Work task, Kind kind = Kind::kBegins) {
    worker_.add({.run = [task = std::move(task)](auto&) { task(); }, .is_gated = kind == Kind::kBegins});
  }
  /// Drops the waiting tasks and waits for the running ones. Tasks that are added later are dropped as well.
  void stop() { worker_.stop(); }

 private:
  raft::Worker worker_;
};

}  // namespace kv::rpc
