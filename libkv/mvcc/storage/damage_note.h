// Keeps the damage that any reader of a database has met, until the member looks for it.
#pragma once

#include <atomic>
#include <mutex>
#include <optional>
#include <utility>

#include "libraft/base/result.h"

namespace kv {

/// Thread-safe.
class DamageNote {
 public:
  /// Ignores errors that have other causes than a damaged or missing file. Returns `error`.
  raft::Error add(raft::Error error) {
    if (error.code != raft::ErrorCode::kCorruption && error.code != raft::ErrorCode::kNotFound) return error;
    const std::lock_guard lock(mutex_);
    damage_ = error;
    is_set_ = true;
    return error;
  }
  /// Returns the last one, and forgets it.
  std::optional<raft::Error> take() {
    if (!is_set_.exchange(false)) return std::nullopt;
    const std::lock_guard lock(mutex_);
    return std::exchange(damage_, std::nullopt);
  }

 private:
  std::atomic<bool> is_set_ = false;
  std::mutex mutex_;  // guards the following member
  std::optional<raft::Error> damage_;
};

}  // namespace kv
