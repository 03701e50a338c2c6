#include "libraft/lifecycle/stage.h"

#include <gtest/gtest.h>

#include <array>
#include <set>
#include <utility>
#include <vector>

namespace raft::stage_test {
namespace {

using enum Finding;
using enum Stage;
using Stages = std::vector<Stage>;

constexpr std::array kFindings{kDone,        kNotYet,      kNeverRan, kHasRun,
                               kMustRestart, kTooFewPeers, kDamage,   kError};

/// The stages that follow kPreparing, if each ends with the next of the findings.
Stages stages_after(const Situation& situation, const std::vector<Finding>& findings) {
  Stages stages;
  LifeCycle member;
  for (const Finding finding : findings) {
    member = next_stage(member, situation, finding);
    stages.push_back(member.stage);
  }
  return stages;
}

TEST(Stages, AMemberWithAnIdentityAsksNobody) {
  EXPECT_EQ(
      stages_after({.has_identity = true, .was_added = true, .has_lost_data = true}, {kDone, kDone, kDone}),
      (Stages{kIdentifying, kOpening, kRunning}));
}

TEST(Stages, AnInitialMemberThatTheClusterListsAsAddedJoins) {
  EXPECT_EQ(stages_after({}, {kDone, kDone, kNotYet, kNeverRan, kDone}),
            (Stages{kIdentifying, kBootstrapping, kBootstrapping, kJoining, kOpening}));
}

TEST(Stages, AnAddedMemberThatHasRunIsReplaced) {
  EXPECT_EQ(stages_after({.was_added = true}, {kDone, kDone, kHasRun, kDone}),
            (Stages{kIdentifying, kJoining, kReplacing, kOpening}));
  EXPECT_EQ(stages_after({.was_added = true, .has_lost_data = true}, {kDone, kDone}),
            (Stages{kIdentifying, kReplacing}));
}

TEST(Stages, ARecoveryFollowsAnImportAndPrecedesARestore) {
  EXPECT_EQ(stages_after({.is_importing = true, .forces_new_cluster = true, .is_restored = true},
                         {kDone, kDone, kDone, kMustRestart}),
            (Stages{kImporting, kRecovering, kRestoring, kPreparing}));
}

TEST(Stages, AStartOrdersAtMostTwoRepairsButWaitsForPeersWithoutALimit) {
  EXPECT_EQ(stages_after({}, {kDamage, kTooFewPeers, kDamage, kMustRestart, kDamage, kTooFewPeers, kDamage,
                              kMustRestart, kDamage}),
            (Stages{kRepairing, kPreparing, kRepairing, kPreparing, kRepairing, kPreparing, kRepairing,
                    kPreparing, kStopped}));
}

TEST(Stages, AMemberThatHasRunMayRepairItselfAgain) {
  const LifeCycle opening{.stage = kOpening, .repairs = kRepairsOfStartMax};
  EXPECT_EQ(next_stage(opening, {.has_identity = true}, kDone), (LifeCycle{.stage = kRunning, .repairs = 0}));
}

/// Follows every possible finding from every state, so next_stage() checks its assertions for all of them.
std::set<Stage> reachable_stages(const Situation& situation) {
  std::set<std::pair<Stage, int>> seen;
  std::set<Stage> stages;
  for (std::vector open{LifeCycle()}; !open.empty();) {
    const LifeCycle member = open.back();
    open.pop_back();
    stages.insert(member.stage);
    if (!seen.emplace(member.stage, member.repairs).second) continue;
    for (const Finding finding : kFindings) {
      if (can_end_with(member.stage, finding)) open.push_back(next_stage(member, situation, finding));
    }
  }
  return stages;
}

TEST(Stages, OnlyAnInitialMemberWithoutAnIdentityEverBootstraps) {
  for (unsigned bits = 0; bits < 64; ++bits) {
    const auto bit = [bits](unsigned number) { return ((bits >> number) & 1U) != 0; };
    const Situation situation{bit(0), bit(1), bit(2), bit(3), bit(4), bit(5)};
    const std::set<Stage> stages = reachable_stages(situation);
    EXPECT_EQ(stages.contains(kBootstrapping), !situation.has_identity && !situation.was_added) << bits;
    EXPECT_EQ(stages.contains(kReplacing), !situation.has_identity) << bits;
    EXPECT_TRUE(stages.contains(kRunning)) << bits;
  }
}

}  // namespace
}  // namespace raft::stage_test
