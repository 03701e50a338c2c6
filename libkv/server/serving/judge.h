// Decides whether this member can serve its clients.
//
// A member that is reachable but cannot serve keeps its share of the calls until they time out, although the
// other members would answer at once. It can find that out without asking anybody: it needs a leader, a link
// to that leader, and a state that follows the commit index which the leader reports in every heartbeat. It
// must also have joined, and not have diverged. A reason why it cannot serve is called an obstacle.
//
// Being slow is no obstacle, because the clients of a slow member still get their answers, and the others may
// be as slow. So the judge looks for a lack of progress. From time to time it notes the leader's commit index
// as a goal, just as a linearizable read would. Reaching a goal is progress. So is a state machine that is
// busy applying entries, as under overload, and a single large entry that arrives slowly. The age of the
// oldest goal that is not reached is the lag. The member is behind if:
//   - it has made no progress for an election timeout; or
//   - its lag has reached the request timeout, so that a read would fail; or
//   - it is catching up: it reaches old goals, but has not even received entries that were committed an
//     election timeout ago, and its own disk is not the cause.
//
// It also counts as behind at its start, and after a time without a leader. It stays behind until it reaches
// a goal with a lag of less than half of the request timeout, and is not catching up.
//
// A slow disk is no obstacle either, because the member applies entries ahead of it. A disk is hung if writes
// wait and none has finished for the time that is_disk_hung() allows. That time is meant to end before the
// member has to stop applying, so that it still answers the calls which it has accepted.
//
// When an obstacle appears, the verdict is at first only a doubt, so that an ordinary election sends no
// client away. The invariant is that the verdict becomes final only after a time without a moment of serving,
// and ends as soon as there is no obstacle. That time is an election timeout. For example, a follower stops
// applying at second 0, while the others go on committing. With an election timeout of one second, it is in
// doubt at second 1, and cannot serve from second 2 on. A member that loses its leader needs less time to
// know: a quarter of the timeout, plus the three round trips in which a new leader would be elected. A leader
// whose quorum is silent waits for half a timeout, which also covers a sudden rise of the round trip.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string_view>

#include "libraft/core/types.h"

namespace kv {

enum class Obstacle : std::uint8_t {
  kNone,
  kDiverged,
  kNoLeader,
  kNoQuorum,           ///< it leads, but the others have fallen silent
  kLeaderUnreachable,  ///< the leader is heard, but other messages between the two do not arrive
  kJoining,            ///< it has no state yet, or is about to be promoted
  kDiskHung,           ///< its disk has stored nothing for a long time
  kAheadOfHungDisk,    ///< the same, while its files lack entries that it has applied
  kBehind,             ///< it does not reach the commit index of the leader
};

/// The word for the log and the metrics, such as "no-leader".
std::string_view name_of(Obstacle obstacle);

struct alignas(2) ServingVerdict {
  Obstacle obstacle = Obstacle::kNone;
  bool is_final = false;  ///< otherwise an obstacle is only a doubt

  bool operator==(const ServingVerdict&) const = default;

  [[nodiscard]] bool serves() const { return obstacle == Obstacle::kNone; }
  [[nodiscard]] bool cannot_serve() const { return is_final; }
};

inline constexpr ServingVerdict kAheadOfHungDisk{.obstacle = Obstacle::kAheadOfHungDisk, .is_final = true};

/// Uses no clock: the caller passes the time and the measurements. Not thread-safe.
class ServingJudge {
 public:
  using Time = std::chrono::steady_clock::time_point;
  using Duration = Time::duration;

  struct Observation {
    Time now;
    bool has_leader = false;
    bool has_diverged = false;
    bool is_joining = false;
    /// For how long the link to the leader has been stalled. Not set without a connection to it.
    std::optional<Duration> link_stalled = Duration();
    raft::Index commit;  ///< the highest that this member has heard of, even if it lacks these entries
    raft::Index last;    ///< of its log
    raft::Index durable;
    raft::Index applied;
    std::uint64_t receive_work = 0;  ///< changes while a large message is arriving
    std::uint64_t apply_work = 0;    ///< changes while the state machine computes
    /// The last entry in the files of the state, if that can be before `applied`.
    std::optional<raft::Index> stored = std::nullopt;
    bool is_short_of_memory = false;  ///< for entries that are applied but not stored
    bool is_quorum_silent = false;    ///< see raft::Driver
    Duration round_trip{};            ///< to the farthest voter, including one that is still under way
  };

  /// `timeout` is the election timeout.
  ServingJudge(Duration timeout, Duration request_timeout)
      : timeout_(timeout), request_timeout_(request_timeout) {}

  /// Must be called several times in each `timeout`. A longer break counts as a pause of the process, for
  /// which nobody else is to blame.
  ServingVerdict update(const Observation& observation);

 private:
  struct Goal {
    raft::Index index;
    Duration noted_at;
  };
  /// However long the break between two observations was, it counts as at most this part of a timeout.
  static constexpr int kStepsPerTimeoutMin = 4;
  static constexpr int kGoalsPerTimeout = 10;
  static constexpr std::size_t kGoalsMax = 128;  // further goals replace the index of the last one
  /// A log that lacks applied entries is hung after so many election timeouts without a finished write.
  static constexpr int kLogTimeoutsAhead = 3;
  /// The files of the state are hung after so many request timeouts, as for the condition disk-hung.
  static constexpr int kStateRequestTimeouts = 3;

  /// A round trip that is under way grows as fast as a silence, so the judge follows it only this slowly.
  static constexpr int kRoundTripInertia = 16;

  bool reach_goals(const Observation& observation);
  void follow_progress(const Observation& observation, const Observation& previous);
  [[nodiscard]] bool is_link_stalled(const Observation& observation) const;
  [[nodiscard]] bool is_disk_hung(const Observation& observation) const;
  [[nodiscard]] Duration time_of_doubt(Obstacle obstacle) const;
  [[nodiscard]] Obstacle find_obstacle(const Observation& observation) const;

  const Duration timeout_;
  const Duration request_timeout_;
  std::optional<Observation> previous_;
  std::deque<Goal> goals_;  // ascending
  bool is_behind_ = true;
  bool is_final_ = false;
  std::optional<Duration> round_trip_;  // as of the last moment of serving
  // The time for which the process has run, without its pauses, as of the last observation.
  Duration now_{};
  // When each of these was last observed, on that scale.
  Duration served_at_{};          // there was no obstacle
  Duration stored_at_{};          // a write to the log finished
  Duration log_idle_at_{};        // the log had nothing to write
  Duration state_followed_at_{};  // the files of the state advanced, or had all applied entries
  Duration reached_at_{};         // a goal was reached
  Duration applied_at_{};         // an entry was applied
  Duration computed_at_{};        // the state machine was computing
  Duration received_at_{};        // a part of a large message arrived, and all earlier entries were applied
};

}  // namespace kv
