// Two things for waiting that the standard library has, but not in every build of it.
#pragma once

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <mutex>

namespace raft {

/// Returns a deadline for a condition variable. With glibc before 2.30, libstdc++ converts it to the system
/// clock, so that time_point::max() overflows, and the wait returns at once.
constexpr std::chrono::steady_clock::time_point waitable(std::chrono::steady_clock::time_point deadline) {
  return std::clamp(deadline, {}, std::chrono::steady_clock::time_point(std::chrono::years(100)));
}

/// Like std::latch, whose last read happens inside libstdc++ 16, where ThreadSanitizer cannot see it.
class Latch {
 public:
  explicit Latch(std::ptrdiff_t count) : count_(count) {}

  void count_down() {
    const std::lock_guard lock(mutex_);  // also while it notifies: a waiter may destroy this object
    if (--count_ == 0) reached_.notify_all();
  }
  void wait() {
    std::unique_lock lock(mutex_);
    reached_.wait(lock, [this] { return count_ <= 0; });
  }

 private:
  std::mutex mutex_;
  std::condition_variable reached_;
  std::ptrdiff_t count_;
};

}  // namespace raft
