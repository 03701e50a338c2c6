// The requests of a Node that wait for their results.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "libraft/base/delayed_wakeups.h"
#include "libraft/node/completion.h"
#include "libraft/node/node.h"

namespace raft {

/// Waits for the result of a request that `begin` starts. If the replica is idle, this thread steps it first,
/// which saves waking the raft thread.
template <class Begin>
Result<std::string> wait_for_result(Begin begin) {
  Result<std::string> result;
  Completion completion;
  {
    const DelayedWakeups wakeups;
    begin([&](Result<std::string> given) {
      result = std::move(given);
      completion.signal();
    });
    DelayedWakeups::lend_thread();
  }
  completion.wait();
  return result;
}

/// Commands and reads that are not completed yet, by their numbers, which increase.
/// Thread: any. Callbacks run without the lock.
class PendingRequests {
 public:
  using Clock = std::chrono::steady_clock;

  explicit PendingRequests(Clock::duration timeout) : timeout_(timeout) {}

  /// Returns the number of the request. After close(), it calls `done` with the error and returns nothing.
  std::optional<std::uint64_t> add(Node::Done done) {
    std::unique_lock lock(mutex_);
    if (!closed_) {
      requests_.emplace_hint(requests_.end(), ++last_, Request{Clock::now() + timeout_, std::move(done)});
      return last_;
    }
    const Error why = *closed_;
    lock.unlock();
    done(fail(why));
    return std::nullopt;
  }

  void complete(std::uint64_t number, Result<std::string> result) {
    std::unique_lock lock(mutex_);
    const auto found = requests_.extract(number);
    lock.unlock();
    if (found) found.mapped().done(std::move(result));
  }

  [[nodiscard]] bool contains(std::uint64_t number) {
    const std::lock_guard lock(mutex_);
    return requests_.contains(number);
  }

  void expire(Clock::time_point now) {
    fail_until(now, {ErrorCode::kTimeout, "raft",
                     "not completed in time; if it was a command, it may still be applied"});
  }

  /// Fails all pending and all later requests with `why`. Only the first call determines the error.
  void close(const Error& why) {
    {
      std::lock_guard lock(mutex_);
      if (!closed_) closed_ = why;
    }
    fail_until(Clock::time_point::max(), why);
  }

 private:
  struct Request {
    Clock::time_point deadline;
    Node::Done done;
  };

  /// Fails the requests whose deadlines are not after `time`, starting with the oldest.
  void fail_until(Clock::time_point time, const Error& why) {
    std::vector<Request> ended;
    {
      std::lock_guard lock(mutex_);
      while (!requests_.empty() && requests_.begin()->second.deadline <= time) {
        ended.push_back(std::move(requests_.begin()->second));
        requests_.erase(requests_.begin());
      }
    }
    for (const Request& request : ended) request.done(fail(why));
  }

  const Clock::duration timeout_;
  std::mutex mutex_;  // guards the members below
  std::uint64_t last_ = 0;
  std::map<std::uint64_t, Request> requests_;
  std::optional<Error> closed_;
};

}  // namespace raft
