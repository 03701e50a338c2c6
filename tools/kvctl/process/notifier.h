// A mutex and a condition variable on which one thread waits for several kinds of events: a lost lease, a
// signal, or the end of a child process.
#pragma once

#include <condition_variable>
#include <mutex>

namespace tools::kvctl {

/// Everything that the conditions of the waiting thread read is written with `mutex` held, and `changed` is
/// notified after each change. Must outlive all threads that notify it.
struct Notifier {
  std::mutex mutex;
  std::condition_variable changed;
};

}  // namespace tools::kvctl
