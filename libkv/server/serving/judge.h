// Decides whether this member can serve its clients.
//
// A member that is reachable but cannot serve keeps its share of the calls until they time out, although the
// other members would answer at once. It can find that out without asking anybody: it needs a leader, a link
// to that leader, and a state that follows the commit index which the leader reports in every heartbeat.
//
// Being slow is no obstacle, because the clients of a slow member still get their answers, and the others may
// be as slow. So the judge looks for a lack of progress. From time to time it notes the leader's commit index
// as a goal, just as a linearizable read would. Reaching a goal is progress. So is a state machine that
// computes, as under overload, and a single large entry that arrives slowly. A member that receives one entry
// after the other, and still lacks those that were committed an election timeout ago, is catching up.
//
// An obstacle first casts a doubt, which is all that an ordinary election does. It becomes the verdict once
// it has lasted for an election timeout. For example, a follower stops applying at second 0, while the
// others go on committing. At second 1 it has made no progress for an election timeout, and is in doubt. At
// second 2 it cannot serve. It serves again when it reaches a goal, and lags by less than half of the request
// timeout.
//
// A slow disk is no obstacle either, because the member applies entries ahead of it. A hung one becomes an
// obstacle while the member still does so, so that the calls which it has accepted are answered.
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
  static constexpr int kGoalsPerTimeout = 10;
  static constexpr std::size_t kGoalsMax = 128;
  static constexpr int kLogTimeoutsAhead = 3;      // see is_disk_hung()
  static constexpr int kStateRequestTimeouts = 3;  // as for the condition disk-hung

  bool reach_goals(const Observation& observation);
  void follow_progress(const Observation& observation, const Observation& previous);
  [[nodiscard]] bool is_link_stalled(const Observation& observation) const;
  [[nodiscard]] bool is_disk_hung(const Observation& observation) const;
  [[nodiscard]] Obstacle find_obstacle(const Observation& observation) const;

  const Duration timeout_;
  const Duration request_timeout_;
  std::optional<Observation> previous_;
  std::deque<Goal> goals_;  // ascending
  bool is_behind_ = true;
  // These are times for which the process has run, as of the last observation.
  Duration now_{};
  Duration served_at_{};
  Duration stored_at_{};
  Duration log_idle_at_{};
  Duration state_followed_at_{};
  Duration reached_at_{};
  Duration applied_at_{};
  Duration computed_at_{};
  Duration received_at_{};
};

}  // namespace kv
