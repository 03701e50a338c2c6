// A member whose disk is much slower than those of the majority
// (libraft/README.md#applying-ahead-of-a-slow-disk).
#include <algorithm>
#include <functional>

#include "tests/sim/scenarios/scenario.h"

namespace sim::slow_disk_test {
namespace {

constexpr Micros kSlowWrite = 900 * kMillisecond;
constexpr Micros kPrompt = 50 * kMillisecond;

void like_kvd(SimOptions& options) {
  options.members = 3;
  options.default_limits = true;
  options.replica = {};
  options.tick = 10 * kMillisecond;
  options.command_version = kv::kSupportedVersion;
}

bool succeeds_within(Cluster& cluster, Micros limit, std::uint64_t request) {
  const Micros end = cluster.now() + limit;
  while (!cluster.clients().done(request) && cluster.now() < end) cluster.run_for(kMillisecond);
  return cluster.clients().done(request);
}

bool is_ahead(const Node& node) {
  return node.machine().applied().index > node.status().durable;
}

/// Runs the script with a follower that has noticed its slow log, and whose leader knows of it.
void with_slow_follower(const std::function<void(Scenario&, Node&)>& script) {
  for_seeds_with(like_kvd, [&](Scenario& s) {
    s.put_to_leader();
    s.wait_election_timeouts(2);
    Node& slow = s.follower();
    slow.slow_down_log(kSlowWrite);
    s.put(slow);
    s.cluster().run_for(2 * kSlowWrite);
    script(s, slow);
    slow.slow_down_log(0);
  });
}

TEST(SlowDisk, ItsMemberAnswersWritesAndReadsPromptly) {
  with_slow_follower([](Scenario& s, Node& slow) {
    Cluster& cluster = s.cluster();
    for (int i = 0; i < 300; ++i) {
      Node& writer = i % 2 == 0 ? slow : s.leader();
      ASSERT_TRUE(succeeds_within(cluster, kPrompt, cluster.clients().put(writer, kSecond))) << i;
      ASSERT_TRUE(succeeds_within(cluster, kPrompt, cluster.clients().read(slow, kSecond))) << i;
    }
    EXPECT_TRUE(is_ahead(slow));
    EXPECT_TRUE(slow.verdict().serves());
  });
}

/// It needs two slow writes to store the new term: the one that is under way, and the next.
TEST(SlowDisk, ALeaderAnswersPromptlyWhileItHandsOver) {
  for_seeds_with(like_kvd, [](Scenario& s) {
    Cluster& cluster = s.cluster();
    s.put_to_leader();
    s.wait_election_timeouts(2);
    Node& slow = s.leader();
    const raft::Term led = slow.status().term;
    slow.slow_down_log(kSlowWrite);
    s.put(slow);
    const Micros limit = cluster.now() + (30 * kSecond);
    for (Micros end = limit; cluster.now() < end; cluster.run_for(10 * kMillisecond)) {
      ASSERT_TRUE(succeeds_within(cluster, 4 * kPrompt, cluster.clients().put(slow, 5 * kSecond)));
      ASSERT_TRUE(succeeds_within(cluster, 4 * kPrompt, cluster.clients().read(slow, 5 * kSecond)));
      if (slow.status().term > led) end = std::min(end, cluster.now() + (3 * kSlowWrite));
    }
    EXPECT_NE(&s.leader(), &slow);
    slow.slow_down_log(0);
  });
}

TEST(SlowDisk, AMemberThatCrashesAheadOfItsLogGetsTheEntriesAgain) {
  for (const bool power_loss : {false, true}) {
    with_slow_follower([power_loss](Scenario& s, Node& slow) {
      s.put(slow, 5);
      ASSERT_TRUE(is_ahead(slow));
      slow.crash(power_loss);
      s.start_all();
      s.await_same_state();
    });
  }
}

TEST(SlowDisk, ItDoesNotCountTowardsAMajorityBeforeItHasSynced) {
  with_slow_follower([](Scenario& s, Node& slow) {
    Cluster& cluster = s.cluster();
    const Node& leader = s.leader();
    for (Node* node : cluster.running()) {
      if (node != &slow && node != &leader) node->crash(true);
    }
    const std::uint64_t put = cluster.clients().put(slow, 7 * kSecond);
    EXPECT_FALSE(succeeds_within(cluster, kSlowWrite, put));
    EXPECT_TRUE(succeeds_within(cluster, 3 * kSlowWrite, put));
  });
}

TEST(SlowDisk, AChangeOfMembersWaitsForTheLog) {
  with_slow_follower([](Scenario& s, Node& slow) {
    const std::size_t before = slow.machine().members().size();
    s.leader().change_members(
        kv::AddMemberOp{.member = {.id = raft::NodeId(9), .peer_urls = {"http://nine:1"}, .learner = true}},
        [](const WriteResult&) {});
    s.cluster().run_for(kSlowWrite / 2);
    EXPECT_EQ(s.leader().machine().members().size(), before + 1);
    EXPECT_EQ(slow.machine().members().size(), before);
    s.leader().change_members(kv::RemoveMemberOp{raft::NodeId(9)}, [](const WriteResult&) {});
    s.await_same_state();
  });
}

TEST(SlowDisk, ARecoveredDiskHasEachWriteInItsFilesBeforeTheAnswer) {
  with_slow_follower([](Scenario& s, Node& slow) {
    slow.slow_down_log(0);
    s.wait_election_timeouts(70);
    s.put(slow);
    s.cluster().run_for(kPrompt);
    EXPECT_FALSE(slow.core().shared().has_slow_disk());
  });
}

}  // namespace
}  // namespace sim::slow_disk_test
