// The only place that waits for a free file descriptor.
#pragma once

#include <leveldb/status.h>

#include <atomic>
#include <functional>

#include "libraft/export.h"

namespace raft {

/// The first error of a database is final. But nothing has happened yet if a file cannot be opened for lack
/// of a descriptor, so the Env of a running member repeats that call. A start or a stop must not take that
/// long, so the wait begins suspended, and is suspended again for the stop. Thread-safe.
class RAFT_EXPORT DescriptorWait {
 public:
  /// Also ends the waits that are under way. Each call needs its own resume().
  void suspend() { ++suspensions_; }
  void resume() { --suspensions_; }

  /// Calls `open` until it finds a free descriptor, for at most descriptor_wait(). If `wait` is null or
  /// suspended, calls it once.
  static leveldb::Status repeat(const DescriptorWait* wait, const std::function<leveldb::Status()>& open);

 private:
  std::atomic<int> suspensions_ = 1;
};

}  // namespace raft
