#include "libraft/node/pending_reads.h"

#include <gtest/gtest.h>

namespace raft {
namespace {

using Tickets = std::vector<std::uint64_t>;

TEST(PendingReads, SendsOneRequestForAllWaitingReads) {
  PendingReads reads(10, 100, 1);
  reads.add({1, 2});
  reads.add({3});
  const auto id = reads.begin_request(true);
  ASSERT_TRUE(id);
  EXPECT_FALSE(reads.begin_request(true));
  EXPECT_EQ(reads.complete(*id), (Tickets{1, 2, 3}));
}

TEST(PendingReads, WaitsForALeader) {
  PendingReads reads(10, 100, 1);
  reads.add({1});
  EXPECT_FALSE(reads.begin_request(false));
  EXPECT_TRUE(reads.begin_request(true));
}

TEST(PendingReads, RepeatsARequestWithANewIdWhenTheLeaderWasLost) {
  PendingReads reads(10, 100, 1);
  reads.add({1});
  const auto first = reads.begin_request(true);
  reads.retry();
  const auto second = reads.begin_request(true);
  ASSERT_TRUE(second);
  EXPECT_NE(*first, *second);
  EXPECT_EQ(reads.complete(*second), Tickets{1});
  EXPECT_EQ(reads.complete(*first), Tickets{});
}

TEST(PendingReads, ALateResponseServesTheReadsThatArrivedBeforeItsRequest) {
  PendingReads reads(1, 100, 1);
  reads.add({1});
  const auto first = reads.begin_request(true);
  reads.tick();
  reads.add({2});
  const auto second = reads.begin_request(true);
  EXPECT_EQ(reads.complete(*first), Tickets{1});
  EXPECT_EQ(reads.complete(*second), Tickets{2});
}

TEST(PendingReads, IgnoresResponsesToRequestsOfAnotherStart) {
  PendingReads reads(10, 100, 50);
  reads.add({1});
  ASSERT_EQ(reads.begin_request(true), 50U);
  EXPECT_EQ(reads.complete(49), Tickets{});
  EXPECT_EQ(reads.complete(51), Tickets{});
}

TEST(PendingReads, RepeatsARequestThatWasNotAnswered) {
  PendingReads reads(2, 100, 1);
  reads.add({1});
  ASSERT_TRUE(reads.begin_request(true));
  reads.tick();
  EXPECT_FALSE(reads.begin_request(true));
  reads.tick();
  EXPECT_TRUE(reads.begin_request(true));
}

TEST(PendingReads, RepeatsAllRequestsWhenTheLeaderHasChangedOldestReadsFirst) {
  PendingReads reads(10, 100, 1);
  reads.add({1});
  const auto first = reads.begin_request(true);
  reads.add({2});
  const auto second = reads.begin_request(true);
  reads.add({3});
  reads.retry();
  const auto third = reads.begin_request(true);
  EXPECT_EQ(reads.complete(*third), (Tickets{1, 2, 3}));
  EXPECT_EQ(reads.complete(*first), Tickets{});
  EXPECT_EQ(reads.complete(*second), Tickets{});
}

TEST(PendingReads, WithoutALeaderOnlyTheNewestReadsAreKept) {
  PendingReads reads(10, 3, 1);
  reads.add({1, 2});
  reads.add({3, 4, 5});
  EXPECT_EQ(reads.complete(*reads.begin_request(true)), (Tickets{3, 4, 5}));
}

}  // namespace
}  // namespace raft
