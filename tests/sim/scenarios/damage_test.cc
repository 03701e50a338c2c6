// Files of members are damaged. The cluster must become whole again without an operator.
#include "libraft/cluster/peer_requests.h"
#include "libraft/core/describe.h"
#include "tests/sim/cluster/server.h"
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

/// Damages the state of a follower, and runs `script` with it while it has none, because snapshots are slow.
template <class Script>
void with_member_that_lacks_state(Script script) {
  for_seeds_with(
      [](SimOptions& options) {
        compact_often(options);
        options.replica.snapshots.bytes_per_tick = options.replica.snapshots.chunk_bytes = 1;
      },
      [&script](Scenario& s) {
        s.put_to_leader(15);
        Node& victim = s.follower();
        Random random(1);
        ASSERT_TRUE(s.cluster().servers().damage(victim.self(), DamagedPart::kState, random));
        ASSERT_TRUE(s.cluster().run_until(10 * kSecond, [&] { return victim.running(); }));
        script(s, victim);
      });
}

/// A running member only reads this file of a part when it checks its files.
std::string current_file_of(Node& member, DamagedPart part) {
  const Server& host = member.host();
  const kv::DataDirectory directory = host.settings().directory();
  const std::string database =
      part == DamagedPart::kLog ? directory.log() : member.machine().directories().front();
  return host.disk().real_path(database + "/CURRENT");
}

/// Takes the place of the periodic check.
void run_check(Scenario& s, Node& member) {
  member.host().clock().activate();
  static_cast<void>(
      member.host().port()->respond(raft::encode_request(raft::PeerRequest::kCheck, s.cluster().now())));
}

/// Makes this part of all `members` unreadable. Only the first one notices, and none may give anything up.
void expect_no_repair_of(Scenario& s, const std::vector<Node*>& members, DamagedPart part) {
  for (Node* member : members)
    member->disk().set_content(current_file_of(*member, part), std::string(Disk::kBadSector));
  run_check(s, *members.front());
  s.cluster().run_for(30 * kSecond);
  ASSERT_EQ(s.cluster().coverage().count_of(CoverageEvent::kOldDataSetAside), 0U);
  s.put_to_leader();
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
  with_member_that_lacks_state([](Scenario& s, Node& victim) {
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
  with_member_that_lacks_state([](Scenario& s, Node& first) {
    s.crash(s.leader());
    const std::vector<Node*> running = s.cluster().running();
    Node& second = *running.at(running.front() == &first ? 1 : 0);
    Random random(2);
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

TEST(Damage, AMemberWithADamagedLogWaitsForThoseThatBootLater) {
  for_seeds(3, [](Scenario& s) {
    s.put_to_leader(15);
    const raft::NodeId victim = s.follower().self();
    s.crash_all();
    Random random(s.cluster().options().seed);
    ASSERT_TRUE(s.cluster().servers().damage(victim, DamagedPart::kLog, random, true));
    for (Node* other : s.cluster().nodes()) {
      s.cluster().run_for(20 * kSecond);
      s.cluster().restart(*other);
    }
    expect_repairs(s, 1);
    s.await_same_state();
  });
}

TEST(Damage, ARunningMemberKeepsItsLogUntilThoseOfAMajorityAreChecked) {
  for_seeds(3, [](Scenario& s) {
    s.put_to_leader(15);
    s.await_same_state();
    Node* first = &s.leader();
    Node* second = &s.follower();
    if (s.cluster().options().seed % 2 == 0) std::swap(first, second);
    const std::string file = current_file_of(*second, DamagedPart::kLog);
    const std::string intact = second->disk().content(file);
    ASSERT_NO_FATAL_FAILURE(expect_no_repair_of(s, {first, second}, DamagedPart::kLog));
    second->disk().set_content(file, intact);
    run_check(s, *second);
    expect_repairs(s, 1);
    s.await_same_state();
    EXPECT_TRUE(s.leader().machine().was_removed(first->self()));
  });
}

TEST(Damage, ARunningMemberKeepsItsStateUntilAnotherOneIsChecked) {
  for_seeds(3, [](Scenario& s) {
    s.put_to_leader(15);
    s.await_same_state();
    s.crash(s.follower());
    ASSERT_NO_FATAL_FAILURE(expect_no_repair_of(s, s.cluster().running(), DamagedPart::kState));
    s.start_all();
    expect_repairs(s, 2);
  });
}

}  // namespace
}  // namespace sim
