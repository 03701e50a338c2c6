// Decides whether a connection still reaches the peer, from the responses to pings (FORMAT.md). Pure code,
// which uses no clock and no socket.
#pragma once

#include <algorithm>
#include <chrono>
#include <optional>

namespace raft {

/// A connection that accepts writes may still lead nowhere, for example through a proxy that has stopped
/// forwarding. So only responses of the peer count. The peer also responds while a ping waits behind data
/// that is still arriving, so a slow connection is never silent.
class Liveness {
 public:
  using Clock = std::chrono::steady_clock;

  /// The connection is dead after `limit` without a response, plus twice the last round trip, but after
  /// `limit_max` at the latest. `round_trip` is the first estimate.
  Liveness(Clock::duration limit, Clock::duration limit_max, Clock::duration round_trip)
      : limit_(limit), limit_max_(std::max(limit, limit_max)), round_trip_(round_trip) {}

  /// Returns true if a ping is to be sent, because the last one has been answered.
  [[nodiscard]] bool begin_ping(Clock::time_point now) {
    if (ping_since_) return false;
    ping_since_ = now;
    return true;
  }
  void on_pong(Clock::time_point now) {
    if (ping_since_) round_trip_ = now - *ping_since_;
    ping_since_.reset();
    on_progress();
  }
  void on_progress() { silence_ = {}; }
  /// A timer of this length has expired. Timers are counted instead of reading the clock, so that a process
  /// that was suspended does not blame its peers.
  void on_interval(Clock::duration interval) {
    if (ping_since_) silence_ += interval;
  }

  /// `may_recover`: TCP is retransmitting, and giving up would lose much data in transit.
  [[nodiscard]] bool is_dead(bool may_recover) const {
    return silence_ >= (may_recover ? limit_max_ : std::min(limit_max_, limit_ + 2 * round_trip_));
  }
  /// How long a response takes at present, including the time behind other data.
  [[nodiscard]] Clock::duration delay(Clock::time_point now) const {
    return std::max(round_trip_, now - ping_since_.value_or(now));
  }

 private:
  Clock::duration limit_;
  Clock::duration limit_max_;
  Clock::duration round_trip_;
  Clock::duration silence_{};
  std::optional<Clock::time_point> ping_since_;  // of the ping that has not been answered
};

}  // namespace raft
