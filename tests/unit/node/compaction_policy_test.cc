#include "libraft/replica/compaction_policy.h"

#include <gtest/gtest.h>

namespace raft {
namespace {

constexpr CompactionOptions kOptions{
    .entries = 100, .bytes = 10000, .keep_entries = 10, .keep_bytes = 1000000};

CompactionPolicy policy_for(std::uint64_t entries, std::size_t bytes_each) {
  CompactionPolicy policy(kOptions, Index(0), Index(0), 0);
  for (std::uint64_t i = 1; i <= entries; ++i) policy.add_entries(Index(i), bytes_each);
  return policy;
}

TEST(CompactionPolicy, IsDueOnlyOnceUntilTheLogIsCompacted) {
  CompactionPolicy policy = policy_for(100, 1);
  EXPECT_FALSE(policy.is_due(Index(99)));
  EXPECT_TRUE(policy.is_due(Index(100)));
  EXPECT_FALSE(policy.is_due(Index(100)));
  ASSERT_TRUE(policy.compact(Index(100), std::nullopt));
  EXPECT_FALSE(policy.is_due(Index(100))) << "the log is short again";
}

TEST(CompactionPolicy, IsDueWhenTheLimitOfBytesIsReached) {
  EXPECT_FALSE(policy_for(50, 199).is_due(Index(50)));
  EXPECT_TRUE(policy_for(50, 200).is_due(Index(50)));
}

TEST(CompactionPolicy, KeepsTheNewestEntriesAndAllThatAreNotSynced) {
  const auto base = policy_for(100, 1).compact(Index(100), std::nullopt);
  ASSERT_TRUE(base);
  EXPECT_GE(*base, Index(90));
  EXPECT_LT(*base, Index(100));
  EXPECT_EQ(policy_for(100, 1).compact(Index(60), std::nullopt), Index(60));
}

TEST(CompactionPolicy, KeepsNeededEntriesUpToALimit) {
  const NeededEntries needed{.after = Index(40), .snapshot_bytes = 50000};
  EXPECT_EQ(policy_for(1000, 39).compact(Index(1000), needed), Index(40));
  EXPECT_EQ(policy_for(1000, 49).compact(Index(1000), needed), Index(40)) << "less than the snapshot";
  EXPECT_GT(*policy_for(1000, 51).compact(Index(1000), needed), Index(40));
}

TEST(CompactionPolicy, KeepsRetainedEntriesUpToTheirLimit) {
  const RetainedEntries retained{.after = Index(40), .bytes_max = 50000};
  EXPECT_EQ(policy_for(1000, 49).compact(Index(1000), std::nullopt, retained), Index(40));
  EXPECT_GT(policy_for(1000, 50).compact(Index(1000), std::nullopt, retained), Index(900));
  CompactionPolicy policy = policy_for(100, 1);
  policy.reset(Index(50));
  EXPECT_GT(policy.compact(Index(100), std::nullopt, retained), Index(50)) << "they are already gone";
}

TEST(CompactionPolicy, EntriesThatWereRemovedAreNotNeededAnyMore) {
  CompactionPolicy policy = policy_for(100, 1);
  policy.reset(Index(50));
  EXPECT_GT(policy.compact(Index(100), NeededEntries{.after = Index(40)}), Index(50));
}

TEST(CompactionPolicy, WhileEntriesAreNeededItIsDueOnlyWhenTheLogHasGrown) {
  CompactionPolicy policy = policy_for(100, 1);
  ASSERT_TRUE(policy.is_due(Index(100)));
  EXPECT_FALSE(policy.compact(Index(100), NeededEntries{.after = Index(0)}));
  EXPECT_FALSE(policy.is_due(Index(100))) << "the state would be synced again and again";
  EXPECT_FALSE(policy.is_due(Index(111)));
  EXPECT_TRUE(policy.is_due(Index(112)));
}

CompactionPolicy log_of_megabytes(std::uint64_t count) {
  CompactionPolicy policy({}, Index(0), Index(0), 0);
  for (std::uint64_t i = 1; i <= count; ++i) policy.add_entries(Index(i), 1U << 20U);
  policy.set_room(8U << 20U, 1);
  return policy;
}

TEST(CompactionPolicy, ALogWithoutRoomIsDueWhenItGrowsOrTheShortageLasts) {
  CompactionPolicy growing = log_of_megabytes(50);
  EXPECT_FALSE(growing.is_due(Index(50)));
  growing.add_entries(Index(51), 1);
  EXPECT_TRUE(growing.is_due(Index(51)));

  CompactionPolicy idle = log_of_megabytes(50);
  idle.set_room(8U << 20U, 1000);
  EXPECT_TRUE(idle.is_due(Index(50)));
  EXPECT_EQ(idle.compact(Index(50), std::nullopt), Index(48));
  idle.set_room(8U << 20U, 1000);
  EXPECT_FALSE(idle.is_due(Index(50)));
}

TEST(CompactionPolicy, ALogWithoutRoomKeepsForItsReadersWhatItUsuallyKeeps) {
  EXPECT_EQ(log_of_megabytes(50).compact(Index(50), {}, {}, {Index(5), Index(30), Index(50)}), Index(30));
  EXPECT_EQ(log_of_megabytes(50).compact(Index(50), {}, RetainedEntries{.after = Index(20)}), Index(20));
}

TEST(CompactionPolicy, ALastingShortageKeepsEntriesOnlyForReadersThatAdvance) {
  CompactionPolicy policy = log_of_megabytes(50);
  const auto compact_after = [&policy](std::uint32_t ticks, Index follower) {
    policy.set_room(8U << 20U, ticks);
    return policy.compact(Index(50), {}, RetainedEntries{.after = Index(20)}, {follower});
  };
  EXPECT_EQ(compact_after(1000, Index(30)), Index(20));
  EXPECT_FALSE(compact_after(1, Index(30)));
  EXPECT_EQ(compact_after(1000, Index(31)), Index(31));
  EXPECT_EQ(compact_after(1000, Index(31)), Index(48));
}

TEST(CompactionPolicy, WithTheSmallestLimitsAnIdleMemberSyncsOnlyOnce) {
  CompactionPolicy policy({.entries = 0, .bytes = 0}, Index(1), Index(5), 40);
  ASSERT_TRUE(policy.is_due(Index(5)));
  EXPECT_FALSE(policy.compact(Index(5), std::nullopt));
  EXPECT_FALSE(policy.is_due(Index(5)));
  policy.add_entries(Index(6), 10);
  EXPECT_TRUE(policy.is_due(Index(6)));
}

TEST(CompactionPolicy, ASnapshotThatReplacesTheLogResetsIt) {
  CompactionPolicy policy = policy_for(100, 1);
  policy.reset(Index(500));
  EXPECT_FALSE(policy.is_due(Index(500)));
  EXPECT_FALSE(policy.compact(Index(500), std::nullopt));
}

}  // namespace
}  // namespace raft
