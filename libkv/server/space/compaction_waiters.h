// The requests that wait until compacted records are deleted from disk (Compact with `physical`,
// ETCD_API.md#compact).
#pragma once

#include <mutex>
#include <utility>
#include <vector>

#include "libkv/server/server.h"

namespace kv {

/// Thread-safe. Limited by the number of open calls.
class CompactionWaiters {
 public:
  /// `done` is called by the next release() or stop(), or immediately if stop() was called before.
  void add(CompactionDone done) {
    {
      const std::lock_guard lock(mutex_);
      if (!stopped_) return waiting_.push_back(std::move(done));
    }
    done(std::unexpected(ServerError::kStopped));
  }
  /// Completes all waiting requests, because all compacted records were deleted.
  void release() {
    for (const CompactionDone& done : take()) done({});
  }
  /// Fails all waiting and future requests with kStopped. Can be called repeatedly.
  void stop() {
    {
      const std::lock_guard lock(mutex_);
      stopped_ = true;
    }
    for (const CompactionDone& done : take()) done(std::unexpected(ServerError::kStopped));
  }

 private:
  std::vector<CompactionDone> take() {
    const std::lock_guard lock(mutex_);
    return std::exchange(waiting_, {});
  }

  std::mutex mutex_;  // guards the following members
  std::vector<CompactionDone> waiting_;
  bool stopped_ = false;
};

}  // namespace kv
