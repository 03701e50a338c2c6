// Which renewals are sent on which stream, and when a lease is lost, in virtual time.
#include "libkv/client/lease_table.h"

#include <gtest/gtest.h>

#include <deque>
#include <vector>

namespace kv::client::lease_rules {
namespace {

using Ids = std::vector<std::int64_t>;

BootTime at(int second) {
  return BootTime(std::chrono::seconds(second));
}

/// The leases 1 to 4 have a TTL of 12 s, and were granted at second 0.
class LeaseTableTest : public ::testing::Test {
 protected:
  LeaseTableTest() {
    for (const std::int64_t id : {1, 2, 3, 4}) {
      leases_.push_back({.id = id, .ttl = std::chrono::seconds(12), .valid_until = at(12)});
      table_.add(leases_.back(), at(4) - std::chrono::milliseconds(4 - id));
    }
  }
  KeptLease& lease(std::size_t id) { return leases_.at(id - 1); }
  Ids send(Renewals& stream, int second) {
    table_.advance(at(second));
    return table_.next_requests(stream, at(second));
  }
  Ids lost_by(int second) {
    table_.lose_overdue(at(second));
    Ids ids;
    while (table_.loss_count() > 0)
      ids.push_back(std::ranges::find(leases_, table_.take_loss(), &KeptLease::lost)->id);
    std::ranges::sort(ids);
    return ids;
  }

  std::deque<KeptLease> leases_;
  LeaseTable table_;
  Renewals stream_;
};

TEST_F(LeaseTableTest, ARenewalCountsFromWhenItWasSent) {
  EXPECT_EQ(send(stream_, 3), Ids());
  EXPECT_EQ(send(stream_, 4), Ids{1});
  EXPECT_EQ(send(stream_, 6), Ids());
  EXPECT_EQ(table_.answer(stream_, 1, true), &lease(1));
  EXPECT_EQ(lease(1).valid_until, at(16));
  EXPECT_EQ(table_.next_renewal(), at(8));
  EXPECT_EQ(lost_by(8), Ids());
  EXPECT_EQ(lost_by(9), (Ids{2, 3, 4}));
  EXPECT_EQ(lease(2).loss_reason, "the lease could not be renewed in time: no response");
  EXPECT_EQ(lost_by(13), Ids{1});
  EXPECT_EQ(lease(1).loss_reason,
            "the lease could not be renewed in time: this process was suspended or delayed");
  EXPECT_TRUE(table_.empty());
}

TEST_F(LeaseTableTest, AnswersAllowMoreRequestsAndMayComeInAnyOrder) {
  send(stream_, 4);
  table_.answer(stream_, 1, true);
  EXPECT_EQ(send(stream_, 4), (Ids{2, 3}));
  EXPECT_EQ(table_.answer(stream_, 4, true), nullptr);
  EXPECT_EQ(table_.answer(stream_, 3, false), &lease(3));
  EXPECT_EQ(lost_by(4), Ids{3});
  EXPECT_EQ(send(stream_, 4), Ids{4});
}

TEST_F(LeaseTableTest, TheFirstAnswerOfTwoStreamsCounts) {
  Renewals second;
  EXPECT_EQ(send(stream_, 4), Ids{1});
  EXPECT_EQ(send(second, 5), Ids{1});
  EXPECT_EQ(table_.answer(second, 1, true), &lease(1));
  EXPECT_EQ(table_.answer(stream_, 1, true), nullptr);
  EXPECT_EQ(lease(1).valid_until, at(17));
}

TEST_F(LeaseTableTest, ARefusalDelaysOnlyTheLeaseThatWasNext) {
  send(stream_, 4);
  table_.answer(stream_, 1, true);
  send(stream_, 4);
  EXPECT_EQ(table_.refuse(stream_, {ErrorCode::kNoPermission, "denied"}, at(4)), &lease(2));
  EXPECT_EQ(table_.next_renewal(), at(4) + LeaseTable::kRefusalPause);
  Renewals next;
  EXPECT_EQ(send(next, 4), Ids{3});
}

TEST_F(LeaseTableTest, ALeaseThatToleratesOutagesIsOnlyLostToARefusal) {
  table_.set_tolerance(lease(1), true);
  send(stream_, 4);
  table_.fail_due({ErrorCode::kTemporary, "no leader"});
  EXPECT_EQ(lost_by(100), (Ids{2, 3, 4}));
  table_.fail_due({ErrorCode::kNoPermission, "wrong password"});
  EXPECT_EQ(lost_by(100), Ids{1});
}

TEST_F(LeaseTableTest, TheAnswerForARemovedLeaseIsIgnored) {
  send(stream_, 4);
  table_.remove(lease(1));
  EXPECT_EQ(table_.answer(stream_, 1, false), nullptr);
  EXPECT_EQ(lost_by(4), Ids());
}

}  // namespace
}  // namespace kv::client::lease_rules
