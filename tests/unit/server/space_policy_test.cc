#include "libkv/server/space/space_policy.h"

#include <gtest/gtest.h>

namespace kv {
namespace {

using namespace std::chrono_literals;
using Time = SpacePolicy::Time;

constexpr Time kStart{std::chrono::hours(1)};
constexpr std::uint64_t kMiB = 1U << 20U;

TEST(Quota, ZeroMeansTheDefaultAndNegativeMeansNoQuota) {
  EXPECT_EQ(quota_of(0), kDefaultQuotaBytes);
  EXPECT_EQ(quota_of(-1), std::nullopt);
  EXPECT_EQ(quota_of(5), 5U);
}

TEST(Quota, AllowsWritesThatFitOrAddNoData) {
  EXPECT_TRUE(fits_quota(100, 60, 39));
  EXPECT_FALSE(fits_quota(100, 60, 40));
  EXPECT_TRUE(fits_quota(100, 1000, 0));
  EXPECT_TRUE(fits_quota(std::nullopt, 1000, 1000));
}

TEST(SpacePolicy, DeletedDataKeepsNoMoreSpaceThanIsLeftForNewData) {
  SpacePolicy policy(std::nullopt);
  SpacePolicy::Observation seen{
      .now = kStart, .bytes_on_disk = 900 * kMiB, .bytes_in_use = 890 * kMiB, .headroom = 11 * kMiB};
  EXPECT_FALSE(policy.evaluate(seen).reclaim);
  for (const std::uint64_t headroom : {9 * kMiB, 0 * kMiB}) {
    seen.headroom = headroom;
    EXPECT_TRUE(policy.evaluate(seen).reclaim);
    policy.reclaimed(seen.compacted);
    EXPECT_FALSE(policy.evaluate(seen).reclaim);
  }
}

TEST(SpacePolicy, APostponedRewriteWaitsForMoreSpaceOrTheNextCompaction) {
  SpacePolicy policy(std::nullopt);
  SpacePolicy::Observation seen{
      .now = kStart, .bytes_on_disk = 9 * kMiB, .bytes_in_use = kMiB, .free = kMiB, .headroom = 0};
  EXPECT_TRUE(policy.evaluate(seen).reclaim);
  policy.reclaim_postponed(seen.compacted, seen.free);
  EXPECT_FALSE(policy.evaluate(seen).reclaim);
  EXPECT_TRUE(policy.evaluate(seen).collect);
  seen.free += kMiB;
  EXPECT_TRUE(policy.evaluate(seen).reclaim);
  policy.reclaim_postponed(seen.compacted, seen.free);
  ++seen.compacted;
  EXPECT_TRUE(policy.evaluate(seen).reclaim);
}

TEST(SpacePolicy, RaisesTheAlarmOnceForEachWriteAboveTheQuota) {
  SpacePolicy policy(100 * kMiB);
  SpacePolicy::Observation observation{
      .now = kStart, .bytes_on_disk = 99 * kMiB, .bytes_in_use = 99 * kMiB, .revision = 5};
  EXPECT_FALSE(policy.evaluate(observation).raise);
  observation.bytes_on_disk = 100 * kMiB;
  EXPECT_TRUE(policy.evaluate(observation).raise);
  // The alarm was disarmed manually, and nothing was written since.
  observation.now += 1min;
  EXPECT_FALSE(policy.evaluate(observation).raise);
  observation.revision = 6;
  EXPECT_TRUE(policy.evaluate(observation).raise);
}

TEST(SpacePolicy, DisarmsTheAlarmWhenATenthHasBeenFreeForSomeTime) {
  SpacePolicy policy(100 * kMiB);
  SpacePolicy::Observation observation{.now = kStart,
                                       .bytes_on_disk = 95 * kMiB,
                                       .bytes_in_use = 95 * kMiB,
                                       .alarm_active = true,
                                       .raised_by_quota = true};
  EXPECT_FALSE(policy.evaluate(observation).clear);
  observation.now += 1h;
  EXPECT_FALSE(policy.evaluate(observation).clear);
  observation.bytes_on_disk = observation.bytes_in_use = 80 * kMiB;
  EXPECT_FALSE(policy.evaluate(observation).clear);
  observation.now += 1s;
  EXPECT_FALSE(policy.evaluate(observation).clear);
  observation.now += 1s;
  EXPECT_TRUE(policy.evaluate(observation).clear);
  observation.now += 1s;  // the command that disarms the alarm was already proposed
  EXPECT_FALSE(policy.evaluate(observation).clear);
}

TEST(SpacePolicy, DisarmsTheAlarmOfAMemberThatIsDownOnceTheDataFitsHere) {
  SpacePolicy policy(100 * kMiB);
  SpacePolicy::Observation observation{
      .now = kStart, .bytes_on_disk = 95 * kMiB, .absent_member_has_alarm = true};
  const auto clears_after = [&](std::chrono::seconds time) {
    observation.now += time;
    return policy.evaluate(observation).clear_for_absent;
  };
  EXPECT_FALSE(clears_after(0s));
  EXPECT_FALSE(clears_after(1h));
  observation.bytes_on_disk = 80 * kMiB;
  EXPECT_FALSE(clears_after(1s));
  EXPECT_TRUE(clears_after(2s));
  observation.absent_member_has_alarm = false;
  EXPECT_FALSE(clears_after(1h));
}

TEST(SpacePolicy, KeepsAManuallyRaisedAlarm) {
  SpacePolicy policy(100 * kMiB);
  SpacePolicy::Observation observation{.now = kStart, .bytes_on_disk = kMiB, .alarm_active = true};
  EXPECT_FALSE(policy.evaluate(observation).clear);
  observation.now += 1h;
  EXPECT_FALSE(policy.evaluate(observation).clear);
}

TEST(SpacePolicy, ReclaimsUnusedSpaceOnceForEachCompaction) {
  SpacePolicy policy(std::nullopt);
  SpacePolicy::Observation observation{.now = kStart,
                                       .bytes_on_disk = 300 * kMiB,
                                       .bytes_in_use = 100 * kMiB,
                                       .compacted = 7,
                                       .compacting = true};
  EXPECT_FALSE(policy.evaluate(observation).reclaim);
  observation.compacting = false;
  EXPECT_TRUE(policy.evaluate(observation).reclaim);
  policy.reclaimed(7);
  EXPECT_FALSE(policy.evaluate(observation).reclaim);
  observation.compacted = 8;
  EXPECT_TRUE(policy.evaluate(observation).reclaim);
  observation.compacted = 9;
  observation.bytes_on_disk = 150 * kMiB;
  EXPECT_FALSE(policy.evaluate(observation).reclaim);
}

TEST(SpacePolicy, FindsNothingToReclaimBeforeTheFirstCompactionAndAfterEachRewrite) {
  SpacePolicy policy(std::nullopt);
  EXPECT_FALSE(policy.reclaimable(-1));
  EXPECT_TRUE(policy.reclaimable(5));
  policy.reclaimed(5);
  EXPECT_FALSE(policy.reclaimable(5));
  EXPECT_TRUE(policy.reclaimable(6));
}

TEST(SpacePolicy, ReclaimsAgainSomeTimeAfterAFailure) {
  SpacePolicy policy(std::nullopt);
  SpacePolicy::Observation observation{.now = kStart, .bytes_on_disk = 300 * kMiB, .compacted = 7};
  policy.reclaim_failed(kStart);
  EXPECT_FALSE(policy.evaluate(observation).reclaim);
  observation.now += std::chrono::minutes(1);
  EXPECT_TRUE(policy.evaluate(observation).reclaim);
}

TEST(SpacePolicy, TriesAgainAndAgainToRemoveReplacedTablesUnlessLevelDbIsBusy) {
  SpacePolicy policy(std::nullopt);
  auto now = kStart;
  const auto removes = [&](int seconds_later, std::uint64_t unused_bytes) {
    now += std::chrono::seconds(seconds_later);
    return policy.evaluate({.now = now, .unused_bytes = unused_bytes}).remove_replaced;
  };
  EXPECT_FALSE(removes(0, 0));
  EXPECT_FALSE(removes(10, 0));
  EXPECT_FALSE(removes(10, 1));
  EXPECT_FALSE(removes(10, 2));
  EXPECT_TRUE(removes(10, 2));
  EXPECT_FALSE(removes(1, 2));
  EXPECT_TRUE(removes(10, 2));
}

TEST(SpacePolicy, ReclaimsSmallerAmountsNearTheQuota) {
  SpacePolicy policy(10 * kMiB);
  EXPECT_TRUE(
      policy.evaluate({.now = kStart, .bytes_on_disk = 10 * kMiB, .bytes_in_use = 2 * kMiB, .compacted = 7})
          .reclaim);
}

}  // namespace
}  // namespace kv
