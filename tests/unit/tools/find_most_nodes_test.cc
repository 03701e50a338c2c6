// The search of `kvctl bench kubernetes --find-max`.
#include <gtest/gtest.h>

#include <cstdint>
#include <memory>

#include "tools/kvctl/bench/bench_kubernetes.h"

namespace tools::kvctl {
namespace {

/// A cluster that serves up to `most` nodes, except in its trial number `disturbed`, counted from 1.
ControlPlaneTrial cluster_for(std::uint64_t most, int disturbed = 0) {
  return [=, trials = 0](std::uint64_t nodes) mutable -> Outcome<std::unique_ptr<ControlPlaneResult>> {
    if (++trials > 50) return refuse(kExitNo, "the search does not end");
    auto result = std::make_unique<ControlPlaneResult>();
    result->nodes = nodes;
    result->calls.front().failures = nodes > most || trials == disturbed ? 1 : 0;
    return result;
  };
}

TEST(FindMostNodes, IsAtMostFivePercentBelowTheMaximumDespiteOneDisturbedTrial) {
  for (const std::uint64_t most : {1U, 2U, 10U, 19U, 1000U, 64'000U}) {
    for (int disturbed = 0; disturbed <= 20; ++disturbed) {
      const auto found = find_most_nodes(1, cluster_for(most, disturbed));
      ASSERT_TRUE(found) << most;
      EXPECT_TRUE((*found)->is_served_well());
      EXPECT_LE((*found)->nodes, most);
      EXPECT_GE((*found)->nodes, most - most / 20);
    }
  }
}

TEST(FindMostNodes, ReturnsTheFirstResultIfThatIsNotServedWell) {
  const auto found = find_most_nodes(1000, cluster_for(999));
  ASSERT_TRUE(found);
  EXPECT_EQ((*found)->nodes, 1000U);
  EXPECT_FALSE((*found)->is_served_well());
}

}  // namespace
}  // namespace tools::kvctl
