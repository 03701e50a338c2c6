// When a leader hands over, to whom, and when followers elect another one without waiting.
#include <gtest/gtest.h>

#include <map>

#include "libraft/core/handlers.h"
#include "tests/support/core_cluster.h"

namespace raft::handover_test {
namespace {

using testing::CoreCluster;

constexpr NodeId kA(1);
constexpr NodeId kB(2);
constexpr NodeId kC(3);
constexpr std::uint32_t kElectionTicks = 100;

class Handover : public ::testing::Test {
 protected:
  explicit Handover(std::size_t members = 3) : cluster_(members, CoreOptions(), 1) {
    EXPECT_TRUE(cluster_.elect(kA));
    cluster_.tick_all(20);
  }
  ~Handover() override { EXPECT_EQ(cluster_.violation, std::nullopt); }

  void deliver_all() {
    for (int again = 0; again < 6; ++again) {
      for (const NodeId from : cluster_.ids()) {
        for (const NodeId to : cluster_.ids()) {
          while (cluster_.in_flight(from, to) > 0) cluster_.deliver(from, to);
        }
      }
    }
  }
  /// Clients write at every tick, and each member syncs its log every `sync_ticks[id]`, or at once.
  void write_for(std::uint32_t ticks, const std::map<NodeId, std::uint32_t>& sync_ticks) {
    for (std::uint32_t tick = 1; tick <= ticks; ++tick) {
      cluster_.propose(kB, "x");
      deliver_all();
      for (const NodeId id : cluster_.ids()) {
        if (!sync_ticks.contains(id) || tick % sync_ticks.at(id) == 0) {
          while (cluster_.complete_write(id)) {
          }
        }
        cluster_.tick(id);
      }
      deliver_all();
    }
  }
  /// Closes all connections of the leader, which are back after `ticks`.
  void reset_links_of_leader(std::uint32_t ticks) {
    const NodeId leader = cluster_.await_leader().value();
    cluster_.isolate(leader, true);
    for (const NodeId id : cluster_.ids()) {
      if (id == leader) continue;
      cluster_.disconnect(id, leader);
      cluster_.disconnect(leader, id);
    }
    cluster_.tick_all(ticks);
    cluster_.heal();
    cluster_.tick_all(kElectionTicks);
  }
  /// Returns the ticks until there is another leader, and starts the old one again.
  std::uint32_t kill_leader() {
    const NodeId leader = cluster_.await_leader().value();
    cluster_.crash(leader);
    for (const NodeId id : cluster_.ids()) cluster_.disconnect(id, leader);
    std::uint32_t ticks = 0;
    for (; ticks < 1000 && !cluster_.leads(kA) && !cluster_.leads(kB) && !cluster_.leads(kC); ++ticks)
      cluster_.tick_all(1);
    cluster_.restart(leader);
    cluster_.tick_all(20);
    return ticks;
  }
  /// Clients write at the leader, whose messages with entries do not reach the `stalled` peers.
  void write_with_stalled(const std::vector<NodeId>& stalled, std::uint32_t ticks) {
    cluster_.propose(kA, "large");
    for (std::uint32_t tick = 0; tick < ticks; ++tick) {
      cluster_.report_stalled(kA, stalled);
      for (const NodeId id : cluster_.ids()) {
        while (cluster_.complete_write(id)) {
        }
        cluster_.tick(id);
      }
      for (const NodeId id : stalled) {
        std::erase_if(cluster_.link(kA, id), [](const Message& message) {
          const auto* const append = std::get_if<AppendEntries>(&message);
          return append != nullptr && !append->may_overtake;
        });
      }
      deliver_all();
    }
  }
  [[nodiscard]] Term term() const { return cluster_.status(kB).term; }

  CoreCluster cluster_;
};

class HandoverOfFive : public Handover {
 protected:
  HandoverOfFive() : Handover(5) {}
};

TEST_F(Handover, ALeaderWithASlowLogHandsOverToTheFastMember) {
  write_for(3 * kElectionTicks, {{kA, 30}, {kB, 20}});
  EXPECT_TRUE(cluster_.leads(kC));
}

TEST_F(Handover, ASlowLeaderStaysIfTheFastMemberHasNoQuorumWithoutIt) {
  cluster_.isolate(kC, true);
  write_for(6 * kElectionTicks, {{kA, 30}});
  EXPECT_EQ(term(), Term(1));
}

TEST_F(Handover, ALeaderWhoseEntriesReachNoQuorumHandsOverAtOnce) {
  write_with_stalled({kB, kC}, 10);
  EXPECT_TRUE(cluster_.leads(kB) || cluster_.leads(kC));
}

TEST_F(Handover, ALeaderThatCouldNotReplicateLeavesTheNextElectionToTheOthers) {
  cluster_.propose(kA, "large");
  cluster_.report_stalled(kA, {kB, kC});
  cluster_.tick(kA);
  for (const NodeId id : {kB, kC}) cluster_.link(kA, id).clear();
  for (std::uint32_t tick = 0; tick < 2 * kElectionTicks; ++tick) cluster_.tick(kA);
  EXPECT_EQ(cluster_.status(kA).role, RoleName::kFollower);
  cluster_.tick_all(2 * kElectionTicks);
  EXPECT_TRUE(cluster_.await_leader());
}

TEST_F(Handover, ALeaderWithOneStalledLinkStays) {
  write_with_stalled({kB}, 3 * kElectionTicks);
  EXPECT_EQ(term(), Term(1));
}

TEST_F(Handover, AStalledLeaderStaysIfTheOthersAreNoQuorum) {
  cluster_.isolate(kC, true);
  cluster_.tick_all(kElectionTicks);
  write_with_stalled({kB}, 3 * kElectionTicks);
  EXPECT_TRUE(cluster_.leads(kA));
}

TEST_F(Handover, ALeaderWithASlowStateMachineHandsOver) {
  cluster_.report_applied(kA, cluster_.status(kA).commit);
  write_for(3 * kElectionTicks, {});
  EXPECT_TRUE(cluster_.leads(kB) || cluster_.leads(kC));
}

TEST_F(Handover, ALeaderWithSlowLinksHandsOverOnlyIfThoseOfAnotherMemberAreFaster) {
  for (const NodeId id : cluster_.ids()) cluster_.report_round_trip(id, 300);
  cluster_.tick_all(3 * kElectionTicks);
  EXPECT_TRUE(cluster_.leads(kA));
  cluster_.report_round_trip(kC, 2);
  cluster_.tick_all(3 * kElectionTicks);
  EXPECT_TRUE(cluster_.leads(kC));
}

TEST_F(Handover, NobodyHandsOverIfAllAreSlow) {
  write_for(6 * kElectionTicks, {{kA, 40}, {kB, 25}, {kC, 30}});
  EXPECT_EQ(term(), Term(1));
}

TEST_F(Handover, NobodyHandsOverIfAllWereSlowAndTheLeaderRecoversLast) {
  write_for(6 * kElectionTicks, {{kA, 40}, {kB, 40}, {kC, 40}});
  write_for(40, {{kA, 40}});
  write_for(kElectionTicks, {});
  EXPECT_EQ(term(), Term(1));
}

TEST_F(Handover, SingleSlowWritesAreNoReason) {
  for (int i = 0; i < 4; ++i) {
    write_for(kElectionTicks, {{kA, kElectionTicks}});
    write_for(5, {});
  }
  EXPECT_EQ(term(), Term(1));
}

TEST_F(Handover, ASlowLeaderGoesOnWritingIfTheFastMemberIsDown) {
  cluster_.crash(kC);
  write_for(4 * kElectionTicks, {{kA, 30}, {kB, 30}});
  EXPECT_EQ(term(), Term(1));
  EXPECT_TRUE(cluster_.rejected_proposals.empty());
}

TEST_F(HandoverOfFive, GoesToAMemberThatIsAlive) {
  cluster_.crash(kB);
  cluster_.transfer(kA, std::nullopt);
  cluster_.settle();
  EXPECT_TRUE(cluster_.leads(kC));
}

TEST_F(HandoverOfFive, TriesTheNextMemberIfTheFirstOneFails) {
  cluster_.transfer(kA, std::nullopt);
  cluster_.deliver(kA, kB);
  cluster_.deliver(kB, kA);
  ASSERT_TRUE(std::holds_alternative<TimeoutNow>(cluster_.link(kA, kB).back()));
  cluster_.crash(kB);
  cluster_.tick_all(kElectionTicks / 3);
  EXPECT_TRUE(cluster_.leads(kC));
}

TEST_F(Handover, APredecessorIsSentEntriesAtOnceButCountsAsCaughtUpOnlyWhenItAnswers) {
  cluster_.transfer(kA, kB);
  cluster_.cut(kB, kA, true);
  cluster_.settle();
  ASSERT_TRUE(cluster_.leads(kB));
  const Core& core = cluster_.core(kB);
  const auto& leader = std::get<Leader>(core.role());
  EXPECT_TRUE(leader.peers.at(kA).is_replicating());
  EXPECT_FALSE(in_sync(leader, core.shared(), kA));
  cluster_.heal();
  cluster_.tick_all(kElectionTicks / 2);
  ASSERT_TRUE(cluster_.leads(kB));
  EXPECT_TRUE(in_sync(leader, core.shared(), kA));
}

TEST_F(Handover, RepeatedResetsOfTheLeadersConnectionsCostOneElection) {
  reset_links_of_leader(20);
  const Term after_the_first = term();
  ASSERT_GT(after_the_first, Term(1));
  for (int i = 0; i < 100; ++i) reset_links_of_leader(20);
  EXPECT_EQ(term(), after_the_first);
  cluster_.tick_all(60 * kElectionTicks);
  EXPECT_LT(kill_leader(), kElectionTicks / 2) << "closed connections count again";
}

TEST_F(Handover, RepeatedCrashesDoNotSlowDownElections) {
  for (int i = 0; i < 10; ++i) EXPECT_LT(kill_leader(), kElectionTicks / 2) << i;
}

}  // namespace
}  // namespace raft::handover_test
