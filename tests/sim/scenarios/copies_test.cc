// Data directories that were copied, and disks that were reverted.
#include "tests/sim/run/aftermath.h"
#include "tests/sim/scenarios/scenario.h"

namespace sim {
namespace {

using raft::NodeId;

Node& third(Scenario& s, const Node& one, const Node& other) {
  return *s.cluster().node(NodeId(6 - one.self().value() - other.self().value()));
}

bool elects_leader(Scenario& s) {
  return s.cluster().run_until(15 * s.cluster().options().election_timeout(),
                               [&] { return s.cluster().leader() != nullptr; });
}

void restart_all_on_copies(Scenario& s) {
  s.crash_all();
  for (Node* node : s.cluster().nodes()) node->host().disk().replace_by_copy();
  s.start_all();
}

TEST(Copies, OldFilesDoNotHelpToElectALeaderThatLacksWrites) {
  for_seeds(3, [](Scenario& s) {
    s.put_to_leader(2);
    s.await_same_state();
    Node& complete = s.leader();
    Node& copied = s.follower();
    Node& behind = third(s, complete, copied);
    const Node::DiskCopy copy = copied.copy_disk();
    behind.crash(false);
    s.put(complete, 5);
    copied.crash_and_restore(copy);
    copied.host().disk().replace_by_copy();
    complete.crash(false);
    s.cluster().restart(behind);
    for (int start = 0; start < 2; ++start) {  // the second one finds the files of the first
      if (copied.running()) s.crash(copied);
      s.cluster().restart(copied);
      ASSERT_FALSE(elects_leader(s));
    }
    s.cluster().restart(complete);
    EXPECT_EQ(s.leader().self(), complete.self());
  });
}

/// This also happens at every reboot on a file system that keeps neither inode numbers nor times of birth.
TEST(Copies, MembersWhoseFilesWereAllMovedElectALeader) {
  for (const std::uint32_t members : {1U, 2U, 3U, 5U}) {
    for_seeds(
        members,
        [](Scenario& s) {
          for (int round = 0; round < 2; ++round) {
            s.put_to_leader(2);
            s.put_without_waiting(s.leader(), 3);
            s.cluster().run_for(kMillisecond);
            restart_all_on_copies(s);
          }
          s.put_to_leader();
        },
        members == 3);
  }
}

TEST(Copies, AMajoritySufficesOnceTheyHaveCaughtUp) {
  for_seeds(3, [](Scenario& s) {
    s.put_to_leader(2);
    restart_all_on_copies(s);
    s.put_to_leader();
    s.wait_election_timeouts(3);
    Node& lost = s.leader();
    s.crash_all();
    for (Node* node : s.cluster().nodes()) {
      if (node != &lost) s.cluster().restart(*node);
    }
    s.put_to_leader();
  });
}

/// Raft cannot prevent this loss. If `reuses_term`, the reverted member also forgets a vote, so both
/// histories can have the same terms at the same indexes.
void revert_and_send_snapshot(std::uint64_t seed, bool reuses_term) {
  SimOptions options = fault_free_options(seed);
  compact_often(options);
  Scenario s(options);
  Cluster& cluster = s.cluster();
  s.put_to_leader(2);
  s.await_same_state();
  Node& reverted = s.follower();
  Node& behind = reuses_term ? s.leader() : third(s, s.leader(), reverted);
  Node& complete = third(s, reverted, behind);
  const Node::DiskCopy copy = reverted.copy_disk();
  behind.crash(false);
  s.put(complete, 5);
  s.wait_election_timeouts(2);
  const raft::Index committed = complete.status().commit;
  reverted.crash_and_restore(copy, false);
  complete.crash(false);
  for (int start = 0; start < 2; ++start) {  // what the logs no longer have must survive a restart
    s.crash_all();
    cluster.restart(reverted);
    cluster.restart(behind);
    s.put_to_leader(40);
  }
  ASSERT_GT(s.leader().status().base, committed);
  const auto installed = cluster.coverage().count_of(CoverageEvent::kSnapshotInstalled);
  cluster.restart(complete);
  ASSERT_TRUE(cluster.run_until(10 * kSecond, [&] { return !cluster.servers().reported_loss().empty(); }));
  EXPECT_EQ(cluster.coverage().count_of(CoverageEvent::kSnapshotInstalled), installed);
  EXPECT_TRUE(await_one_history(cluster));
  EXPECT_FALSE(cluster.failed()) << cluster.failure();
}

TEST(Copies, ASnapshotDoesNotReplaceAnotherHistory) {
  for (std::uint64_t seed = 1; seed <= kScenarioSeeds; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    revert_and_send_snapshot(seed, false);
  }
}

TEST(Copies, ASnapshotDoesNotReplaceAnotherHistoryWithTheSameTerms) {
  for (std::uint64_t seed = 1; seed <= kScenarioSeeds; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    revert_and_send_snapshot(seed, true);
  }
}

}  // namespace
}  // namespace sim
