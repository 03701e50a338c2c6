#include "libraft/replica/pending_reads.h"

#include <gtest/gtest.h>

namespace raft {
namespace {

using Tickets = std::vector<std::uint64_t>;

Tickets ready_at(PendingReads& reads, std::uint64_t reached) {
  std::vector<ReadyReads> ready;
  reads.take_ready(Index(reached), ready);
  Tickets tickets;
  for (const ReadyReads& some : ready)
    tickets.insert(tickets.end(), some.tickets.begin(), some.tickets.end());
  return tickets;
}

Tickets complete(PendingReads& reads, std::uint64_t id) {
  reads.answered(id, Index(1));
  return ready_at(reads, 1);
}

TEST(PendingReads, TheLowestAnswerThatCoversAReadServesIt) {
  PendingReads reads(10, 100, 1);
  reads.add({1});
  const auto first = reads.begin_request(true);
  reads.add({2});
  const auto second = reads.begin_request(true);
  reads.answered(*first, Index(9));
  reads.answered(*second, Index(8));
  EXPECT_EQ(ready_at(reads, 5), Tickets{});
  reads.answered(*first, Index(5));
  EXPECT_EQ(ready_at(reads, 5), Tickets{1});
  EXPECT_EQ(ready_at(reads, 7), Tickets{});
  EXPECT_EQ(ready_at(reads, 8), Tickets{2});
  reads.add({3});
  EXPECT_EQ(ready_at(reads, 9), Tickets{});
}

TEST(PendingReads, SendsOneRequestForAllWaitingReads) {
  PendingReads reads(10, 100, 1);
  reads.add({1, 2});
  reads.add({3});
  const auto id = reads.begin_request(true);
  ASSERT_TRUE(id);
  EXPECT_FALSE(reads.begin_request(true));
  EXPECT_EQ(complete(reads, *id), (Tickets{1, 2, 3}));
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
  EXPECT_EQ(complete(reads, *second), Tickets{1});
  EXPECT_EQ(complete(reads, *first), Tickets{});
}

TEST(PendingReads, ALateResponseServesTheReadsThatArrivedBeforeItsRequest) {
  PendingReads reads(1, 100, 1);
  reads.add({1});
  const auto first = reads.begin_request(true);
  reads.tick();
  reads.add({2});
  const auto second = reads.begin_request(true);
  EXPECT_EQ(complete(reads, *first), Tickets{1});
  EXPECT_EQ(complete(reads, *second), Tickets{2});
}

TEST(PendingReads, IgnoresResponsesToRequestsOfAnotherStart) {
  PendingReads reads(10, 100, 50);
  reads.add({1});
  ASSERT_EQ(reads.begin_request(true), 50U);
  EXPECT_EQ(complete(reads, 49), Tickets{});
  EXPECT_EQ(complete(reads, 51), Tickets{});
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
  EXPECT_EQ(complete(reads, *third), (Tickets{1, 2, 3}));
  EXPECT_EQ(complete(reads, *first), Tickets{});
  EXPECT_EQ(complete(reads, *second), Tickets{});
}

TEST(PendingReads, WithoutALeaderOnlyTheNewestReadsAreKept) {
  PendingReads reads(10, 3, 1);
  reads.add({1, 2});
  reads.add({3, 4, 5});
  EXPECT_EQ(complete(reads, *reads.begin_request(true)), (Tickets{3, 4, 5}));
}

}  // namespace
}  // namespace raft
