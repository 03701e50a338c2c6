#include "libraft/lifecycle/stage.h"

#include "libraft/base/check.h"

namespace raft {
namespace {

bool is_without_data(Stage stage) {
  return stage == Stage::kBootstrapping || stage == Stage::kJoining || stage == Stage::kReplacing;
}

Stage stage_after_success(Stage stage, const Situation& situation) {
  using enum Stage;
  switch (stage) {
    case kPreparing:
      if (situation.is_importing) return kImporting;
      [[fallthrough]];
    case kImporting:
      if (situation.forces_new_cluster) return kRecovering;
      [[fallthrough]];
    case kRecovering:
      if (situation.is_restored) return kRestoring;
      [[fallthrough]];
    case kRestoring:
      return kIdentifying;
    case kIdentifying:
      if (situation.has_identity) return kOpening;
      if (!situation.was_added) return kBootstrapping;
      return situation.has_lost_data ? kReplacing : kJoining;
    case kBootstrapping:
    case kJoining:
    case kReplacing:
      return kOpening;
    case kOpening:
      return kRunning;
    case kRunning:
    case kRepairing:
    case kStopped:
      break;
  }
  return kStopped;
}

Stage stage_after(LifeCycle current, const Situation& situation, Finding finding) {
  switch (finding) {
    case Finding::kDone:
      return stage_after_success(current.stage, situation);
    case Finding::kNotYet:
      return current.stage;
    case Finding::kNeverRan:
      return situation.has_lost_data ? Stage::kReplacing : Stage::kJoining;
    case Finding::kHasRun:
      return Stage::kReplacing;
    case Finding::kMustRestart:
    case Finding::kTooFewPeers:  // the next attempt also shows whether the damage is still there
      return Stage::kPreparing;
    case Finding::kDamage:
      return current.repairs < kRepairsOfStartMax ? Stage::kRepairing : Stage::kStopped;
    case Finding::kError:
      break;
  }
  return Stage::kStopped;
}

}  // namespace

bool can_end_with(Stage stage, Finding finding) {
  using enum Stage;
  switch (finding) {
    case Finding::kDone:
    case Finding::kDamage:
      return stage != kRunning && stage != kRepairing && stage != kStopped;
    case Finding::kNotYet:
      return is_without_data(stage) || stage == kRunning;
    case Finding::kNeverRan:
      return stage == kBootstrapping;
    case Finding::kHasRun:
      return stage == kJoining;
    case Finding::kMustRestart:
      return stage == kRestoring || stage == kBootstrapping || stage == kRunning || stage == kRepairing;
    case Finding::kTooFewPeers:
      return stage == kRepairing;
    case Finding::kError:
      break;
  }
  return stage != kStopped;
}

LifeCycle next_stage(LifeCycle current, const Situation& situation, Finding finding) {
  RAFT_CHECK(can_end_with(current.stage, finding));
  LifeCycle next{.stage = stage_after(current, situation, finding), .repairs = current.repairs};
  if (current.stage == Stage::kRepairing && finding == Finding::kMustRestart) ++next.repairs;
  if (next.stage == Stage::kRunning) next.repairs = 0;

  // A directory that belongs to a member never gets another identity, unless its data is set aside first.
  RAFT_CHECK(!is_without_data(next.stage) || !situation.has_identity);
  // A member with an empty directory could vote twice in a term, so it opens nothing before the other members
  // have given it its place.
  RAFT_CHECK(next.stage != Stage::kOpening ||
             (finding == Finding::kDone && (situation.has_identity || is_without_data(current.stage))));
  // A member that was added never creates a cluster.
  RAFT_CHECK(next.stage != Stage::kBootstrapping || !situation.was_added);
  RAFT_CHECK(next.repairs <= kRepairsOfStartMax);
  return next;
}

}  // namespace raft
