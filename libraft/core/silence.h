// Decides when the silence of a peer is a hint that it has failed or is cut off.
//
// A follower acts on the hint as if its leader had closed the connection (libraft/README.md#elections). That
// only makes an election begin before the timeout. Votes and leases have their own rules, so a wrong hint
// can cost an election, but never safety.
//
// The threshold is the longest of 2.5 heartbeat intervals, a quarter of the election timeout and 250 ms, plus
// a round trip. If such a silence ends within an election timeout, waiting would have been enough. After this
// false alarm, the threshold is twice that silence, and if that reaches the election timeout, there are no
// more hints. It returns to its first value after 60 election timeouts without a false alarm. For example,
// with the default settings, a member that has seen its leader stall for 0.3 s acts after 0.6 s the next
// time, and one that has seen a stall of 0.6 s waits for the election timeout.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>

#include "libraft/core/options.h"
#include "libraft/core/types.h"

namespace raft {

/// Times are in ticks since this member was started.
class SilenceDetector {
 public:
  explicit SilenceDetector(const CoreOptions& options)
      : election_ticks_(options.election_ticks),
        tick_us_(1000 * static_cast<std::uint64_t>(std::max<std::int64_t>(1, options.tick.count()))),
        threshold_min_(std::max({std::uint64_t{options.heartbeat_ticks} * 5 / 2, election_ticks_ / 4,
                                 kSilenceMinUs / tick_us_})) {}

  /// Called at each tick. A round trip that is still under way counts too, so the measured one grows as fast
  /// as a silence. The threshold therefore follows it upwards only slowly.
  void tick(std::uint64_t round_trip_ms) {
    round_trip_us_ = std::min(1000 * round_trip_ms, round_trip_us_ + (tick_us_ / kRoundTripInertia));
  }

  /// The shortest silence that is unusual, without regard to false alarms.
  [[nodiscard]] std::uint64_t threshold() const { return threshold_min_ + (round_trip_us_ / tick_us_); }

  /// `peer` has been silent for `silence`. Returns whether that is a hint.
  [[nodiscard]] bool is_hint(NodeId peer, std::uint64_t silence, std::uint64_t now) {
    if (silence < threshold()) return false;
    suspicion_ = {.peer = peer, .since = now - silence};
    if (now >= backed_off_until_) backed_off_ = 0;
    return silence >= backed_off_ && silence < election_ticks_;
  }

  /// A message of `peer` has arrived.
  void heard(NodeId peer, std::uint64_t now) {
    if (!suspicion_ || suspicion_->peer != peer) return;
    if (const std::uint64_t silence = now - suspicion_->since; silence < election_ticks_) {
      backed_off_ = std::max(backed_off_, 2 * silence);
      backed_off_until_ = now + (kBackOffTimeouts * election_ticks_);
    }
    suspicion_.reset();
  }

 private:
  /// TCP waits at least 200 ms before it sends a lost packet again, so a shorter silence means nothing.
  static constexpr std::uint64_t kSilenceMinUs = 250'000;
  static constexpr std::uint64_t kRoundTripInertia = 16;
  static constexpr std::uint64_t kBackOffTimeouts = 60;

  struct Suspicion {
    NodeId peer;
    std::uint64_t since = 0;
  };

  std::uint64_t election_ticks_;
  std::uint64_t tick_us_;
  std::uint64_t threshold_min_;
  std::uint64_t round_trip_us_ = 0;
  std::optional<Suspicion> suspicion_;
  std::uint64_t backed_off_ = 0;  // the threshold after false alarms
  std::uint64_t backed_off_until_ = 0;
};

}  // namespace raft
