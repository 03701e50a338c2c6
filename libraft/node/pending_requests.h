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
#include "libraft/node/callback_scope.h"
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
    CallbackScope::complete(std::move(done), fail(why));
    return std::nullopt;
  }

  void complete(std::uint64_t number, Result<std::string> result) {
    std::unique_lock lock(mutex_);
    const auto found = requests_.extract(number);
    lock.unlock();
    if (found) CallbackScope::complete(std::move(found.mapped().done), std::move(result));
  }

  /// Fails a request for lack of room. If a callback has begun it, it fails only in the next expire(): a
  /// callback that tries again at once would keep the thread that has to make room.
  void refuse(std::uint64_t number, Error why) {
    if (!CallbackScope::is_active()) return complete(number, fail(std::move(why)));
    const std::lock_guard lock(mutex_);
    if (const auto found = requests_.extract(number))
      refused_.emplace_back(std::move(found.mapped().done), std::move(why));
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

  /// Fails the refused requests, and those whose deadlines are not after `time`, starting with the oldest.
  void fail_until(Clock::time_point time, const Error& why) {
    std::unique_lock lock(mutex_);
    std::vector<std::pair<Node::Done, Error>> ended = std::exchange(refused_, {});
    while (!requests_.empty() && requests_.begin()->second.deadline <= time) {
      ended.emplace_back(std::move(requests_.begin()->second.done), why);
      requests_.erase(requests_.begin());
    }
    lock.unlock();
    for (auto& [done, error] : ended) CallbackScope::complete(std::move(done), fail(std::move(error)));
  }

  const Clock::duration timeout_;
  std::mutex mutex_;  // guards the members below
  std::uint64_t last_ = 0;
  std::map<std::uint64_t, Request> requests_;
  std::vector<std::pair<Node::Done, Error>> refused_;
  std::optional<Error> closed_;
};

}  // namespace raft
