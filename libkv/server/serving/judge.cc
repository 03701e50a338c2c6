#include "libkv/server/serving/judge.h"

#include <algorithm>
#include <utility>

namespace kv {

std::string_view name_of(Obstacle obstacle) {
  switch (obstacle) {
    case Obstacle::kNone:
      break;
    case Obstacle::kDiverged:
      return "diverged";
    case Obstacle::kNoLeader:
      return "no-leader";
    case Obstacle::kLeaderUnreachable:
      return "leader-unreachable";
    case Obstacle::kJoining:
      return "joining";
    case Obstacle::kDiskHung:
      return "disk-hung";
    case Obstacle::kBehind:
      return "behind";
  }
  return "none";
}

ServingVerdict ServingJudge::update(const Observation& observation) {
  const Observation previous = std::exchange(previous_, observation).value_or(observation);
  now_ += std::clamp(observation.now - previous.now, Duration(), timeout_ / 4);
  if (observation.durable != previous.durable || observation.durable >= observation.last) stored_at_ = now_;
  follow_progress(observation, previous);
  const Obstacle obstacle = find_obstacle(observation);
  if (obstacle == Obstacle::kNone) served_at_ = now_;
  return {.obstacle = obstacle, .is_final = now_ - served_at_ >= timeout_};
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

/// Without a leader, a member does not know how much it misses, so it counts as behind until it reaches a
/// goal of the next one.
void ServingJudge::follow_progress(const Observation& observation, const Observation& previous) {
  if (!observation.has_leader) {
    goals_.clear();
    is_behind_ = true;
    return;
  }
  if (observation.applied != previous.applied) applied_at_ = now_;
  const bool is_applying = observation.applied < std::min(observation.durable, observation.commit) &&
                           observation.apply_work != previous.apply_work;
  const bool is_receiving =
      observation.applied == observation.last && observation.receive_work != previous.receive_work;
  const bool is_at_first_entry = applied_at_ - reached_at_ < timeout_ / 2;  // small ones may precede it
  if (reach_goals(observation)) {
    progress_at_ = reached_at_ = now_;
    is_behind_ = false;
  } else if ((is_applying || is_receiving) && is_at_first_entry) {
    progress_at_ = now_;
  }
  const bool is_too_late = !goals_.empty() && now_ - goals_.front().noted_at >= request_timeout_;
  if (is_too_late || now_ - progress_at_ >= timeout_) is_behind_ = true;
}

Obstacle ServingJudge::find_obstacle(const Observation& observation) const {
  if (observation.has_diverged) return Obstacle::kDiverged;
  if (!observation.has_leader) return Obstacle::kNoLeader;
  if (observation.link_stalled.value_or(timeout_) >= timeout_) return Obstacle::kLeaderUnreachable;
  if (observation.is_joining) return Obstacle::kJoining;
  if (now_ - stored_at_ >= request_timeout_) return Obstacle::kDiskHung;
  return is_behind_ ? Obstacle::kBehind : Obstacle::kNone;
}

}  // namespace kv
