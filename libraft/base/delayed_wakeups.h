// Lets a thread pass on all of its work before it wakes the threads that continue it.
#pragma once

#include <memory>

#include "libraft/export.h"

namespace raft {

/// A queue whose consumer sleeps while it is empty.
class WakeableQueue : public std::enable_shared_from_this<WakeableQueue> {
 public:
  virtual ~WakeableQueue() = default;
  /// Wakes the consumer if there are items, unless it was woken for them already. Thread: any.
  virtual void wake() = 0;
  /// May do the work of the consumer on the calling thread, which holds no lock. Thread: any.
  virtual void stand_in() {}
};

/// While a thread has an object of this class, the queues to which it adds items do not wake their consumers.
/// This happens when the outermost object is destroyed. So a consumer does not interrupt the thread for the
/// first item, only to sleep again before the others arrive.
class RAFT_EXPORT DelayedWakeups {
 public:
  DelayedWakeups();
  DelayedWakeups(const DelayedWakeups&) = delete;
  DelayedWakeups& operator=(const DelayedWakeups&) = delete;
  ~DelayedWakeups();

  /// Offers the calling thread to the queues to which it has added items, so that their consumers can sleep
  /// on. It must hold no lock.
  static void lend_thread();

  /// For queues, after an item was added. Returns whether the calling thread will call wake() later. If not,
  /// the queue must wake its consumer now.
  static bool includes(WakeableQueue& queue);
};

}  // namespace raft
