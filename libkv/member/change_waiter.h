// Where the thread that runs a member sleeps.
#pragma once

#include <chrono>
#include <string>
#include <vector>

#include "libraft/base/descriptor.h"
#include "libraft/base/result.h"

namespace kv::member {

/// Waits for other threads, and for changes in directories. Thread: one at a time, except for wake().
class ChangeWaiter {
 public:
  /// Must be called first. Fails with kUnavailable if there is no free descriptor.
  raft::Result<void> open();
  /// From now on, wait() ends when a file in one of these directories is added, replaced or removed, or when
  /// the directory or one above it is moved. Missing directories are ignored. Returns false if the system
  /// refuses, as it limits the use of inotify(7).
  [[nodiscard]] bool watch(const std::vector<std::string>& directories);
  /// Also ends when `descriptor` is readable, unless that is negative.
  void wait(std::chrono::milliseconds limit, int descriptor) const;
  /// Ends a call of wait(), or the next one.
  void wake() const;

 private:
  raft::Descriptor wakeups_;
  raft::Descriptor changes_;
};

}  // namespace kv::member
