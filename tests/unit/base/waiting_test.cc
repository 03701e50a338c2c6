#include "libraft/base/waiting.h"

#include <gtest/gtest.h>

#include <memory>
#include <thread>

namespace raft {
namespace {

using std::chrono::steady_clock;
using std::chrono::system_clock;

TEST(Waiting, ADeadlineThatNeverComesFitsTheSystemClock) {
  const auto now = steady_clock::now();
  EXPECT_EQ(waitable(now), now);
  const auto left = waitable(steady_clock::time_point::max()) - now;
  EXPECT_GT(left, std::chrono::years(50));
  EXPECT_LT(left, system_clock::time_point::max() - system_clock::now());
}

TEST(Waiting, ALatchCanBeDestroyedAsSoonAsItIsOpen) {
  for (int round = 0; round < 100; ++round) {
    auto latch = std::make_unique<Latch>(2);
    int first = 0;
    int second = 0;
    const auto finish = [target = latch.get()](int* done) {
      *done = 1;
      target->count_down();
    };
    const std::jthread one(finish, &first);
    const std::jthread other(finish, &second);
    latch->wait();
    latch.reset();
    EXPECT_EQ(first + second, 2);
  }
}

}  // namespace
}  // namespace raft
