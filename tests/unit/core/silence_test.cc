// A silent leader is replaced, and a leader notices a silent quorum, long before the election timeout.
#include <gtest/gtest.h>

#include <cstdint>
#include <functional>

#include "tests/support/core_cluster.h"

namespace raft::silence_test {
namespace {

constexpr NodeId kA(1);
constexpr NodeId kB(2);
constexpr NodeId kC(3);

/// Three members with a leader, which has just committed an entry. A tick is 10 ms.
class Trio {
 public:
  explicit Trio(const CoreOptions& options = {}) : cluster(3, options, 1) {
    EXPECT_TRUE(cluster.await_leader());
    run(2 * options.election_ticks);
  }
  ~Trio() { EXPECT_EQ(cluster.violation, std::nullopt); }

  [[nodiscard]] NodeId leader() const {
    return std::ranges::max(cluster.ids(), {},
                            [&](NodeId id) { return cluster.leads(id) ? cluster.status(id).term : Term(); });
  }
  [[nodiscard]] NodeId follower() const { return leader() == kA ? kB : kA; }
  [[nodiscard]] Term term() const { return cluster.status(leader()).term; }

  void run(std::uint32_t ticks) {
    cluster.tick_all(ticks);
    cluster.propose(leader(), "x");
    cluster.settle();
  }
  std::uint32_t ticks_until(const std::function<bool()>& is_done) {
    std::uint32_t ticks = 0;
    for (; !is_done() && ticks < 2000; ++ticks) cluster.tick_all(1);
    return ticks;
  }
  std::uint32_t cut_off_leader() {
    const NodeId old = leader();
    cluster.isolate(old, true);
    return ticks_until([&] { return leader() != old && cluster.leads(leader()); });
  }
  /// Returns whether there was an election.
  bool interrupt(NodeId id, std::uint32_t ticks) {
    const Term before = term();
    cluster.isolate(id, true);
    cluster.tick_all(ticks);
    cluster.heal();
    run(300);
    return term() != before;
  }
  void report_round_trip(std::uint64_t ms) {
    for (const NodeId id : cluster.ids()) cluster.report_round_trip(id, ms);
  }

  testing::CoreCluster cluster;
};

TEST(Silence, ALeaderIsReplacedAfterTwoAndAHalfHeartbeats) {
  EXPECT_EQ(Trio().cut_off_leader(), 26U);
  EXPECT_EQ(Trio({.heartbeat_ticks = 20}).cut_off_leader(), 51U);
}

TEST(Silence, TheThresholdGrowsWithTheElectionTimeout) {
  EXPECT_EQ(Trio({.election_ticks = 500}).cut_off_leader(), 126U);
}

TEST(Silence, OneLostPacketIsNoHintHoweverShortTheHeartbeatsAre) {
  Trio trio({.election_ticks = 50, .heartbeat_ticks = 1});
  EXPECT_FALSE(trio.interrupt(trio.leader(), 22));
}

TEST(Silence, TheThresholdGrowsWithTheRoundTrip) {
  Trio trio;
  trio.report_round_trip(100);
  trio.run(200);
  EXPECT_EQ(trio.cut_off_leader(), 36U);
}

TEST(Silence, ARoundTripThatNeverEndsDelaysLittle) {
  Trio trio;
  trio.report_round_trip(1000);
  EXPECT_EQ(trio.cut_off_leader(), 27U);
}

TEST(Silence, ALeaderReportsASilentQuorumAndStays) {
  Trio trio;
  const NodeId leader = trio.leader();
  for (const NodeId id : {kA, kB, kC}) trio.cluster.cut(id, leader, true);
  EXPECT_EQ(trio.ticks_until([&] { return trio.cluster.core(leader).is_quorum_silent(); }), 35U);
  trio.cluster.tick_all(50);
  trio.cluster.cut(trio.follower(), leader, false);
  trio.cluster.tick_all(10);
  EXPECT_TRUE(trio.cluster.leads(leader));
  EXPECT_FALSE(trio.cluster.core(leader).is_quorum_silent());
}

TEST(Silence, ALeaderStaysIfNobodyCouldReplaceIt) {
  for (const bool is_leader_interrupted : {false, true}) {
    Trio trio;
    const NodeId down = trio.leader() == kC ? kB : kC;
    trio.cluster.crash(down);
    trio.run(200);
    EXPECT_FALSE(trio.interrupt(is_leader_interrupted ? trio.leader() : trio.follower(), 80));
  }
}

TEST(Silence, AFollowerThatAloneHearsNothingDeposesNobody) {
  Trio trio;
  const Term before = trio.term();
  trio.cluster.cut(trio.leader(), trio.follower(), true);
  trio.run(1000);
  EXPECT_EQ(trio.term(), before);
}

TEST(Silence, FalseAlarmsEndTheHintsUntilAQuietMinuteHasPassed) {
  Trio trio;
  int elections = 0;
  for (int i = 0; i < 5; ++i) elections += trio.interrupt(trio.leader(), 60) ? 1 : 0;
  EXPECT_GE(elections, 1);
  EXPECT_LE(elections, 3);
  for (int i = 0; i < 40; ++i) EXPECT_FALSE(trio.interrupt(trio.leader(), 60)) << i;
  trio.run(6000);
  EXPECT_EQ(trio.cut_off_leader(), 26U);
}

TEST(Silence, AFalseAlarmDoublesTheThreshold) {
  Trio trio;
  for (const NodeId id : {kA, kB, kC}) {
    if (id == trio.leader()) continue;
    EXPECT_FALSE(trio.interrupt(id, 28));
  }
  EXPECT_NEAR(trio.cut_off_leader(), 65, 15);
}

TEST(Silence, ARealFailureIsNoFalseAlarm) {
  Trio trio;
  EXPECT_TRUE(trio.interrupt(trio.leader(), 300));
  EXPECT_EQ(trio.cut_off_leader(), 26U);
}

TEST(Silence, WithLeaseReadsTheFollowersWaitForTheElectionTimeout) {
  EXPECT_GE(Trio({.lease_reads = true}).cut_off_leader(), 100U);
}

}  // namespace
}  // namespace raft::silence_test
