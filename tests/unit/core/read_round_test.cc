// Which voters a leader asks to confirm a read.
#include <gtest/gtest.h>

#include <vector>

#include "tests/support/core_cluster.h"

namespace raft {
namespace {

const NodeId kReader(1);  // the leader
const NodeId kSlowVoter(2);
const NodeId kFastVoter(3);

class ReadRounds : public ::testing::Test {
 protected:
  explicit ReadRounds(std::size_t members = 3) : cluster_(members, {.heartbeat_ticks = 10}, 1) {
    EXPECT_TRUE(cluster_.elect(kReader));
    do cluster_.tick(kReader);
    while (cluster_.in_flight(kReader, kSlowVoter) == 0);  // the next heartbeat is far away
    cluster_.settle();
  }
  ~ReadRounds() override { EXPECT_EQ(cluster_.violation, std::nullopt); }

  /// Begins a read, and returns the peers that have a message on its way to them.
  std::vector<NodeId> read() {
    cluster_.read(kReader, ++ticket_);
    std::vector<NodeId> asked = cluster_.ids();
    std::erase_if(asked, [this](NodeId id) { return cluster_.in_flight(kReader, id) == 0; });
    return asked;
  }
  void answer(NodeId peer) {
    EXPECT_TRUE(cluster_.deliver(kReader, peer));
    EXPECT_TRUE(cluster_.deliver(peer, kReader));
  }
  void read_with_fast_answer() {
    EXPECT_EQ(read(), std::vector({kSlowVoter, kFastVoter}));
    answer(kFastVoter);
    cluster_.settle();
  }
  [[nodiscard]] bool is_answered() const { return cluster_.reads_ready.size() == ticket_; }

  testing::CoreCluster cluster_;
  std::uint64_t ticket_ = 0;
};

TEST_F(ReadRounds, AfterTheFirstReadOfATickOnlyTheFastestVoterIsAsked) {
  read_with_fast_answer();
  for (int i = 0; i < 3; ++i) {
    EXPECT_EQ(read(), std::vector({kFastVoter}));
    EXPECT_FALSE(is_answered());
    answer(kFastVoter);
    EXPECT_TRUE(is_answered());
  }
  cluster_.tick(kReader);
  EXPECT_EQ(read(), std::vector({kSlowVoter, kFastVoter}));
}

TEST_F(ReadRounds, IfTheFastestVoterFailsTheNextTickAsksTheOthers) {
  read_with_fast_answer();
  cluster_.isolate(kFastVoter, true);
  read();
  cluster_.settle();
  ASSERT_FALSE(is_answered());
  EXPECT_EQ(cluster_.core(kReader).quiet_ticks(), 0U);
  cluster_.tick(kReader);
  cluster_.settle();
  EXPECT_TRUE(is_answered());
}

TEST_F(ReadRounds, IfTheFastestVoterFailsTheNextReadAsksTheOthers) {
  read_with_fast_answer();
  cluster_.isolate(kFastVoter, true);
  read();
  read();
  cluster_.settle();
  EXPECT_TRUE(is_answered());
}

TEST_F(ReadRounds, AVoterThatAnswersInALaterTickDoesNotCountAsFast) {
  read();
  answer(kFastVoter);
  cluster_.tick(kReader);
  answer(kSlowVoter);
  EXPECT_EQ(read(), std::vector({kSlowVoter, kFastVoter}));
}

class ReadRoundsOfFive : public ReadRounds {
 protected:
  ReadRoundsOfFive() : ReadRounds(5) {}
};

TEST_F(ReadRoundsOfFive, TheTwoFastestVotersAreAskedAndBothMustAnswer) {
  EXPECT_EQ(read().size(), 4U);
  answer(NodeId(5));
  answer(NodeId(3));
  cluster_.settle();
  EXPECT_EQ(read(), std::vector({NodeId(3), NodeId(5)}));
  answer(NodeId(3));
  EXPECT_FALSE(is_answered());
  answer(NodeId(5));
  EXPECT_TRUE(is_answered());
}

}  // namespace
}  // namespace raft
