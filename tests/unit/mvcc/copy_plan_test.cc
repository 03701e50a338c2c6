// Which generations are copied.
#include "libkv/mvcc/storage/copy_plan.h"

#include <gtest/gtest.h>

#include <vector>

namespace kv {
namespace {

std::optional<CopyPlan> usual_plan(const std::vector<GenerationSize>& sizes) {
  return plan_copy(sizes, 1.0 / 3, 160);
}

TEST(CopyPlan, CopiesNothingWhileLessThanAThirdIsDead) {
  EXPECT_EQ(usual_plan({}), std::nullopt);
  EXPECT_EQ(usual_plan({{100, 80}, {100, 19}, {100, 0}}), std::nullopt);
  EXPECT_EQ(usual_plan({{100, 80}, {100, 21}, {100, 0}}), (CopyPlan{0, 1}));
}

TEST(CopyPlan, RemovesDeadGenerationsAtOnceAndCopiesNoNeighbourForThem) {
  EXPECT_EQ(usual_plan({{1000, 0}, {10, 10}, {10, 10}, {100, 99}}), (CopyPlan{1, 3}));
}

TEST(CopyPlan, IncludesNeighboursThatAreSmallOrNearlyAsDeadAsFarAsTheyFit) {
  EXPECT_EQ(usual_plan({{100, 10}, {5, 0}, {100, 70}, {100, 60}, {100, 40}}), (CopyPlan{1, 4}));
  EXPECT_EQ(usual_plan(std::vector<GenerationSize>(5, {100, 50})), (CopyPlan{0, 3}));
  EXPECT_EQ(usual_plan({{1000, 500}, {5, 0}}), (CopyPlan{0, 1}));
}

TEST(CopyPlan, MergesSmallNeighbours) {
  EXPECT_EQ(usual_plan({{5, 0}, {100, 0}, {5, 0}}), std::nullopt);
  EXPECT_EQ(usual_plan({{5, 0}, {100, 0}, {5, 0}, {5, 0}, {5, 0}, {100, 0}}), (CopyPlan{2, 5}));
}

TEST(CopyPlan, CanLeaveNoDeadByte) {
  EXPECT_EQ(plan_copy(std::vector<GenerationSize>{{1ULL << 40U, 0}, {100, 1}}, 0, 160), (CopyPlan{1, 2}));
}

}  // namespace
}  // namespace kv
