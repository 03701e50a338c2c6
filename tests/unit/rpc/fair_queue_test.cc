#include "libkv/rpc/server/fair_queue.h"

#include <gtest/gtest.h>

#include <array>
#include <deque>

namespace kv::rpc::fair_queue_test {
namespace {

/// An item is the number of its flow.
class FairQueueTest : public ::testing::Test {
 protected:
  std::size_t add_flow(int items) {
    flows_.emplace_back();
    for (int i = 0; i < items; ++i) queue_.push(flows_.back(), flows_.size() - 1);
    return flows_.size() - 1;
  }
  /// The item goes on afterwards.
  std::size_t turn() {
    const std::size_t flow = queue_.pop();
    queue_.charge(flows_[flow], 10);
    queue_.push(flows_[flow], flow);
    return flow;
  }

  FairQueue<std::size_t> queue_{2};
  std::deque<FairQueue<std::size_t>::Flow> flows_;
};

TEST_F(FairQueueTest, AFlowWithManyItemsGetsNoMoreTime) {
  add_flow(50);
  add_flow(1);
  std::array<int, 2> turns{};
  for (int i = 0; i < 1000; ++i) ++turns.at(turn());
  EXPECT_NEAR(turns[0], turns[1], 2);
}

TEST_F(FairQueueTest, ANewFlowGetsItsShareAndNoMore) {
  for (int i = 0; i < 9; ++i) add_flow(1);
  for (int i = 0; i < 1000; ++i) turn();
  const std::size_t late = add_flow(1);
  int turns = 0;
  for (int i = 0; i < 100; ++i) turns += turn() == late ? 1 : 0;
  EXPECT_NEAR(turns, 10, 1);
}

TEST_F(FairQueueTest, EverNewFlowsDoNotStarveAnOldOne) {
  add_flow(1);
  for (int i = 0; i < 100; ++i) turn();
  add_flow(1);
  int turns = 0;
  for (int i = 0; i < 1000; ++i) {
    const std::size_t flow = queue_.pop();
    queue_.charge(flows_[flow], 10);
    turns += flow == 0 ? 1 : 0;
    flow == 0 ? queue_.push(flows_[0], 0) : static_cast<void>(add_flow(1));
  }
  EXPECT_GT(turns, 150);
}

}  // namespace
}  // namespace kv::rpc::fair_queue_test
