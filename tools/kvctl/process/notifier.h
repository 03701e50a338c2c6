// A mutex and a condition variable on which one thread waits for several kinds of events: a message, a
// signal, or the end of a child process.
#pragma once

#include <chrono>
#include <condition_variable>
#include <functional>
#include <mutex>

namespace tools::kvctl {

using SteadyTime = std::chrono::steady_clock::time_point;

/// Everything that the conditions of the waiting thread read is written with `mutex` held, and `changed` is
/// notified after each change. Must outlive all threads that notify it.
struct Notifier {
  std::mutex mutex;
  std::condition_variable changed;
};

/// Called with the mutex of the Notifier held.
using Predicate = std::function<bool()>;

/// Waits until `condition` returns true, and returns true; or until `deadline` has passed, and returns false.
/// SteadyTime::max() means no deadline.
inline bool wait_for(Notifier& notifier, std::unique_lock<std::mutex>& lock, SteadyTime deadline,
                     const Predicate& condition) {
  if (deadline != SteadyTime::max()) return notifier.changed.wait_until(lock, deadline, condition);
  notifier.changed.wait(lock, condition);
  return true;
}

}  // namespace tools::kvctl
