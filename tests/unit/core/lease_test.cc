// Lease reads (thesis 6.4.1): when a leader may answer reads without asking the other members, and what ends
// its lease.
#include <gtest/gtest.h>

#include "tests/support/core_cluster.h"

namespace raft {
namespace {

using testing::CoreCluster;

const NodeId kLeader(1);
const NodeId kVoter(2);
const NodeId kOther(3);
constexpr std::uint32_t kElectionTicks = 20;
/// Nine tenths of the election timeout.
constexpr std::uint32_t kLeaseTicks = 18;

CoreOptions with_leases() {
  CoreOptions options;
  options.election_ticks = kElectionTicks;
  options.election_jitter_ticks = 10;
  options.heartbeat_ticks = 4;
  options.lease_reads = true;
  return options;
}

class LeaseReads : public ::testing::Test {
 protected:
  LeaseReads() {
    EXPECT_TRUE(cluster_.elect(kLeader));
    cluster_.propose(kLeader, "x");
    cluster_.tick_all(8);
  }
  ~LeaseReads() override { EXPECT_EQ(cluster_.violation, std::nullopt); }

  /// Starts a read round, which all members confirm before the next tick.
  void renew() {
    do cluster_.tick(kLeader);
    while (cluster_.in_flight(kLeader, kVoter) == 0);
    cluster_.settle();
  }
  /// Isolates a voter and ticks it for so long that it would become the leader if it could.
  void isolate_for_long(NodeId id) {
    cluster_.isolate(id, true);
    for (std::uint32_t tick = 0; tick < 2 * kElectionTicks; ++tick) cluster_.tick(id);
    cluster_.settle();
  }
  /// Returns whether the leader answers a read at once, without exchanging any messages.
  bool answers_at_once() {
    ++ticket_;
    cluster_.read(kLeader, ticket_);
    return cluster_.reads_ready.contains(ticket_);
  }

  CoreCluster cluster_{3, with_leases(), 1};
  std::uint64_t ticket_ = 0;
};

TEST_F(LeaseReads, AConfirmedLeaderAnswersAtOnce) {
  renew();
  cluster_.isolate(kLeader, true);
  EXPECT_TRUE(answers_at_once());
}

TEST_F(LeaseReads, NobodyIsElectedEarlierBecauseTheLeaderHasClosedItsConnections) {
  renew();
  cluster_.isolate(kLeader, true);
  for (NodeId id : {kVoter, kOther}) cluster_.disconnect(id, kLeader);
  for (std::uint32_t tick = 1; tick < kLeaseTicks; ++tick) {
    cluster_.tick_all(1);
    ASSERT_TRUE(answers_at_once()) << tick;
    ASSERT_FALSE(cluster_.leads(kVoter) || cluster_.leads(kOther)) << tick;
  }
  cluster_.tick_all(kElectionTicks);
  EXPECT_TRUE(cluster_.leads(kVoter) || cluster_.leads(kOther));
}

TEST_F(LeaseReads, TheLeaseLastsNineTenthsOfTheElectionTimeout) {
  renew();
  cluster_.isolate(kLeader, true);
  for (std::uint32_t tick = 1; tick < kLeaseTicks; ++tick) {
    cluster_.tick(kLeader);
    ASSERT_TRUE(answers_at_once()) << tick;
  }
  cluster_.tick(kLeader);
  EXPECT_FALSE(answers_at_once());
}

TEST_F(LeaseReads, APauseEndsTheLease) {
  renew();
  cluster_.isolate(kLeader, true);
  cluster_.pause(kLeader);
  EXPECT_FALSE(answers_at_once());
}

TEST_F(LeaseReads, AConfirmationFromBeforeAPauseDoesNotRenewTheLease) {
  do cluster_.tick(kLeader);
  while (cluster_.in_flight(kLeader, kVoter) == 0);
  cluster_.pause(kLeader);
  cluster_.settle();
  cluster_.isolate(kLeader, true);
  EXPECT_FALSE(answers_at_once());
}

TEST_F(LeaseReads, AfterATransferThereIsNoLeaseInTheSameTerm) {
  renew();
  cluster_.cut(kLeader, kVoter, true);
  cluster_.transfer(kLeader, kVoter);
  EXPECT_FALSE(answers_at_once());
  cluster_
      .settle();  // the TimeoutNow message is lost, but the leader cannot know that it is not only delayed
  cluster_.heal();
  for (std::uint32_t tick = 0; tick < 2 * kElectionTicks; ++tick) {
    // Only the leader's clock advances, and the others confirm its leadership. The transfer is aborted, but
    // its TimeoutNow message might still arrive.
    cluster_.tick(kLeader);
    cluster_.settle();
  }
  ASSERT_TRUE(cluster_.leads(kLeader));
  cluster_.isolate(kLeader, true);
  EXPECT_FALSE(answers_at_once());
}

TEST_F(LeaseReads, ARestartedVoterDoesNotVoteDuringTheLease) {
  isolate_for_long(kOther);
  renew();
  cluster_.isolate(kLeader, true);
  cluster_.crash(kVoter);
  cluster_.restart(kVoter);
  cluster_.cut(kVoter, kOther, false);
  cluster_.cut(kOther, kVoter, false);
  for (std::uint32_t tick = 0; tick < kLeaseTicks; ++tick) {
    ASSERT_TRUE(answers_at_once()) << tick;
    for (NodeId id : cluster_.ids()) cluster_.tick(id);
    cluster_.settle();
    ASSERT_FALSE(cluster_.leads(kVoter) || cluster_.leads(kOther))
        << "while the old leader may answer reads, tick " << tick;
  }
  EXPECT_FALSE(answers_at_once());
  for (int tick = 0; tick < 400 && !cluster_.leads(kVoter) && !cluster_.leads(kOther); ++tick) {
    cluster_.tick_all(1);
  }
  EXPECT_TRUE(cluster_.leads(kVoter) || cluster_.leads(kOther)) << "after the lease a new leader is elected";
}

TEST_F(LeaseReads, ANewTermDoesNotLetAVoterVoteDuringTheLease) {
  for (NodeId id : {kLeader, kVoter}) cluster_.cut(kOther, id, true);
  const VoteReply newer{.term = Term(9), .pre_vote = false, .granted = false};
  cluster_.link(kVoter, kOther).push_back(newer);
  cluster_.settle();
  isolate_for_long(kOther);
  renew();
  cluster_.isolate(kLeader, true);
  cluster_.cut(kVoter, kOther, false);
  cluster_.cut(kOther, kVoter, false);
  cluster_.link(kOther, kVoter).push_back(newer);
  cluster_.settle();
  ASSERT_EQ(cluster_.status(kVoter).term, Term(9));
  for (std::uint32_t tick = 0; tick < kLeaseTicks; ++tick) {
    for (NodeId id : cluster_.ids()) cluster_.tick(id);
    cluster_.settle();
    ASSERT_FALSE(cluster_.leads(kVoter) || cluster_.leads(kOther)) << tick;
  }
}

TEST_F(LeaseReads, ALeaderReliesOnlyOnMembersThatPromiseToWaitAsLongAsItself) {
  CoreOptions without = with_leases();
  without.lease_reads = false;
  CoreOptions shorter_ticks = with_leases();
  shorter_ticks.tick /= 2;
  const auto restart_with = [&](NodeId id, const CoreOptions& options) {
    cluster_.set_options(id, options);
    cluster_.crash(id);
    cluster_.restart(id);
    for (std::uint32_t tick = 0; tick < kElectionTicks; ++tick) renew();
  };
  restart_with(kVoter, without);
  EXPECT_TRUE(answers_at_once()) << "the other one completes a quorum";
  restart_with(kOther, shorter_ticks);
  EXPECT_FALSE(answers_at_once());
  cluster_.settle();
  EXPECT_TRUE(cluster_.reads_ready.contains(ticket_)) << "a read round confirms it";
}

TEST(LeaseReadsOption, NewMembersElectALeaderWithoutDelay) {
  CoreCluster cluster(3, with_leases(), 1);
  EXPECT_TRUE(cluster.await_leader(kElectionTicks));
}

TEST(LeaseReadsOption, NeedsCheckQuorum) {
  CoreOptions options = with_leases();
  EXPECT_TRUE(options.validate().empty());
  options.check_quorum = false;
  EXPECT_EQ(options.validate(), std::vector<std::string>{"lease_reads needs check_quorum"});
}

}  // namespace
}  // namespace raft
