// A follower that forms a quorum with the leader commits and reads without waiting for the leader to count.
#include <gtest/gtest.h>

#include <variant>

#include "tests/support/core_cluster.h"

namespace raft::pairs_test {
namespace {

const NodeId kLeader(1);
const NodeId kNear(2);
const NodeId kFar(3);

class Pairs : public ::testing::Test {
 protected:
  explicit Pairs(std::size_t members = 3) : cluster_(members, {.heartbeat_ticks = 10}, 1) {
    EXPECT_TRUE(cluster_.elect(kLeader));
    cluster_.settle();
    before_ = cluster_.status(kLeader).commit;
  }
  ~Pairs() override { EXPECT_EQ(cluster_.violation, std::nullopt); }

  void deliver_all(NodeId from, NodeId to) {
    while (cluster_.deliver(from, to)) {
    }
  }
  /// The leader has a new entry on its disk, and has told `peer` all it can. No response has reached it.
  void write_and_tell(NodeId peer) {
    cluster_.propose(kLeader, "x");
    ASSERT_TRUE(cluster_.complete_write(kLeader));
    deliver_all(kLeader, peer);
  }
  [[nodiscard]] bool has_committed(NodeId id) const { return cluster_.status(id).commit > before_; }

  testing::CoreCluster cluster_;
  Index before_;
};

TEST_F(Pairs, AFollowerCommitsWhenBothDisksHaveTheEntry) {
  cluster_.propose(kLeader, "x");
  for (const NodeId peer : {kNear, kFar}) deliver_all(kLeader, peer);
  ASSERT_TRUE(cluster_.complete_write(kNear));
  EXPECT_FALSE(has_committed(kNear));
  ASSERT_TRUE(cluster_.complete_write(kLeader));
  for (const NodeId peer : {kNear, kFar}) deliver_all(kLeader, peer);
  EXPECT_TRUE(has_committed(kNear));
  EXPECT_FALSE(has_committed(kFar));
  ASSERT_TRUE(cluster_.complete_write(kFar));
  EXPECT_TRUE(has_committed(kFar));
  EXPECT_FALSE(has_committed(kLeader));
}

TEST_F(Pairs, TheAnnouncementReplacesTheMessageWithTheCommitIndex) {
  write_and_tell(kNear);
  ASSERT_TRUE(cluster_.complete_write(kNear));
  deliver_all(kNear, kLeader);
  EXPECT_TRUE(has_committed(kLeader));
  EXPECT_EQ(cluster_.in_flight(kLeader, kNear), 0U);
}

TEST_F(Pairs, AReadAtTheLeaderCoversWhatASilentFollowerMayHaveCommitted) {
  write_and_tell(kNear);
  ASSERT_TRUE(cluster_.complete_write(kNear));
  cluster_.isolate(kNear, true);
  cluster_.read(kLeader, 1);
  deliver_all(kLeader, kFar);
  deliver_all(kFar, kLeader);
  EXPECT_TRUE(cluster_.reads_ready.empty());
  cluster_.settle();
  EXPECT_EQ(cluster_.reads_ready.at(1), before_.next());
}

TEST_F(Pairs, AReadAtTheLeaderCoversWhatAFollowerHasCommittedBeforeItsRestart) {
  write_and_tell(kNear);
  ASSERT_TRUE(cluster_.complete_write(kNear));
  cluster_.crash(kNear);
  cluster_.restart(kNear);
  cluster_.read(kLeader, 1);
  for (const NodeId peer : {kNear, kFar}) {
    deliver_all(kLeader, peer);
    deliver_all(peer, kLeader);
  }
  EXPECT_TRUE(cluster_.reads_ready.empty());
  cluster_.settle();
  EXPECT_EQ(cluster_.reads_ready.at(1), before_.next());
}

TEST_F(Pairs, AReadAtTheLeaderCoversWhatAFollowerHasCommittedBeforeItsRemoval) {
  write_and_tell(kNear);
  ASSERT_TRUE(cluster_.complete_write(kNear));
  ASSERT_TRUE(has_committed(kNear));
  cluster_.isolate(kNear, true);
  cluster_.read(kLeader, 1);
  cluster_.set_membership_target({.voters = {kLeader, kFar}});
  cluster_.tick(kLeader);
  ASSERT_TRUE(cluster_.core(kLeader).membership().joint());
  deliver_all(kLeader, kFar);
  for (const NodeId id : {kLeader, kFar}) {
    while (cluster_.complete_write(id)) {
    }
  }
  // One response both confirms the read and ends the joint configuration.
  while (cluster_.in_flight(kFar, kLeader) > 1) cluster_.drop(kFar, kLeader);
  deliver_all(kFar, kLeader);
  ASSERT_FALSE(cluster_.core(kLeader).membership().has(kNear));
  cluster_.settle();
  EXPECT_GT(cluster_.reads_ready.at(1), before_);
}

TEST_F(Pairs, AReadAtTheLeaderDoesNotWaitForDisksThatLackTheEntry) {
  write_and_tell(kNear);
  cluster_.read(kLeader, 1);
  for (const NodeId peer : {kNear, kFar}) {
    deliver_all(kLeader, peer);
    deliver_all(peer, kLeader);
  }
  EXPECT_EQ(cluster_.reads_ready.at(1), before_);
}

TEST_F(Pairs, BesideAVoterThatIsMuchFartherAwayOnlyCommittedEntriesAreAnnounced) {
  cluster_.report_round_trip(kLeader, 2);
  cluster_.report_round_trip(kFar, 100);
  cluster_.tick_all(10);
  write_and_tell(kNear);
  cluster_.read(kLeader, 1);
  deliver_all(kLeader, kNear);
  deliver_all(kNear, kLeader);
  EXPECT_EQ(cluster_.reads_ready.at(1), before_) << "neither the near disk nor the far voter is awaited";

  ASSERT_TRUE(cluster_.complete_write(kNear));
  deliver_all(kNear, kLeader);
  deliver_all(kLeader, kFar);
  ASSERT_TRUE(cluster_.complete_write(kFar));
  EXPECT_TRUE(has_committed(kFar)) << "before the leader has its response";
}

TEST_F(Pairs, AReadAtTheLeaderDoesNotWaitForASlowDiskOfTheNearFollower) {
  for (const NodeId id : {kLeader, kNear}) cluster_.report_round_trip(id, 20);
  cluster_.report_round_trip(kFar, 100);
  cluster_.propose(kLeader, "takes 60 ms at the near one");
  deliver_all(kLeader, kNear);
  for (int tick = 0; tick < 6; ++tick) cluster_.tick(kNear);
  cluster_.tick_all(10);
  const Index committed = cluster_.status(kLeader).commit;
  write_and_tell(kNear);
  cluster_.read(kLeader, 1);
  deliver_all(kLeader, kNear);
  deliver_all(kNear, kLeader);
  EXPECT_EQ(cluster_.reads_ready.at(1), committed);
}

TEST_F(Pairs, ReadsGoOnIfOneFollowerFailsWhileTheDiskOfTheOtherHangs) {
  cluster_.propose(kLeader, "not written by the near one");
  for (int tick = 0; tick < 30; ++tick) {
    for (const NodeId id : {kLeader, kNear, kFar}) cluster_.tick(id);
    for (const NodeId id : {kLeader, kFar}) cluster_.complete_write(id);
    for (const NodeId peer : {kNear, kFar}) {
      deliver_all(kLeader, peer);
      deliver_all(peer, kLeader);
    }
  }
  write_and_tell(kFar);
  cluster_.isolate(kFar, true);
  cluster_.read(kLeader, 1);
  cluster_.tick(kLeader);
  deliver_all(kLeader, kNear);
  deliver_all(kNear, kLeader);
  EXPECT_EQ(cluster_.reads_ready.at(1), before_.next());
}

TEST_F(Pairs, TheQuestionOfAVoterConfirmsTheLeader) {
  cluster_.read(kNear, 1);
  deliver_all(kNear, kLeader);
  EXPECT_EQ(cluster_.in_flight(kLeader, kFar), 0U);
  ASSERT_TRUE(cluster_.deliver(kLeader, kNear));
  EXPECT_EQ(cluster_.reads_ready.at(1), before_);
}

TEST_F(Pairs, OnlyAQuestionOfAVoterInTheTermOfTheLeaderCounts) {
  const NodeId learner(4);
  cluster_.add(learner);
  cluster_.set_membership_target({.voters = {kLeader, kNear, kFar}, .learners = {learner}});
  cluster_.tick_all(30);
  const Core& leader = cluster_.core(kLeader);
  ASSERT_TRUE(leader.membership().is_learner(learner));
  const Term term = leader.status().term;
  EXPECT_EQ(leader.read_index_for(kNear, term), leader.status().commit);
  EXPECT_EQ(leader.read_index_for(learner, term), std::nullopt);
  EXPECT_EQ(leader.read_index_for(kNear, term.next()), std::nullopt);
  EXPECT_EQ(leader.read_index_for(kNear, term.previous()), std::nullopt);
  EXPECT_EQ(cluster_.core(kFar).read_index_for(kNear, term), std::nullopt);
}

TEST_F(Pairs, AFollowerWhoseResponsesHaveNoHintIsSentTheCommitIndex) {
  for (int write = 0; write < 2; ++write) {
    write_and_tell(kNear);
    ASSERT_TRUE(cluster_.complete_write(kNear));
    for (Message& message : cluster_.link(kNear, kLeader)) std::get<AppendReply>(message).hint = {};
    deliver_all(kNear, kLeader);
  }
  EXPECT_LT(cluster_.status(kNear).commit, cluster_.status(kLeader).commit);
  deliver_all(kLeader, kNear);
  EXPECT_EQ(cluster_.status(kNear).commit, cluster_.status(kLeader).commit);
}

class PairsOfFour : public Pairs {
 protected:
  PairsOfFour() : Pairs(4) {}
};

TEST_F(PairsOfFour, AreNoQuorum) {
  write_and_tell(kNear);
  ASSERT_TRUE(cluster_.complete_write(kNear));
  EXPECT_FALSE(has_committed(kNear));
  EXPECT_EQ(cluster_.core(kLeader).read_index_for(kNear, cluster_.status(kLeader).term), std::nullopt);
}

}  // namespace
}  // namespace raft::pairs_test
