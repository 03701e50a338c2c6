#include "libkv/server/leases/lease_timers.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <set>

namespace kv {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using Ids = std::vector<std::int64_t>;

constexpr raft::Term kTerm{4};

class LeaseTimersTest : public ::testing::Test {
 protected:
  void lead(const std::vector<LeaseInfo>& leases = {}) { timers_.become_leader(kTerm, now_, leases); }

  /// Lets time pass with a tick every 10 ms, and returns the leases that expire.
  Ids pass(std::chrono::nanoseconds time) {
    Ids ended;
    for (const auto end = now_ + time; now_ < end;) {
      now_ += milliseconds(10);
      const LeaseTimers::Work work = timers_.tick(now_);
      for (const LeaseExpireOp& op : work.expire) {
        EXPECT_EQ(op.term, kTerm);
        ended.push_back(op.lease);
        if (answers_) timers_.ended(op.lease);
      }
      if (work.checkpoint) {
        checkpoints_.push_back(*work.checkpoint);
        if (answers_) tell(*work.checkpoint);
      }
    }
    return ended;
  }

  void tell(const LeaseCheckpointOp& op) {
    for (const LeaseRemaining& one : op.leases) timers_.checkpointed(one, now_);
  }
  Renewal renew(std::int64_t id) { return timers_.renew(id, timers_.active_time(now_), now_); }

  LeaseTimers::Time now_{seconds(1000)};
  LeaseTimers timers_{LeaseTimerOptions{.election_timeout = seconds(1)}};
  std::vector<LeaseCheckpointOp> checkpoints_;
  bool answers_ = true;
};

TEST_F(LeaseTimersTest, ALeaseExpiresAfterItsTtl) {
  lead();
  pass(milliseconds(10));
  timers_.granted(1, 5, now_);
  EXPECT_EQ(pass(milliseconds(4990)), Ids{});
  EXPECT_EQ(pass(milliseconds(20)), Ids{1});
}

TEST_F(LeaseTimersTest, TheDeadlineIsTheNextCheckpointOrExpiry) {
  lead();
  EXPECT_GT(timers_.time_to_deadline(now_), std::chrono::hours(1));
  timers_.granted(1, 4, now_);
  ASSERT_EQ(timers_.time_to_deadline(now_), seconds(3));
  EXPECT_EQ(pass(seconds(3)), Ids{});
  EXPECT_EQ(checkpoints_.size(), 1U);
  ASSERT_EQ(timers_.time_to_deadline(now_), seconds(1));
  EXPECT_EQ(pass(seconds(1)), Ids{1});
}

TEST_F(LeaseTimersTest, AnExpiredLeaseIsRevokedFirstIfARenewalWaitsForThat) {
  lead();
  for (std::int64_t id = 1; id <= 1000; ++id) timers_.granted(id, 1, now_);
  timers_.expire_until(LeaseTimers::Time::min());
  EXPECT_EQ(pass(seconds(2)), Ids{});
  timers_.expire_until(now_);
  EXPECT_EQ(renew(900), Renewal::kExpired);
  const Ids revoked = pass(seconds(1));
  ASSERT_EQ(revoked.size(), 1000U);
  EXPECT_EQ(revoked.front(), 900);
}

TEST_F(LeaseTimersTest, LeasesDoNotExpireOnAFollower) {
  timers_.granted(1, 2, now_);
  EXPECT_EQ(pass(seconds(10)), Ids{});
  lead({{.id = 2, .ttl = 2}});
  timers_.become_follower();
  EXPECT_EQ(pass(seconds(10)), Ids{});
  EXPECT_EQ(renew(2), Renewal::kNotLeader);
}

TEST_F(LeaseTimersTest, ANewLeaderRestartsLeasesAndAddsAnElectionTimeout) {
  lead({{.id = 1, .ttl = 5}, {.id = 2, .ttl = 600, .remaining = 2}});
  EXPECT_EQ(pass(milliseconds(2990)), Ids{});
  EXPECT_EQ(pass(milliseconds(20)), Ids{2});
  EXPECT_EQ(pass(milliseconds(2980)), Ids{});
  EXPECT_EQ(pass(milliseconds(20)), Ids{1});
}

TEST_F(LeaseTimersTest, ALeaseIsRenewedFromTheTimeOfTheRequest) {
  lead();
  timers_.granted(1, 5, now_);
  pass(seconds(1));
  const auto asked = timers_.active_time(now_);
  pass(seconds(1));  // the time that the read index takes
  EXPECT_EQ(timers_.renew(1, asked, now_), Renewal::kRenewed);
  EXPECT_EQ(timers_.remaining(1, now_), 4);
  EXPECT_EQ(pass(milliseconds(3990)), Ids{});
  EXPECT_EQ(pass(milliseconds(20)), Ids{1});
  EXPECT_EQ(renew(1), Renewal::kUnknown);
}

TEST_F(LeaseTimersTest, ANewLeaderStillAppliesARenewalOfTheEarlierOne) {
  lead({{.id = 1, .ttl = 10, .remaining = 2}});
  timers_.checkpointed({.lease = 1, .seconds = 0}, now_);
  EXPECT_EQ(pass(milliseconds(9900)), Ids{});
  EXPECT_EQ(pass(milliseconds(200)), Ids{1});
}

TEST_F(LeaseTimersTest, ARenewalCountsFromItsArrival) {
  lead();
  timers_.granted(1, 5, now_);
  pass(seconds(4));
  timers_.requested(1, now_);
  EXPECT_EQ(pass(milliseconds(4990)), Ids{});
  EXPECT_EQ(pass(milliseconds(20)), Ids{1});
}

TEST_F(LeaseTimersTest, LeasesCanBeRenewedUntilTheLeaderMayLetThemExpire) {
  lead({{.id = 1, .ttl = 2}, {.id = 2, .ttl = 2}});
  timers_.expire_until(now_);
  EXPECT_FALSE(timers_.awaits_expiry(now_));
  EXPECT_EQ(pass(seconds(60)), Ids{});
  EXPECT_TRUE(timers_.awaits_expiry(now_));
  timers_.requested(1, now_);
  timers_.expire_until(now_);
  timers_.requested(2, now_);
  EXPECT_EQ(pass(seconds(1)), Ids{2});
}

TEST_F(LeaseTimersTest, AnExpiredLeaseCannotBeRenewed) {
  lead();
  answers_ = false;
  timers_.granted(1, 2, now_);
  EXPECT_EQ(pass(seconds(3)), Ids{1});
  EXPECT_EQ(renew(1), Renewal::kExpired);
  timers_.failed({.lease = 1, .term = kTerm}, now_);
  EXPECT_EQ(renew(1), Renewal::kExpired) << "the end that was proposed may still come";
  EXPECT_EQ(pass(milliseconds(2900)), Ids{});
  EXPECT_EQ(pass(milliseconds(200)), Ids{1}) << "it is proposed again";
}

TEST_F(LeaseTimersTest, TheTimeOfASuspendedProcessDoesNotCount) {
  lead();
  pass(milliseconds(10));
  timers_.granted(1, 10, now_);
  pass(seconds(2));
  now_ += seconds(600);
  EXPECT_EQ(pass(milliseconds(1500)), Ids{}) << "those behind it could not keep their leases alive";
  EXPECT_EQ(renew(1), Renewal::kRenewed);
  EXPECT_EQ(pass(milliseconds(9900)), Ids{});
  EXPECT_EQ(pass(milliseconds(200)), Ids{1});
}

TEST_F(LeaseTimersTest, TheRateAndNumberOfRevokesAreLimited) {
  std::vector<LeaseInfo> many;
  for (std::int64_t id = 1; id <= 10000; ++id) many.push_back({.id = id, .ttl = 2});
  lead(many);
  EXPECT_EQ(pass(milliseconds(2990)), Ids{});
  EXPECT_LE(pass(seconds(1)).size(), 2500U + 1250U);
  answers_ = false;
  pass(seconds(10));
  EXPECT_EQ(timers_.revokes_in_flight(), 512U);
}

TEST_F(LeaseTimersTest, AHundredThousandLeasesExpireWithinAMinute) {
  std::vector<LeaseInfo> many;
  for (std::int64_t id = 1; id <= 100000; ++id) many.push_back({.id = id, .ttl = 2});
  lead(many);
  Ids ended = pass(seconds(60));
  std::ranges::sort(ended);
  EXPECT_EQ(ended.size(), 100000U);
  EXPECT_TRUE(std::ranges::unique(ended).empty());
}

TEST_F(LeaseTimersTest, LeasesThatAreNotRenewedHaveCheckpoints) {
  lead();
  timers_.granted(1, 3600, now_);
  timers_.granted(2, 20, now_);
  pass(seconds(18));
  ASSERT_EQ(checkpoints_.size(), 2U);
  EXPECT_EQ(checkpoints_[0], (LeaseCheckpointOp{.term = kTerm, .leases = {{2, 5}}}));
  EXPECT_EQ(checkpoints_[1], (LeaseCheckpointOp{.term = kTerm, .leases = {{2, 3}}}));
  pass(seconds(283));
  EXPECT_EQ(checkpoints_.back(), (LeaseCheckpointOp{.term = kTerm, .leases = {{1, 3300}}}));
}

TEST_F(LeaseTimersTest, LeasesThatAreRenewedHaveNoCheckpoints) {
  lead();
  timers_.granted(1, 9, now_);
  for (int i = 0; i < 20; ++i) {
    pass(seconds(3));
    EXPECT_EQ(renew(1), Renewal::kRenewed);
  }
  EXPECT_TRUE(checkpoints_.empty());
}

TEST_F(LeaseTimersTest, ALeaseExpiresAlthoughTheLeaderChangesMoreOften) {
  LeaseInfo lease{.id = 1, .ttl = 10};
  std::chrono::seconds passed{0};
  for (Ids ended; ended.empty(); passed += seconds(4)) {
    ASSERT_LT(passed, seconds(60));
    lead({lease});
    ended = pass(seconds(4));
    if (!checkpoints_.empty()) lease.remaining = checkpoints_.back().leases[0].seconds;
  }
  EXPECT_GE(passed, seconds(10));
}

/// If they are renewed, each one costs a write.
TEST_F(LeaseTimersTest, ANewLeaderWritesEarlyCheckpointsForALimitedNumberOfLeases) {
  std::vector<LeaseInfo> many;
  for (std::int64_t id = 1; id <= 10000; ++id) many.push_back({.id = id, .ttl = 600});
  lead(many);
  pass(seconds(60));
  std::set<std::int64_t> early;
  for (const LeaseCheckpointOp& op : checkpoints_) {
    for (const LeaseRemaining& one : op.leases) early.insert(one.lease);
  }
  EXPECT_EQ(early.size(), 1000U);
}

TEST_F(LeaseTimersTest, ALeaseWithACheckpointNeedsAnotherOneBeforeItIsRenewed) {
  lead();
  timers_.granted(1, 3600, now_);
  pass(seconds(301));
  EXPECT_EQ(renew(1), Renewal::kNeedsCheckpoint);
  EXPECT_EQ(renew(1), Renewal::kNeedsCheckpoint) << "not before it is in the log";
  pass(seconds(400));
  EXPECT_EQ(checkpoints_.size(), 1U) << "nobody is told that less is left meanwhile";
  tell({.term = kTerm, .leases = {{1, 0}}});
  EXPECT_EQ(renew(1), Renewal::kRenewed);
  EXPECT_EQ(timers_.remaining(1, now_), 3600);
  pass(seconds(301));
  EXPECT_EQ(checkpoints_.size(), 2U);
}

TEST_F(LeaseTimersTest, LeasesAreListedInTheOrderOfExpiry) {
  lead({{.id = 3, .ttl = 9}, {.id = 1, .ttl = 30}, {.id = 2, .ttl = 10}});
  EXPECT_EQ(timers_.ids_by_expiry(), (Ids{3, 2, 1}));
  timers_.ended(2);
  EXPECT_EQ(timers_.ids_by_expiry(), (Ids{3, 1}));
  EXPECT_EQ(timers_.remaining(2, now_), std::nullopt);
}

}  // namespace
}  // namespace kv
