// How a thread waits for input from other threads.
#pragma once

#include <chrono>
#include <condition_variable>
#include <mutex>

namespace raft {

/// Lets one thread wait until another thread wakes it. While it waits, an implementation can do other work,
/// such as network I/O.
class Waiter {
 public:
  virtual ~Waiter() = default;
  /// Returns after wake() was called, or when `limit` has passed. May also return earlier, so callers have to
  /// check whether there is input. Thread: one.
  virtual void wait(std::chrono::nanoseconds limit) = 0;
  /// Ends a call of wait(), or the next one. Thread: any.
  virtual void wake() = 0;
  /// Lets wait() return at `when` at the latest, instead of at the time of the last call. Does not end the
  /// wait before that. Returns false if this is not supported. Thread: any, but one at a time.
  virtual bool wake_at(std::chrono::steady_clock::time_point /*when*/) { return false; }
};

/// Only sleeps.
class SleepingWaiter final : public Waiter {
 public:
  void wait(std::chrono::nanoseconds limit) override {
    std::unique_lock lock(mutex_);
    woken_.wait_for(lock, limit, [this] { return is_woken_; });
    is_woken_ = false;
  }
  void wake() override {
    {
      const std::lock_guard lock(mutex_);
      is_woken_ = true;
    }
    woken_.notify_one();
  }

 private:
  std::mutex mutex_;  // guards is_woken_
  std::condition_variable woken_;
  bool is_woken_ = false;
};

}  // namespace raft
