// Remembers the first disk error, so that all later operations fail as well (libraft/disk/README.md#r1).
#pragma once

#include <leveldb/status.h>

#include <atomic>
#include <mutex>

namespace raft {

/// LevelDB continues after a failed append, and then acknowledges writes that it loses
/// (libraft/disk/README.md#f1). Files and the Env check this object before each write, and refuse the write
/// after an error. Thread-safe.
class FirstError {
 public:
  /// Returns the first error, or OK.
  [[nodiscard]] leveldb::Status status() const {
    if (!failed_.load(std::memory_order_acquire)) return leveldb::Status::OK();
    std::lock_guard lock(mutex_);
    return first_;
  }
  [[nodiscard]] bool failed() const { return failed_.load(std::memory_order_acquire); }

  /// Returns `status`, and remembers it if it is the first error. A missing file is not an error, nor is
  /// a damaged one, which says nothing about later writes.
  leveldb::Status remember(leveldb::Status status) {
    if (status.ok() || status.IsNotFound() || status.IsCorruption()) return status;
    std::lock_guard lock(mutex_);
    if (!failed_.load(std::memory_order_relaxed)) {
      first_ = status;
      failed_.store(true, std::memory_order_release);
    }
    return status;
  }

  /// Returns the status of `call`, and remembers an error. After an error, returns the first one without
  /// calling `call`.
  template <class Call>
  leveldb::Status guard(Call call) {
    return failed() ? status() : remember(call());
  }

 private:
  std::atomic<bool> failed_ = false;
  mutable std::mutex mutex_;  // guards first_
  leveldb::Status first_;
};

}  // namespace raft
