#include "libraft/replica/inbox.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <functional>
#include <future>
#include <thread>
#include <vector>

namespace raft {
namespace {

using std::chrono::nanoseconds;

/// Records how long the inbox waits, and does some work meanwhile.
class RecordingWaiter final : public Waiter {
 public:
  void wait(nanoseconds limit) override {
    limits.push_back(limit);
    if (work) work();
  }
  void wake() override { ++wakeups; }

  std::vector<nanoseconds> limits;
  std::function<void()> work;
  int wakeups = 0;
};

class InboxTest : public ::testing::Test {
 protected:
  RecordingWaiter waiter_;
  Inbox inbox_{10, waiter_};
  ReplicaInput input_;
};

TEST_F(InboxTest, WakesTheConsumerOnceForAllInput) {
  EXPECT_TRUE(inbox_.read(1));
  EXPECT_TRUE(inbox_.read(2));
  EXPECT_EQ(waiter_.wakeups, 1);
  EXPECT_TRUE(inbox_.take(input_, std::chrono::seconds(9)));
  EXPECT_EQ(input_.read_tickets.size(), 2U);
  EXPECT_TRUE(inbox_.read(3));
  EXPECT_EQ(waiter_.wakeups, 2);
}

TEST_F(InboxTest, TakesTheFirstBatchOfMessagesEvenIfItExceedsTheLimit) {
  inbox_.receive(NodeId(2), std::vector<Message>(11));
  inbox_.receive(NodeId(3), std::vector<Message>(1));
  EXPECT_TRUE(inbox_.take(input_, std::chrono::seconds(9)));
  ASSERT_EQ(input_.messages.size(), 1U);
  EXPECT_EQ(input_.messages.front().first, NodeId(2));
}

TEST_F(InboxTest, LetsTheWaiterDoItsIoEvenIfThereIsAlwaysInput) {
  for (int turn = 0; turn < 3; ++turn) {
    EXPECT_TRUE(inbox_.read(1));
    EXPECT_TRUE(inbox_.take(input_, std::chrono::seconds(9)));
  }
  EXPECT_EQ(waiter_.limits, std::vector(3, nanoseconds(0)));
}

TEST_F(InboxTest, DoesIoOnceIfTheLimitHasPassedAlready) {
  EXPECT_TRUE(inbox_.take(input_, nanoseconds(-5)));
  EXPECT_EQ(waiter_.limits, std::vector(1, nanoseconds(0)));
}

TEST_F(InboxTest, ReturnsMessagesThatArriveWhileItWaits) {
  int turns = 0;
  waiter_.work = [&] {
    if (++turns == 3) inbox_.receive(NodeId(2), std::vector<Message>(1));
  };
  EXPECT_TRUE(inbox_.take(input_, std::chrono::hours(1)));
  EXPECT_EQ(turns, 3);
  ASSERT_EQ(input_.messages.size(), 1U);
  EXPECT_EQ(input_.messages.front().first, NodeId(2));
}

/// Sleeps until it is woken, or until the limit of the wait or its alarm.
class AlarmWaiter final : public Waiter {
 public:
  using Clock = std::chrono::steady_clock;

  void wait(nanoseconds limit) override {
    ++waits;
    const auto end = Clock::now() + limit;
    while (!is_woken_.exchange(false) && Clock::now() < std::min(end, alarm.load()))
      std::this_thread::yield();
  }
  void wake() override {
    ++wakeups;
    is_woken_ = true;
  }
  bool wake_at(Clock::time_point when) override {
    if (has_alarm) alarm = when;
    return has_alarm;
  }

  bool has_alarm = true;
  std::atomic<Clock::time_point> alarm = Clock::time_point::max();
  std::atomic<int> waits = 0;
  std::atomic<int> wakeups = 0;

 private:
  std::atomic<bool> is_woken_ = false;
};

/// The test's thread stands in for one that waits in take().
class StandInTest : public ::testing::Test {
 protected:
  ~StandInTest() override { inbox_->close(); }

  void begin_to_wait() {
    taken_ = std::async(std::launch::async, [this] {
      ReplicaInput input;
      inbox_->take(input, std::chrono::hours(1));
      return input.read_tickets;
    });
    while (waiter_.waits == 0) std::this_thread::yield();
  }
  void read(std::uint64_t ticket) {
    const DelayedWakeups wakeups;
    EXPECT_TRUE(inbox_->read(ticket));
    DelayedWakeups::lend_thread();
  }
  nanoseconds step(const ReplicaInput& input) {
    stepped_.insert(stepped_.end(), input.read_tickets.begin(), input.read_tickets.end());
    during_step_();
    return limit_;
  }
  using Tickets = std::vector<std::uint64_t>;

  AlarmWaiter waiter_;
  bool is_allowed_ = true;
  nanoseconds limit_ = std::chrono::hours(2);
  std::function<void()> during_step_ = [] {};
  Tickets stepped_;
  const std::shared_ptr<Inbox> inbox_ =
      std::make_shared<Inbox>(10, waiter_,
                              StandIn{[this](const ReplicaInput&) { return is_allowed_; },
                                      [this](ReplicaInput& input) { return step(input); }});
  std::future<Tickets> taken_;
};

TEST_F(StandInTest, TheRaftThreadSleepsOnUntilTheNewDeadline) {
  begin_to_wait();
  read(1);
  EXPECT_GT(waiter_.alarm.load(), AlarmWaiter::Clock::now() + std::chrono::hours(1));
  limit_ = std::chrono::milliseconds(1);
  read(2);
  EXPECT_EQ(stepped_, Tickets({1, 2}));
  EXPECT_EQ(taken_.get(), Tickets());
  EXPECT_EQ(waiter_.wakeups, 0);
}

TEST_F(StandInTest, AWaiterWithoutAnAlarmIsWokenForTheNewDeadline) {
  waiter_.has_alarm = false;
  begin_to_wait();
  limit_ = std::chrono::milliseconds(1);
  read(1);
  EXPECT_EQ(stepped_, Tickets({1}));
  EXPECT_EQ(taken_.get(), Tickets());
}

TEST_F(StandInTest, InputThatIsNotAllowedGoesToTheRaftThread) {
  is_allowed_ = false;
  begin_to_wait();
  read(1);
  EXPECT_EQ(taken_.get(), Tickets({1}));
  EXPECT_EQ(stepped_, Tickets());
}

TEST_F(StandInTest, NobodyStandsInBeforeTheFirstWaitOrWhileTheRaftThreadSteps) {
  ReplicaInput input;
  for (const std::uint64_t ticket : {1, 2}) {
    read(ticket);
    EXPECT_TRUE(inbox_->take(input, std::chrono::hours(1)));
    EXPECT_EQ(input.read_tickets, Tickets({ticket}));
  }
  EXPECT_EQ(stepped_, Tickets());
}

TEST_F(StandInTest, InputThatArrivesDuringItsStepIsTakenAfterIt) {
  begin_to_wait();
  during_step_ = [this] {
    const int before = waiter_.waits;
    std::jthread([this] { read(2); }).join();
    while (waiter_.waits == before) std::this_thread::yield();
    EXPECT_EQ(taken_.wait_for(nanoseconds(0)), std::future_status::timeout);
  };
  read(1);
  EXPECT_EQ(taken_.get(), Tickets({2}));
  EXPECT_EQ(stepped_, Tickets({1}));
}

TEST_F(StandInTest, AStopWaitsForItsStepAndAllowsNoOther) {
  begin_to_wait();
  during_step_ = [this] {
    const int before = waiter_.waits;
    std::jthread([this] { inbox_->close(); }).join();
    while (waiter_.waits == before) std::this_thread::yield();
    EXPECT_EQ(taken_.wait_for(nanoseconds(0)), std::future_status::timeout);
  };
  read(1);
  taken_.wait();
  inbox_->add([](ReplicaInput& input) { input.read_tickets = {2}; });
  inbox_->stand_in();
  EXPECT_EQ(stepped_, Tickets({1}));
}

}  // namespace
}  // namespace raft
