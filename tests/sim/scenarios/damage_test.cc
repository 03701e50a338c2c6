// Files of members are damaged. The cluster must become whole again without an operator.
#include "libraft/core/describe.h"
#include "tests/sim/scenarios/scenario.h"

namespace sim {
namespace {

using raft::DamagedPart;

void expect_repairs(Scenario& s, std::uint64_t count) {
  const Coverage& coverage = s.cluster().coverage();
  const bool are_done = s.cluster().run_until(
      120 * kSecond, [&] { return coverage.count_of(CoverageEvent::kDamageRepaired) == count; });
  if (!are_done) s.cluster().fail("the damage is not repaired");
  EXPECT_EQ(coverage.count_of(CoverageEvent::kIncompleteDirectoryRefused), 0U) << "the operator was needed";
}

TEST(Damage, AMemberGetsANewStateAndKeepsItsId) {
  for (const bool is_compacted : {false, true}) {
    for_seeds(
        3,
        [](Scenario& s) {
          s.cluster().clients().start();
          s.put_to_leader(15);
          Node& victim = s.cluster().options().seed % 2 == 0 ? s.leader() : s.follower();
          Random random(s.cluster().options().seed);
          ASSERT_TRUE(s.cluster().servers().damage(victim.self(), DamagedPart::kState, random));
          expect_repairs(s, 1);
          EXPECT_TRUE(victim.running());
        },
        false, is_compacted);
  }
}

TEST(Damage, AMemberVotesWhileItHasNoState) {
  for_seeds_with(
      [](SimOptions& options) {
        compact_often(options);
        options.replica.snapshots.bytes_per_tick = options.replica.snapshots.chunk_bytes = 1;
      },
      [](Scenario& s) {
        s.put_to_leader(15);
        Node& victim = s.follower();
        Random random(1);
        ASSERT_TRUE(s.cluster().servers().damage(victim.self(), DamagedPart::kState, random));
        ASSERT_TRUE(s.cluster().run_until(10 * kSecond, [&] { return victim.running(); }));
        Node& first = s.leader();
        s.crash(first);
        s.put(s.leader(first.self()));
        EXPECT_TRUE(victim.core().shared().lacks_state);
        s.start_all();
        expect_repairs(s, 1);
      });
}

/// The sound member lacks the last entries, so it cannot be elected, and the others must not be.
TEST(Damage, TwoOfThreeStatesComeFromAMemberThatCannotLead) {
  for_seeds_with(
      [](SimOptions& options) {
        options.replica.compaction = {};  // so that it happens once, before the sound member stops
        options.replica.compaction.entries = 50;
        options.replica.compaction.keep_entries = 10;
      },
      [](Scenario& s) {
        s.put_to_leader(60);
        s.await_same_state();
        Node& sound = s.follower();
        ASSERT_TRUE(sound.sync_state());
        sound.crash(false);
        s.put_to_leader(2);
        const std::vector<Node*> victims = s.cluster().running();
        Random random(1);
        for (Node* victim : victims) {
          ASSERT_GT(victim->status().base, raft::Index(1));
          ASSERT_TRUE(s.cluster().servers().damage(victim->self(), DamagedPart::kState, random, true));
        }
        s.start_all();
        expect_repairs(s, 2);
        for (Node* victim : victims) s.put(*victim);
      });
}

/// The only member that responds has no state itself, and the sound one boots a minute later.
TEST(Damage, AMemberKeepsItsDamagedStateUntilASoundOneResponds) {
  for_seeds_with(
      [](SimOptions& options) {
        compact_often(options);
        options.replica.snapshots.bytes_per_tick = options.replica.snapshots.chunk_bytes = 1;
      },
      [](Scenario& s) {
        s.put_to_leader(15);
        Node& first = s.follower();
        Random random(1);
        ASSERT_TRUE(s.cluster().servers().damage(first.self(), DamagedPart::kState, random));
        ASSERT_TRUE(s.cluster().run_until(10 * kSecond, [&] { return first.running(); }));
        Node& sound = s.leader();
        s.crash(sound);
        const std::vector<Node*> running = s.cluster().running();
        Node& second = *running.at(running.front() == &first ? 1 : 0);
        ASSERT_TRUE(s.cluster().servers().damage(second.self(), DamagedPart::kState, random, true));
        EXPECT_FALSE(s.cluster().run_until(60 * kSecond, [&] { return second.running(); }));
        s.start_all();
        expect_repairs(s, 2);
      });
}

TEST(Damage, AMemberWithADamagedLogIsReplaced) {
  for_seeds(
      3,
      [](Scenario& s) {
        s.cluster().clients().start();
        s.put_to_leader(15);
        const raft::NodeId victim = (s.cluster().options().seed % 2 == 0 ? s.leader() : s.follower()).self();
        Random random(s.cluster().options().seed);
        ASSERT_TRUE(s.cluster().servers().damage(victim, DamagedPart::kLog, random));
        expect_repairs(s, 1);
        s.await_same_state();
        EXPECT_TRUE(s.leader().machine().was_removed(victim));
      },
      false, true);
}

}  // namespace
}  // namespace sim
