// The requests that wait for a response from Raft, each with a deadline. Used for both writes and reads.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <expected>
#include <functional>
#include <mutex>
#include <optional>
#include <unordered_map>
#include <utility>
#include <vector>

#include "libkv/server/server.h"
#include "libraft/base/delayed_wakeups.h"

namespace kv {

/// `Answer` is the result of a successful request. The number of requests is limited by the queue of the Raft
/// driver and by the deadline. Thread-safe. Callbacks run without the lock.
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
        waiting_.emplace(ticket, Waiting{std::move(done), now});
        expiries_.push_back({now + limit_, ticket});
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
      for (std::size_t i = 0; i < answers.size(); ++i) {
        auto node = waiting_.extract(answers[i].first);
        if (!node.empty()) dones[i] = std::move(node.mapped().done);
      }
    }
    const raft::DelayedWakeups wakeups;  // the threads of the clients get all answers at once
    for (std::size_t i = 0; i < answers.size(); ++i) {
      if (dones[i]) dones[i](std::move(answers[i].second));
    }
  }

  /// Fails a request that was not proposed.
  void refuse(std::uint64_t ticket, ServerError error) {
    Done done;
    {
      std::lock_guard lock(mutex_);
      auto node = waiting_.extract(ticket);
      if (!node.empty()) done = std::move(node.mapped().done);
    }
    if (done) done(std::unexpected(RequestFailure{error, Stage::kQueued}));
  }

  /// Fails the requests whose deadline has passed. `timeout_error` returns the error, given the time when the
  /// request was added.
  void expire(Clock::time_point now, const TimeoutError& timeout_error) {
    std::vector<Waiting> expired;
    {
      std::lock_guard lock(mutex_);
      while (!expiries_.empty() && expiries_.front().at <= now) {
        auto node = waiting_.extract(expiries_.front().ticket);
        expiries_.pop_front();
        if (!node.empty()) expired.push_back(std::move(node.mapped()));
      }
    }
    for (Waiting& one : expired)
      one.done(std::unexpected(RequestFailure{timeout_error(one.since), Stage::kProposed}));
  }

  /// Fails all waiting and future requests.
  void fail_all(ServerError error) {
    std::unordered_map<std::uint64_t, Waiting> all;
    {
      std::lock_guard lock(mutex_);
      closed_ = true;
      all.swap(waiting_);
      expiries_.clear();
    }
    for (auto& [ticket, one] : all) one.done(std::unexpected(RequestFailure{error, Stage::kProposed}));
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
  struct Waiting {
    Done done;
    Clock::time_point since;
  };
  struct Expiry {
    Clock::time_point at;
    std::uint64_t ticket;
  };

  const Clock::duration limit_;
  mutable std::mutex mutex_;  // guards the following members
  std::uint64_t next_;
  bool closed_ = false;
  std::unordered_map<std::uint64_t, Waiting> waiting_;
  std::deque<Expiry> expiries_;  // in ascending order; requests that were completed earlier are skipped
};

}  // namespace kv
