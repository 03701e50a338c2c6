// Snapshots for members behind slow connections.
#include <algorithm>

#include "libkv/snapshot/copy/copy_format.h"
#include "tests/sim/scenarios/scenario.h"

namespace sim {
namespace {

using raft::NodeId;

/// A snapshot of about 2,000 bytes then takes half a minute, and an unacknowledged window of chunks five
/// seconds.
void slow_snapshots(SimOptions& options) {
  compact_often(options);
  // The size must not depend on the leader: only member 3 would send table files, which are larger.
  options.command_version = kv::kCopyVersion - 1;
  options.replica.snapshots.chunk_bytes = 32;
  options.network.snapshot_bytes_per_second = 200;
  // As in production, this is much longer than a restart and the wait for a probe.
  options.replica.snapshots.give_up_ticks = 3000;
}

std::uint64_t installed_snapshots(Scenario& s) {
  return s.cluster().coverage().count_of(CoverageEvent::kSnapshotInstalled);
}

/// Whether the member has applied everything that is committed.
bool has_joined(Scenario& s, NodeId id) {
  const Node& member = *s.cluster().node(id);
  const Node* leader = s.cluster().leader();
  return leader != nullptr && member.running() && member.machine().applied().index >= leader->status().commit;
}

TEST(Snapshots, AMemberJoinsOverASlowConnection) {
  for_seeds_with(slow_snapshots, [](Scenario& s) {
    s.put_to_leader(60);
    const NodeId late = s.add_member();
    Scenario* const scenario = &s;
    const bool joined =
        s.cluster().run_until(60 * kSecond, [scenario, late] { return has_joined(*scenario, late); });
    if (!joined) s.cluster().fail("the member does not join");
  });
}

TEST(Snapshots, AMemberThatIsRestartedAgainAndAgainJoinsOverASlowConnection) {
  for_seeds_with(slow_snapshots, [](Scenario& s) {
    s.put_to_leader(60);
    const NodeId late = s.add_member();
    int restarts = 0;
    while (!s.cluster().failed() && !has_joined(s, late) && restarts < 30) {
      s.cluster().run_for(5 * kSecond);
      if (has_joined(s, late)) break;
      s.cluster().node(late)->crash(false);
      s.cluster().run_for(kSecond);
      s.cluster().restart(*s.cluster().node(late));
      ++restarts;
    }
    EXPECT_GT(restarts, 2);
    if (!has_joined(s, late)) s.cluster().fail("the member does not join");
  });
}

TEST(Snapshots, ACopyOfTableFilesContinuesAfterACrash) {
  for_seeds_with(
      [](SimOptions& options) {
        slow_snapshots(options);
        options.command_version = kv::kSupportedVersion;
        options.replica.snapshots.chunk_bytes = 256;
        options.network.snapshot_bytes_per_second = 5000;
      },
      [](Scenario& s) {
        // Member 3 has small generations.
        while (!s.cluster().failed() && s.leader().self() != NodeId(3)) {
          const NodeId old = s.leader().self();
          s.cluster().isolate(old);
          s.leader(old);
          s.cluster().reconnect(old);
          s.wait_election_timeouts(2);
        }
        s.put_to_leader(100);
        s.cluster().run_for(kSecond);
        const NodeId late = s.add_member();
        Node& member = *s.cluster().node(late);
        ASSERT_TRUE(s.cluster().run_until(10 * kSecond, [&] {
          return std::ranges::any_of(member.disk().files(), [](const std::string& path) {
            return path.ends_with("/partial-000001");
          });
        }));
        member.crash(false);
        s.cluster().restart(member);
        EXPECT_TRUE(s.cluster().run_until(60 * kSecond, [&] { return has_joined(s, late); }));
        EXPECT_GT(s.cluster().coverage().count_of(CoverageEvent::kSnapshotContinued), 0U);
      });
}

/// The chunks are not synced one by one, so a part of those that were acknowledged is lost.
TEST(Snapshots, AMemberThatLosesPowerDuringTheTransferJoins) {
  for_seeds_with(slow_snapshots, [](Scenario& s) {
    s.put_to_leader(60);
    const NodeId late = s.add_member();
    s.cluster().run_for(10 * kSecond);
    Node& member = *s.cluster().node(late);
    EXPECT_TRUE(member.is_receiving_snapshot());
    member.crash_without_end_of_state();
    s.cluster().restart(member);
    Scenario* const scenario = &s;
    const bool joined =
        s.cluster().run_until(90 * kSecond, [scenario, late] { return has_joined(*scenario, late); });
    if (!joined) s.cluster().fail("the member does not join");
  });
}

/// The leader keeps the log entries that follow the snapshot, although it compacts its log often.
TEST(Snapshots, AMemberNeedsOnlyOneSnapshotWhileClientsWrite) {
  for_seeds_with(slow_snapshots, [](Scenario& s) {
    s.put_to_leader(60);
    const NodeId late = s.add_member();
    for (int i = 0; i < 1000 && installed_snapshots(s) == 0 && !s.cluster().failed(); ++i) {
      s.put_to_leader();
      s.cluster().run_for(100 * kMillisecond);
    }
    EXPECT_EQ(installed_snapshots(s), 1U);
    s.put_to_leader(20);
    Scenario* const scenario = &s;
    const bool joined =
        s.cluster().run_until(5 * kSecond, [scenario, late] { return has_joined(*scenario, late); });
    if (!joined) s.cluster().fail("the member does not catch up through the log");
    EXPECT_EQ(installed_snapshots(s), 1U);
  });
}

/// The leader reads the entries that a member has missed from its slow disk, and compacts them meanwhile.
TEST(Snapshots, TheyReplaceEntriesThatAreCompactedWhileTheyAreRead) {
  for_seeds_with(
      [](SimOptions& options) {
        compact_often(options);
        options.replica.core.cache_bytes_max = 1;
      },
      [](Scenario& s) {
        s.put_to_leader();
        Node& leader = s.leader();
        const raft::NodeId behind = s.follower().self();
        leader.slow_down_log(100 * kMillisecond);
        for (int round = 0; round < 20 && !s.cluster().failed(); ++round) {
          s.cluster().isolate(behind);
          s.put_without_waiting(leader, 1 + (round % 7));
          s.cluster().run_for(300 * kMillisecond);
          s.cluster().reconnect(behind);
          for (int i = 0; i < 6; ++i) {
            s.put_without_waiting(leader, 1);
            s.cluster().run_for(50 * kMillisecond);
          }
          s.cluster().run_for(kSecond / 2);
        }
        EXPECT_GT(s.cluster().coverage().count_of(CoverageEvent::kSnapshotInstalled), 0U);
      });
}

}  // namespace
}  // namespace sim
