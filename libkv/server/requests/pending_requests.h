// The requests that wait for a response from Raft, each with a deadline. Used for both writes and reads.
#pragma once

#include <boost/unordered/unordered_flat_map.hpp>
#include <chrono>
#include <cstdint>
#include <deque>
#include <expected>
#include <functional>
#include <mutex>
#include <optional>
#include <utility>
#include <vector>

#include "libkv/server/server.h"
#include "libraft/base/delayed_wakeups.h"

namespace kv {

/// `Answer` is the result of a successful request. The number of requests is limited by the queues for Raft
/// and by the deadline. Thread-safe. Callbacks run without the lock.
template <class Answer>
class PendingRequests {
 public:
  using Clock = std::chrono::steady_clock;
  using Done = std::function<void(std::expected<Answer, RequestFailure>)>;
  using TimeoutError = std::function<ServerError(Clock::time_point since)>;

  /// `limit` is the time after which a request expires. `first_ticket` must be different each time the member
  /// starts.
  PendingRequests(Clock::duration limit, std::uint64_t first_ticket) : limit_(limit), next_(first_ticket) {}

  /// Adds a request and returns its ticket. After fail_all(), the request fails immediately with kStopped,
  /// and there is no ticket.
  std::optional<std::uint64_t> add(Done done) {
    const auto now = Clock::now();
    {
      std::lock_guard lock(mutex_);
      if (!closed_) {
        const std::uint64_t ticket = next_++;
        waiting_.emplace(ticket, std::move(done));
        added_.emplace_back(now, ticket);
        return ticket;
      }
    }
    done(std::unexpected(RequestFailure{ServerError::kStopped, Stage::kQueued}));
    return std::nullopt;
  }

  /// Completes requests. `answers` contains pairs of ticket and result; tickets that are no longer waiting
  /// are ignored.
  void answer(std::vector<std::pair<std::uint64_t, Answer>> answers) {
    std::vector<Done> dones(answers.size());
    {
      std::lock_guard lock(mutex_);
      for (std::size_t i = 0; i < answers.size(); ++i) dones[i] = take(answers[i].first);
    }
    const raft::DelayedWakeups wakeups;  // the threads of the clients get all answers at once
    for (std::size_t i = 0; i < answers.size(); ++i) {
      if (dones[i]) dones[i](std::move(answers[i].second));
    }
  }

  /// Fails a request that was not proposed.
  void refuse(std::uint64_t ticket, ServerError error) {
    std::unique_lock lock(mutex_);
    const Done done = take(ticket);
    lock.unlock();
    if (done) done(std::unexpected(RequestFailure{error, Stage::kQueued}));
  }

  /// Fails the requests whose deadline has passed. `timeout_error` returns the error, given the time when the
  /// request was added.
  void expire(Clock::time_point now, const TimeoutError& timeout_error) {
    std::vector<std::pair<Clock::time_point, Done>> expired;
    {
      std::lock_guard lock(mutex_);
      for (; !added_.empty() && added_.front().first + limit_ <= now; added_.pop_front()) {
        const auto [since, ticket] = added_.front();
        if (Done done = take(ticket)) expired.emplace_back(since, std::move(done));
      }
    }
    for (const auto& [since, done] : expired)
      done(std::unexpected(RequestFailure{timeout_error(since), Stage::kProposed}));
  }

  /// Fails all waiting and future requests.
  void fail_all(ServerError error) {
    boost::unordered_flat_map<std::uint64_t, Done> all;
    {
      std::lock_guard lock(mutex_);
      closed_ = true;
      all.swap(waiting_);
      added_.clear();
    }
    for (auto& [ticket, done] : all) done(std::unexpected(RequestFailure{error, Stage::kProposed}));
  }

  [[nodiscard]] bool contains(std::uint64_t ticket) const {
    std::lock_guard lock(mutex_);
    return waiting_.contains(ticket);
  }
  [[nodiscard]] std::size_t size() const {
    std::lock_guard lock(mutex_);
    return waiting_.size();
  }
  [[nodiscard]] std::uint64_t next_ticket() const {
    std::lock_guard lock(mutex_);
    return next_;
  }

 private:
  /// Returns null if the request is no longer waiting. Requires the lock.
  Done take(std::uint64_t ticket) {
    const auto found = waiting_.find(ticket);
    if (found == waiting_.end()) return {};
    Done done = std::move(found->second);
    waiting_.erase(found);
    return done;
  }

  const Clock::duration limit_;
  mutable std::mutex mutex_;  // guards the following members
  std::uint64_t next_;
  bool closed_ = false;
  boost::unordered_flat_map<std::uint64_t, Done> waiting_;
  /// Times and tickets, in ascending order; requests that were completed earlier are skipped.
  std::deque<std::pair<Clock::time_point, std::uint64_t>> added_;
};

}  // namespace kv
