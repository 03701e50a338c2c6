#include "libkv/server/serving/judge.h"

#include <algorithm>
#include <utility>

#include "libraft/base/check.h"

namespace kv {

std::string_view name_of(Obstacle obstacle) {
  switch (obstacle) {
    case Obstacle::kNone:
      break;
    case Obstacle::kDiverged:
      return "diverged";
    case Obstacle::kNoLeader:
      return "no-leader";
    case Obstacle::kNoQuorum:
      return "no-quorum";
    case Obstacle::kLeaderUnreachable:
      return "leader-unreachable";
    case Obstacle::kJoining:
      return "joining";
    case Obstacle::kDiskHung:
    case Obstacle::kAheadOfHungDisk:
      return "disk-hung";
    case Obstacle::kBehind:
      return "behind";
  }
  return "none";
}

ServingVerdict ServingJudge::update(const Observation& observation) {
  const Observation previous = std::exchange(previous_, observation).value_or(observation);
  now_ += std::clamp(observation.now - previous.now, Duration(), timeout_ / kStepsPerTimeoutMin);
  if (observation.durable != previous.durable) stored_at_ = now_;
  if (observation.durable >= observation.last) log_idle_at_ = now_;
  if (observation.stored != previous.stored ||
      observation.stored.value_or(observation.applied) >= observation.applied)
    state_followed_at_ = now_;
  follow_progress(observation, previous);
  const Obstacle obstacle = find_obstacle(observation);
  if (obstacle == Obstacle::kNone) {
    round_trip_ = std::min(observation.round_trip,
                           round_trip_.value_or(Duration()) + ((now_ - served_at_) / kRoundTripInertia));
    served_at_ = now_;
    is_final_ = false;
  }
  if (now_ - served_at_ >= time_of_doubt(obstacle)) is_final_ = true;
  // A verdict is final only after a time without a moment of serving.
  RAFT_CHECK(!is_final_ || (obstacle != Obstacle::kNone && served_at_ < now_));
  RAFT_CHECK(goals_.size() <= kGoalsMax);
  return {.obstacle = obstacle, .is_final = is_final_};
}

/// Returns whether a goal was reached, and notes the next one.
bool ServingJudge::reach_goals(const Observation& observation) {
  if (observation.applied >= observation.commit) {
    goals_.clear();
    return true;
  }
  const bool has_reached =
      std::erase_if(goals_, [&](const Goal& goal) { return goal.index <= observation.applied; }) > 0;
  if (goals_.size() == kGoalsMax) {
    goals_.back().index = observation.commit;
  } else if (goals_.empty() || now_ - goals_.back().noted_at >= timeout_ / kGoalsPerTimeout) {
    goals_.push_back({.index = observation.commit, .noted_at = now_});
  }
  return has_reached;
}

/// While it is cut off, a member does not know how much it misses, so it counts as behind until it reaches a
/// new goal.
void ServingJudge::follow_progress(const Observation& observation, const Observation& previous) {
  if (!observation.has_leader || is_link_stalled(observation)) {
    goals_.clear();
    is_behind_ = true;
    return;
  }
  if (observation.applied != previous.applied) applied_at_ = now_;
  const auto has_work = [](const Observation& one) {
    return one.applied < std::min(one.durable, one.commit);
  };
  const bool is_applying =
      has_work(previous) && has_work(observation) && observation.apply_work != previous.apply_work;
  const bool is_receiving =
      observation.applied == observation.last && observation.receive_work != previous.receive_work;
  if (is_applying) computed_at_ = now_;
  if (is_receiving) received_at_ = now_;
  const bool has_reached = reach_goals(observation);
  if (has_reached) reached_at_ = now_;
  const Duration moment = timeout_ / 2;
  // Arriving bytes are progress only for the first large entry after a goal, or a member that is far behind
  // would always make progress. Small entries that are applied just after the goal may precede that entry.
  const bool is_at_first_entry = applied_at_ - reached_at_ < moment;
  const Duration progress_at =
      std::max({reached_at_, computed_at_, is_at_first_entry ? received_at_ : Duration()});
  const Duration lag = goals_.empty() ? Duration() : now_ - goals_.front().noted_at;
  // The others have had these entries for a long time, and it is not the log that keeps them from arriving.
  const bool catches_up =
      lag >= timeout_ && goals_.front().index > observation.last && now_ - log_idle_at_ < moment;
  const Duration recovered_lag = request_timeout_ / 2;  // below the limit, so that the verdict does not flap
  if (has_reached) is_behind_ = catches_up || (is_behind_ && lag >= recovered_lag);
  if (lag >= request_timeout_ || now_ - progress_at >= timeout_) is_behind_ = true;
}

bool ServingJudge::is_link_stalled(const Observation& observation) const {
  return observation.link_stalled.value_or(timeout_) >= timeout_;
}

/// The log normally gets a request timeout. It gets less if the member has applied entries that it lacks:
/// those are committed, so the disks of the others work, whereas a read here may block on this disk at any
/// moment. The state gets more, because LevelDB can delay a write for long while it writes tables, even on a
/// disk that works. If the memory for waiting writes runs short, both get one election timeout.
bool ServingJudge::is_disk_hung(const Observation& observation) const {
  const Duration log_silence = now_ - std::max(stored_at_, log_idle_at_);
  const Duration state_silence = now_ - state_followed_at_;
  if (observation.is_short_of_memory) return std::max(log_silence, state_silence) >= timeout_;
  const bool is_ahead = observation.applied > observation.durable;
  return log_silence >= (is_ahead ? kLogTimeoutsAhead * timeout_ : request_timeout_) ||
         state_silence >= kStateRequestTimeouts * request_timeout_;
}

ServingJudge::Duration ServingJudge::time_of_doubt(Obstacle obstacle) const {
  if (!round_trip_) return timeout_;  // it is starting
  if (obstacle == Obstacle::kNoLeader) return std::min(timeout_, (timeout_ / 4) + (3 * *round_trip_));
  return obstacle == Obstacle::kNoQuorum ? timeout_ / 2 : timeout_;
}

Obstacle ServingJudge::find_obstacle(const Observation& observation) const {
  if (observation.has_diverged) return Obstacle::kDiverged;
  if (!observation.has_leader) return Obstacle::kNoLeader;
  if (observation.is_quorum_silent) return Obstacle::kNoQuorum;
  if (is_link_stalled(observation)) return Obstacle::kLeaderUnreachable;
  if (observation.is_joining) return Obstacle::kJoining;
  if (is_disk_hung(observation))
    return observation.stored.value_or(observation.applied) < observation.applied ? Obstacle::kAheadOfHungDisk
                                                                                  : Obstacle::kDiskHung;
  return is_behind_ ? Obstacle::kBehind : Obstacle::kNone;
}

}  // namespace kv
