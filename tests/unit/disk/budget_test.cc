// The decisions of the disk budget agree with each other.
#include "libraft/disk/budget.h"

#include <gtest/gtest.h>

namespace raft::budget {
namespace {

constexpr std::uint64_t kMiB = 1U << 20U;

TEST(Budget, TheReserveFollowsTheDataUpToALimit) {
  EXPECT_EQ(reserve({}), 24 * kMiB);
  EXPECT_EQ(reserve({.largest_part = 30 * kMiB, .root_tables = kMiB}), 55 * kMiB);
  EXPECT_EQ(reserve({.largest_part = 900 * kMiB}), 88 * kMiB);
  EXPECT_EQ(reserve({.root_tables = 900 * kMiB}), 408 * kMiB);
}

TEST(Budget, WhenWritesAreRefusedAnyGenerationCanStillBeCopiedAndTheLogCompacted) {
  for (std::uint64_t generation = 0; generation <= kCopyBytesMax; generation += kMiB) {
    const std::uint64_t free = reserve({.largest_part = generation}) - kMarginBytes;
    EXPECT_LE(needed_for_work(generation), free);
    EXPECT_EQ(log_bytes_max(0, free >= kBaseBytes), 4 * kMiB);
  }
}

TEST(Budget, ACopyTakesNoHeadroomUnlessItExceedsItsPartOfTheReserve) {
  const std::uint64_t reserved = reserve({.largest_part = 30 * kMiB});
  EXPECT_EQ(headroom(reserved + 5, reserved), 5U);
  EXPECT_EQ(headroom(reserved + 5 - 30 * kMiB, reserved), 0U);
  EXPECT_EQ(headroom(reserved + 5 - 30 * kMiB, reserved, 30 * kMiB), 5U);
  EXPECT_EQ(headroom(reserved + 5 - 31 * kMiB, reserved, 31 * kMiB), 0U);
}

TEST(Budget, TheLastSpaceIsLeftToCommittedWork) {
  EXPECT_GT(needed_for_work(0), 0U);
  EXPECT_EQ(log_bytes_max(0, false), UINT64_MAX);
  EXPECT_EQ(slack(0), 0U);
}

}  // namespace
}  // namespace raft::budget
