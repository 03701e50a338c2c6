#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "libkv/member/member.h"
#include "tools/kvd/notify.h"

namespace tools::kvd {
namespace {

using std::chrono::seconds;
using Clock = ServiceNotifier::Clock;

class FakeNode final : public kv::member::Member {
 public:
  bool ready() const override { return is_ready; }
  bool lacks_leader() const override { return is_leaderless; }
  std::string status_line() const override { return line; }
  bool alive() override { return is_alive; }
  kv::KvServer& server() override { std::abort(); }
  raft::Result<void> run_until(const std::function<bool()>&) override { return {}; }
  bool must_restart() override { return false; }
  raft::Result<void> tick() override { return {}; }
  void stop(std::chrono::milliseconds) override {}

  bool is_ready = false;
  bool is_leaderless = false;
  bool is_alive = true;
  std::string line = "starting";
};

class NotifyTest : public ::testing::Test {
 protected:
  /// Calls report() once a second for `time`, and returns the messages that were sent.
  std::vector<std::string> report_for(seconds time) {
    sent_.clear();
    for (const auto end = now_ + time; now_ < end; now_ += seconds(1)) notifier_.report(node_, now_);
    return sent_;
  }
  bool was_sent(std::string_view beginning) const {
    return std::ranges::any_of(sent_, [&](const auto& message) { return message.starts_with(beginning); });
  }

  std::vector<std::string> sent_;
  ServiceNotifier notifier_{[this](const std::string& message) { sent_.push_back(message); }, seconds(30)};
  FakeNode node_;
  Clock::time_point now_ = Clock::now();
};

TEST_F(NotifyTest, AStartWithProgressGetsMoreTimeAndReportsItsStatus) {
  for (int entries = 0; entries < 100; ++entries) {
    node_.line = "applied " + std::to_string(entries);
    report_for(seconds(60));
    ASSERT_TRUE(was_sent("EXTEND_TIMEOUT_USEC=60000000")) << entries;
    ASSERT_TRUE(was_sent("STATUS=" + node_.line)) << entries;
    ASSERT_FALSE(was_sent("READY=1"));
  }
  node_.is_ready = true;
  EXPECT_EQ(report_for(seconds(1)).front(), "READY=1\nSTATUS=applied 99");
  report_for(seconds(60));
  EXPECT_FALSE(was_sent("READY=1")) << "once is enough";
  EXPECT_FALSE(was_sent("EXTEND_TIMEOUT_USEC")) << "a running service has no timeout";
}

TEST_F(NotifyTest, AStartWithALeaderButWithoutProgressGetsNoMoreTime) {
  report_for(ServiceNotifier::kStalledMax + seconds(10));
  EXPECT_TRUE(was_sent("EXTEND_TIMEOUT_USEC"));
  report_for(seconds(600));
  EXPECT_FALSE(was_sent("EXTEND_TIMEOUT_USEC"));
  EXPECT_FALSE(was_sent("READY=1"));
}

TEST_F(NotifyTest, AMemberThatWaitsForAMajorityCountsAsStartedAfterAWhile) {
  node_.is_leaderless = true;
  node_.line = "waiting for a majority";
  report_for(ServiceNotifier::kWaitMax);
  EXPECT_FALSE(was_sent("READY=1"));
  EXPECT_TRUE(was_sent("EXTEND_TIMEOUT_USEC"));
  EXPECT_EQ(report_for(seconds(1)).front(), "READY=1\nSTATUS=waiting for a majority");
}

TEST_F(NotifyTest, TheWaitForALeaderBeginsAgainAfterOneWasFound) {
  node_.is_leaderless = true;
  report_for(ServiceNotifier::kWaitMax);
  node_.is_leaderless = false;
  report_for(seconds(1));
  node_.is_leaderless = true;
  report_for(ServiceNotifier::kWaitMax);
  EXPECT_FALSE(was_sent("READY=1"));
}

TEST_F(NotifyTest, AFirstStartThatWaitsForOtherMembersCountsAsStartedAfterAWhile) {
  notifier_.start_waits("waiting for b");
  notifier_.start_waits("waiting for b");
  EXPECT_EQ(std::ranges::count(sent_, "STATUS=waiting for b"), 1);
  notifier_.still_starting(now_);
  notifier_.still_starting(now_ + ServiceNotifier::kWaitMax - seconds(1));
  EXPECT_FALSE(was_sent("READY=1"));
  notifier_.still_starting(now_ + ServiceNotifier::kWaitMax);
  EXPECT_TRUE(was_sent("READY=1\nSTATUS=waiting for b"));
}

TEST_F(NotifyTest, AFirstStartThatNoLongerWaitsGoesOnStarting) {
  notifier_.start_waits("waiting for b");
  notifier_.still_starting(now_);
  notifier_.start_step("opening the log");
  notifier_.still_starting(now_ + ServiceNotifier::kWaitMax);
  EXPECT_FALSE(was_sent("READY=1"));
}

TEST_F(NotifyTest, TheWatchdogIsNotifiedOnlyWhileTheNodeIsAlive) {
  node_.is_ready = true;
  report_for(seconds(10));
  EXPECT_TRUE(was_sent("WATCHDOG=1"));
  node_.is_alive = false;
  report_for(seconds(30));
  EXPECT_FALSE(was_sent("WATCHDOG=1"));
}

TEST_F(NotifyTest, TheWatchdogIsNotifiedWhileANodeStarts) {
  notifier_.still_starting(now_);
  EXPECT_TRUE(was_sent("EXTEND_TIMEOUT_USEC"));
  node_.is_ready = true;
  report_for(seconds(10));
  sent_.clear();
  notifier_.still_starting(now_ + seconds(30));  // a second start in the same process
  EXPECT_EQ(sent_, std::vector<std::string>{"WATCHDOG=1"});
}

}  // namespace
}  // namespace tools::kvd
