// Recognises the calls that come back after they were sent elsewhere.
//
// A member does not know whether a client has other endpoints, or whether those can serve. etcd's Go client
// gives up after 100 attempts, so it would fail within seconds where it could have waited for a lost quorum
// to return. A call that keeps coming back has shown that it has no better endpoint, and may stay.
//
// Attempts carry no ID. Those of one call have the same connection, method and subject, and their deadlines
// are the same point in time. A new call with the same timeout has a later deadline, by at least the time for
// which the earlier one was held. But calls with the same subject that share a deadline, or have none, can be
// taken for each other if one arrives just when the other is expected.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <utility>

namespace kv {

/// One attempt of a call whose client repeats it at its next endpoint if it is told to.
struct CallAttempt {
  std::uint64_t digest = 0;  ///< of the client's address, the method and the subject, such as a key
  std::optional<std::chrono::steady_clock::time_point> deadline = std::nullopt;
  /// If there is no leader, the call gets etcd's error for that, and is not sent elsewhere.
  bool requires_leader = false;
  /// The client gives up when the server's request timeout has passed, as for most writes. Its 100 attempts
  /// take longer than that, so it loses nothing if its comebacks are missed. ServingGate::decide() therefore
  /// has a stricter rule for such calls.
  bool ends_at_timeout = false;
  std::size_t bytes = 0;  ///< that it keeps in memory while it is held
};

/// Uses no clock: the caller passes the time. Not thread-safe.
class Comebacks {
 public:
  using Time = std::chrono::steady_clock::time_point;

  /// What is known about the earlier attempts of a call.
  struct History {
    std::uint32_t refusals = 0;
    Time began;
  };

  /// The number of calls that can be expected back. Further ones count as new when they return.
  static constexpr std::size_t kCallsMax = 1U << 17U;
  /// Deadlines are transmitted as timeouts, so they vary with the delay of the network.
  static constexpr std::chrono::milliseconds kDeadlineTolerance{75};

  /// The next attempt of this call may arrive between `from` and `until`.
  void expect(const CallAttempt& attempt, History history, Time from, Time until) {
    if (expected_.size() < kCallsMax) expected_.emplace(key_of(attempt, {}), Expected{history, from, until});
  }

  /// Returns the history of the call to which this attempt belongs, which is empty for a new one.
  History arrive(const CallAttempt& attempt, Time now) {
    const auto found = expected_.lower_bound(key_of(attempt, -kDeadlineTolerance));
    if (found == expected_.end() || found->first > key_of(attempt, kDeadlineTolerance)) return {.began = now};
    const Expected expected = expected_.extract(found).mapped();
    return expected.from <= now && now <= expected.until ? expected.history : History{.began = now};
  }

  void forget_overdue(Time now) {
    std::erase_if(expected_, [now](const auto& one) { return one.second.until < now; });
  }

 private:
  using Key = std::pair<std::uint64_t, Time>;
  struct Expected {
    History history;
    Time from;
    Time until;
  };

  static Key key_of(const CallAttempt& attempt, Time::duration shift) {
    return {attempt.digest, attempt.deadline ? *attempt.deadline + shift : Time::max()};
  }

  std::multimap<Key, Expected> expected_;
};

}  // namespace kv
