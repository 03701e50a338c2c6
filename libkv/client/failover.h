// Chooses the next endpoint, and says when to give up. Calls, watches, renewals and snapshots all use it.
// Pure code: it has no clock, thread or socket.
//
// Attempts proceed in rounds. A round gives each endpoint one turn, in the order of the settings, beginning
// with one that the caller chooses. An error that all members would repeat ends the round early. The pause
// between two rounds doubles from 25 to 400 ms.
//
// How long this goes on depends on what has been found. Once a server has received a request, the cluster
// exists and may recover, so the attempts last until the deadline. If no server could be reached, the address
// is probably wrong, and they end after Settings::dial_timeout. They end at once if waiting cannot help.
//
// For example, A refuses connections, and B has no leader. The client asks A and B, waits for 25 ms, asks
// them again, and so on until its deadline. If B refused connections too, it would give up after 2 s.
#pragma once

#include <chrono>
#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "libkv/client/error_class.h"
#include "libkv/client/settings.h"

namespace kv::client {

/// Longer durations in options are shortened to this one, so that sums of times cannot overflow.
inline constexpr std::chrono::milliseconds kDurationMax = std::chrono::years(10);

/// The time that an operation has.
struct TimeLimit {
  SteadyTime began;
  SteadyTime deadline = SteadyTime::max();
};

/// Returns the earlier of `deadline` and the end of Settings::timeout.
KV_EXPORT TimeLimit time_limit(const Settings& settings, SteadyTime began,
                               SteadyTime deadline = SteadyTime::max());

/// Returns the indexes of all endpoints, beginning with `first`.
std::vector<std::size_t> endpoints_from(const Settings& settings, std::size_t first);

/// Returns "ENDPOINT: what happened".
std::string describe(const Settings& settings, const FailedAttempt& attempt);

/// The attempts of one operation, until it succeeds.
class KV_EXPORT Failover {
 public:
  /// `settings` must outlive this object.
  Failover(const Settings& settings, std::size_t first);

  /// The endpoints that have not had their turn in this round, in order. The caller removes the one that it
  /// tries, and calls end_round() when none is left.
  [[nodiscard]] std::vector<std::size_t>& candidates() { return candidates_; }
  void record(FailedAttempt attempt);
  /// Gives up the remaining turns, because these endpoints are still being connected to.
  void skip_silent();
  /// Returns the pause before the next round, which begins with `first`, or as this one did.
  std::chrono::milliseconds end_round(std::optional<std::size_t> first = {});

  /// After end_round(): whether an operation should fail instead of waiting for a round at `next_round`.
  [[nodiscard]] bool gives_up(const TimeLimit& limit, SteadyTime next_round) const;
  /// The error of an operation that gives up. `effect` says what has become of its request.
  [[nodiscard]] Error error(const TimeLimit& limit, std::string_view effect) const;
  /// The error of the last attempt if no other can succeed, as with a certificate that cannot be read.
  [[nodiscard]] std::optional<Error> refusal() const;
  /// Returns the failover of an operation that has only taken part in the round that has ended last.
  [[nodiscard]] Failover since_last_round() const;
  /// The last failure at each endpoint.
  [[nodiscard]] std::string summary() const;

  /// Whether a server has received a request.
  [[nodiscard]] bool has_reached() const { return has_reached_; }
  [[nodiscard]] bool has_failed(std::size_t endpoint) const { return failures_.contains(endpoint); }
  /// Whether a member has said that it cannot serve, in the round that has ended last.
  [[nodiscard]] bool was_redirected() const { return last_round_.was_redirected; }

 private:
  struct Round {
    raft::Cause cause = raft::Cause::kOther;
    std::size_t failures = 0;
    std::size_t final_refusals = 0;
    bool was_redirected = false;
    bool has_reached = false;
  };

  const Settings* settings_;
  std::size_t first_;
  std::vector<std::size_t> candidates_;
  std::map<std::size_t, FailedAttempt> failures_;
  /// The last failure, except that one to connect does not replace what a server has said.
  FailedAttempt decisive_{.error_class = {ErrorCode::kUnreachable, Retry::kAnywhere}};
  Round round_;
  Round last_round_;
  std::chrono::milliseconds pause_{0};
  bool has_reached_ = false;
};

}  // namespace kv::client
