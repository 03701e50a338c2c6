// How a thread waits for the result of its request.
#pragma once

#include <semaphore.h>

#include <array>
#include <cerrno>
#include <cstddef>
#include <utility>
#include <vector>

#include "libraft/base/check.h"

namespace raft {

/// Lets one thread wait for one signal. Unlike a future, a POSIX semaphore needs no allocation and only one
/// system call on each side, and may be destroyed as soon as the wait has ended.
class Completion {
 public:
  /// Collects the signals of this thread, and then wakes only the first waiter. Each waiter wakes two others.
  /// Otherwise they would interrupt this thread one by one, and their next requests would share no batch.
  class Batch {
   public:
    Batch() = default;
    Batch(const Batch&) = delete;
    Batch& operator=(const Batch&) = delete;
    Batch(Batch&&) = delete;
    Batch& operator=(Batch&&) = delete;
    ~Batch() {
      batch_ = outer_;
      for (std::size_t i = 1; i < signalled_.size(); ++i)
        signalled_[(i - 1) / 2]->others_.at(i % 2) = signalled_[i];
      if (!signalled_.empty()) signalled_.front()->signal();
    }

   private:
    friend class Completion;
    Batch* const outer_ = std::exchange(batch_, this);
    std::vector<Completion*> signalled_;
  };

  Completion() { ::sem_init(&semaphore_, 0, 0); }
  Completion(const Completion&) = delete;
  Completion& operator=(const Completion&) = delete;
  Completion(Completion&&) = delete;
  Completion& operator=(Completion&&) = delete;
  ~Completion() { ::sem_destroy(&semaphore_); }

  void signal() {
    if (batch_ != nullptr) return batch_->signalled_.push_back(this);
    ::sem_post(&semaphore_);
  }
  void wait() {
    while (::sem_wait(&semaphore_) != 0) RAFT_CHECK(errno == EINTR);
    for (Completion* const other : others_) {
      if (other != nullptr) ::sem_post(&other->semaphore_);
    }
  }

 private:
  static inline thread_local Batch* batch_ = nullptr;
  sem_t semaphore_{};
  std::array<Completion*, 2> others_{};
};

}  // namespace raft
