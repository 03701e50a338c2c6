#include "libraft/replica/proposal_queue.h"

#include <gtest/gtest.h>

#include <deque>
#include <map>

namespace raft::proposal_queue_test {
namespace {

using namespace std::chrono_literals;
using enum ProposalLane;
using Queue = ProposalQueue<std::uint64_t>;
using Numbers = std::vector<std::uint64_t>;
using Duration = Queue::Time::duration;

constexpr Duration kTimeout = 7s;
constexpr std::size_t kMegabyte = 1'000'000;

/// A member whose writes pass one after the other through a link, and then wait for a fixed delay.
class Member {
 public:
  Member(double bytes_per_second, Duration delay) : bytes_per_second_(bytes_per_second), delay_(delay) {}

  void write(std::size_t bytes, bool is_upkeep = false) {
    const std::uint64_t number = ++last_;
    const ProposalLane by_size = bytes > 10'000 ? kLarge : kSmall;
    if (queue.add(number, number, bytes, is_upkeep ? kUpkeep : by_size, now)) {
      open[number] = {bytes, now};
    } else {
      ++refused;
    }
    release();
  }
  /// Later writes pass the link only after this time.
  void stall(Duration time) { free_at_ = now + time; }
  /// Advances by a millisecond.
  void step() {
    now += 1ms;
    for (; !under_way_.empty() && under_way_.front().second <= now; under_way_.pop_front()) {
      const auto done = open.extract(under_way_.front().first);
      queue.applied(done.key(), now);
      bytes_under_way_ -= done.mapped().first;
      applied_bytes += done.mapped().first;
      longest[done.mapped().first] = std::max(longest[done.mapped().first], now - done.mapped().second);
    }
    for (const std::uint64_t number : queue.expire(now)) refused_late += open.erase(number);
    release();
  }

  Queue queue{kTimeout};
  Queue::Time now{1h};
  std::map<std::uint64_t, std::pair<std::size_t, Queue::Time>> open;
  std::map<std::size_t, Duration> longest;  // latency, by size
  std::size_t applied_bytes = 0;
  std::size_t most_bytes_under_way = 0;
  std::size_t refused = 0;
  std::size_t refused_late = 0;

 private:
  void release() {
    queue.release(now, [this](std::uint64_t number, bool) {
      const std::size_t bytes = open.at(number).first;
      const std::chrono::duration<double> takes(static_cast<double>(bytes) / bytes_per_second_);
      free_at_ = std::max(free_at_, now) + std::chrono::duration_cast<Duration>(takes);
      under_way_.emplace_back(number, free_at_ + delay_);
      most_bytes_under_way = std::max(most_bytes_under_way, bytes_under_way_ += bytes);
      return true;
    });
  }

  double bytes_per_second_;
  Duration delay_;
  std::uint64_t last_ = 0;
  Queue::Time free_at_;
  std::deque<std::pair<std::uint64_t, Queue::Time>> under_way_;
  std::size_t bytes_under_way_ = 0;
};

Numbers release(Queue& queue, Queue::Time now) {
  Numbers released;
  queue.release(now, [&](std::uint64_t number, bool) {
    released.push_back(number);
    return true;
  });
  return released;
}

TEST(ProposalQueue, ABurstIsAppliedWholeAndNeverExceedsTheBound) {
  for (const Duration delay : {1ms, 30ms, 200ms}) {
    Member member(100e6, delay);
    member.write(100);
    while (!member.open.empty()) member.step();
    for (int i = 0; i < 128; ++i) member.write(kMegabyte);
    while (!member.open.empty()) member.step();
    EXPECT_EQ(member.applied_bytes, (128 * kMegabyte) + 100) << delay;
    EXPECT_LE(member.most_bytes_under_way, ProposalWindow::kBytesMax + kMegabyte);
  }
}

TEST(ProposalQueue, ABurstIsNotRefusedBecauseItsFirstWritesAreSlow) {
  Queue queue(kTimeout);
  for (std::uint64_t number = 0; number < 300; ++number) {
    const Queue::Time now = Queue::Time{1h} + (10ms * static_cast<int>(number));
    EXPECT_TRUE(queue.add(number, number, kMegabyte, kLarge, now));
    EXPECT_EQ(release(queue, now).size(), number < 2 ? 1U : 0U);
  }
}

TEST(ProposalQueue, VeryLargeWritesOverlap) {
  Queue queue(kTimeout);
  for (const std::uint64_t number : {1U, 2U, 3U})
    ASSERT_TRUE(queue.add(number, number, 10 * kMegabyte, kLarge, {}));
  EXPECT_EQ(release(queue, {}), (Numbers{1, 2}));
}

TEST(ProposalQueue, ItKeepsALinkBusyAndSmallWritesFastWhateverItsDelay) {
  for (const Duration delay : {1ms, 10ms, 50ms, 100ms}) {
    Member member(50e6, delay);
    for (int millisecond = 0; millisecond < 20'000; ++millisecond) {
      if (millisecond % 50 == 0) member.write(100);
      while (member.open.size() < 64) member.write(kMegabyte / 4);
      member.step();
    }
    EXPECT_GT(member.applied_bytes, 20 * 50e6 * 0.75) << delay;
    EXPECT_LT(member.longest[100], (3 * delay) + 50ms) << delay;
    EXPECT_EQ(member.refused + member.refused_late, 0U);
  }
}

TEST(ProposalQueue, AtTwiceItsRateItServesThatRateAndRefusesTheRestAtOnce) {
  Member member(10e6, 5ms);
  for (int millisecond = 0; millisecond < 30'000; ++millisecond) {
    for (int i = 0; i < 10; ++i) member.write(2000);
    if (millisecond % 100 == 0) member.write(50, true);
    member.step();
  }
  EXPECT_GT(member.applied_bytes, 30 * 10e6 * 0.95);
  EXPECT_GT(member.refused, 100'000U);
  EXPECT_EQ(member.refused_late, 0U);
  EXPECT_LT(member.longest[2000], kTimeout * 2 / 3);
  EXPECT_LT(member.longest[50], 250ms) << "a compaction waits for no client";
}

TEST(ProposalQueue, WhatFindsNoRoomInTimeIsRefusedBeforeItWouldTimeOut) {
  Queue queue(kTimeout);
  const Queue::Time start{1h};
  for (const std::uint64_t number : {1U, 2U, 3U})
    ASSERT_TRUE(queue.add(number, number, kMegabyte, kLarge, start));
  EXPECT_EQ(release(queue, start), (Numbers{1, 2}));
  EXPECT_EQ(queue.expire(start + 5s), Numbers());
  EXPECT_EQ(queue.expire(start + 6s), Numbers{3});
}

TEST(ProposalQueue, ALostWriteGivesUpItsRoomWhenItTimesOut) {
  Queue queue(kTimeout);
  const Queue::Time start{1h};
  ASSERT_TRUE(queue.add(1, 1, 20 * kMegabyte, kLarge, start));
  EXPECT_EQ(release(queue, start), Numbers{1});
  ASSERT_TRUE(queue.add(2, 2, kMegabyte, kLarge, start + 6s));
  EXPECT_EQ(release(queue, start + 6s), Numbers());
  EXPECT_EQ(queue.expire(start + kTimeout), Numbers());
  EXPECT_EQ(release(queue, start + kTimeout), Numbers{2});
}

TEST(ProposalQueue, WhatMayHaveBeenLostWithAConnectionTakesNoRoom) {
  Queue queue(kTimeout);
  const Queue::Time start{1h};
  ASSERT_TRUE(queue.add(1, 1, 20 * kMegabyte, kLarge, start));
  ASSERT_TRUE(queue.add(2, 2, kMegabyte, kLarge, start));
  EXPECT_EQ(release(queue, start), Numbers{1});
  for (const bool is_paused : {true, false}) queue.set_paused(is_paused, start);
  EXPECT_EQ(release(queue, start), Numbers{2});
}

TEST(ProposalQueue, AnElectionIsNoOverload) {
  Queue queue(kTimeout);
  const Queue::Time start{1h};
  queue.set_paused(true, start);
  for (std::uint64_t number = 1; number <= 6; ++number)
    ASSERT_TRUE(queue.add(number, number, kMegabyte, kLarge, start + std::chrono::seconds(number)));
  EXPECT_EQ(release(queue, start + 7s), Numbers());
  EXPECT_EQ(queue.expire(start + 7s), Numbers());
  queue.set_paused(false, start + 7s);
  EXPECT_EQ(release(queue, start + 7s), (Numbers{1, 2}));
  EXPECT_TRUE(queue.add(7, 7, kMegabyte, kLarge, start + 7s));
}

TEST(ProposalQueue, AStallIsNoOverloadNeitherWhileItLastsNorAfterwards) {
  for (const int backlog : {0, 100}) {
    Member member(50e6, 1ms);
    for (int i = 0; i < backlog; ++i) member.write(100'000);
    for (int millisecond = 0; millisecond < 7000; ++millisecond) {
      if (millisecond == 20) member.stall(5s);
      if (millisecond % 10 == 0) member.write(100'000);
      member.step();
    }
    EXPECT_EQ(member.refused + member.refused_late, 0U) << backlog;
  }
}

TEST(ProposalQueue, TheWaitingBytesAreLimited) {
  Queue queue(kTimeout);
  EXPECT_TRUE(queue.add(1, 1, Queue::kWaitingBytesMax, kLarge, {}));
  EXPECT_FALSE(queue.add(2, 2, kMegabyte, kLarge, {}));
  EXPECT_TRUE(queue.add(3, 3, 100, kSmall, {}));
}

}  // namespace
}  // namespace raft::proposal_queue_test
