// A bounded queue between threads. The consumer takes all queued items at once, so that under load the
// batches grow and not the number of wake-ups.
#pragma once

#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <mutex>
#include <utility>
#include <vector>

#include "libraft/base/waiting.h"

namespace raft {

/// A queue with any number of producers and one consumer. push() never blocks: it returns false if the queue
/// is full. Thread: all methods may be called from any thread, but only one may wait in a pop.
template <class T>
class BatchQueue {
 public:
  /// `capacity_max` is the maximum number of queued items.
  explicit BatchQueue(std::size_t capacity_max) : capacity_max_(capacity_max) {}

  /// Returns false if the queue is full or closed; `item` is unchanged then.
  [[nodiscard]] bool push(T&& item) {
    bool was_empty = false;
    {
      std::lock_guard lock(mutex_);
      if (closed_ || items_.size() >= capacity_max_) return false;
      was_empty = items_.empty();
      items_.push_back(std::move(item));
    }
    if (was_empty) ready_.notify_one();
    return true;
  }

  /// Waits until there are items, the deadline has passed or the queue is closed. Replaces the content of
  /// `batch` with all queued items. Returns false if the queue is closed and empty.
  bool pop_all_until(std::vector<T>& batch, std::chrono::steady_clock::time_point deadline) {
    batch.clear();
    std::unique_lock lock(mutex_);
    while (!closed_ && items_.empty() && std::chrono::steady_clock::now() < deadline) {
      ready_.wait_until(lock, waitable(deadline));
    }
    batch.swap(items_);
    return !(closed_ && batch.empty());
  }

  /// Like pop_all_until, without a deadline.
  bool pop_all(std::vector<T>& batch) {
    batch.clear();
    std::unique_lock lock(mutex_);
    ready_.wait(lock, [this] { return closed_ || !items_.empty(); });
    batch.swap(items_);
    return !(closed_ && batch.empty());
  }

  /// Rejects further items, and wakes the consumer, which still gets the queued items.
  void close() {
    {
      std::lock_guard lock(mutex_);
      closed_ = true;
    }
    ready_.notify_all();
  }

  [[nodiscard]] std::size_t size() const {
    std::lock_guard lock(mutex_);
    return items_.size();
  }

 private:
  const std::size_t capacity_max_;
  mutable std::mutex mutex_;  // guards items_, closed_
  std::condition_variable ready_;
  std::vector<T> items_;
  bool closed_ = false;
};

}  // namespace raft
