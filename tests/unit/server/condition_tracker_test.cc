
#include <gtest/gtest.h>

#include <functional>
#include <string>
#include <vector>

#include "libkv/server/health/health_monitor.h"
#include "tests/unit/server/fake_member_context.h"

namespace kv {
namespace {

using namespace std::chrono_literals;

class Conditions : public ::testing::Test {
 protected:
  using Texts = std::vector<std::string>;

  /// Lets time pass, in which the peer sends, and calls `step` every 100 ms. Returns the changes.
  Texts pass(std::chrono::milliseconds time, const std::function<void()>& step = [] {}) {
    Texts changes;
    for (; time > 0ms; time -= 100ms) {
      seen_.now += 100ms;
      if (peer_sends_) ++*link().received;
      step();
      for (const auto& change : tracker_.update(seen_))
        changes.push_back((change.has_begun ? "" : "ended: ") + change.condition.text());
    }
    return changes;
  }
  ConditionTracker::Link& link() { return seen_.links.front(); }
  bool is_fatal() const { return std::ranges::any_of(tracker_.conditions(), &Condition::is_fatal); }

  ConditionTracker tracker_{1s, 20s};
  ConditionTracker::Observation seen_{
      .now = {}, .links = {{.peer = raft::NodeId(0xb), .connected = true, .received = 0}}};
  bool peer_sends_ = true;
};

TEST_F(Conditions, ADiskWhoseDelayVariesIsNamedOnceWithItsHighestDelay) {
  EXPECT_EQ(pass(1min), Texts{});
  seen_.log_delay = 300ms;
  EXPECT_EQ(pass(100ms), Texts{"the disk of the log is slow: a write takes 300ms"});
  EXPECT_EQ(pass(1min, [this] { seen_.log_delay = seen_.log_delay == 0ms ? 900ms : 0ms; }), Texts{});
  seen_.log_delay = 0ms;
  EXPECT_EQ(pass(4s), Texts{"ended: the disk of the log is slow: a write takes 900ms"});
  EXPECT_TRUE(tracker_.conditions().empty());
}

TEST_F(Conditions, AWriteThatHangsIsFatalUntilItEnds) {
  for (auto* delay : {&seen_.log_delay, &seen_.state_delay}) {
    pass(19s, [&] { *delay += 100ms; });
    EXPECT_FALSE(is_fatal());
    pass(2s, [&] { *delay += 100ms; });
    EXPECT_TRUE(is_fatal());
    pass(100ms);  // the delay is still that of the last write
    EXPECT_FALSE(is_fatal());
  }
}

TEST_F(Conditions, AnEntryThatTakesLongToComputeIsNotFatal) {
  pass(10min, [this] {
    seen_.state_delay += 100ms;
    seen_.state_work += 1ms;
  });
  EXPECT_FALSE(is_fatal());
}

TEST_F(Conditions, EachDirectionOfALinkIsNamedButNotAReconnect) {
  link().connected = false;
  EXPECT_EQ(pass(500ms), Texts{});
  link().connected = true;
  EXPECT_EQ(pass(100ms), Texts{});
  link().connected = false;
  EXPECT_EQ(pass(5s), Texts{"there has been no connection to member b for 1s"});
  link().connected = true;
  peer_sends_ = false;
  EXPECT_EQ(pass(5s), (Texts{"ended: there has been no connection to member b for 4.9s",
                             "nothing has arrived from member b for 3s"}));
  seen_.links.clear();
  EXPECT_EQ(pass(100ms), Texts{"ended: nothing has arrived from member b for 5s"});
}

TEST_F(Conditions, ALongRoundTripDiffersFromLowBandwidth) {
  link().entries_delay = 2s;
  EXPECT_EQ(pass(2s), Texts{"entries for member b take 2s"});
  link().delay = 600ms;
  EXPECT_EQ(pass(2s), Texts{"a round trip to member b takes 600ms"});
}

TEST_F(Conditions, AMemberThatWasSuspendedBlamesItselfAndNotItsPeers) {
  peer_sends_ = false;
  pass(100ms);
  seen_.now += 1min;
  EXPECT_EQ(pass(1500ms), (Texts{"the raft thread has not run for 1m0.1s",
                                 "ended: the raft thread has not run for 1m0.1s"}));
}

TEST_F(Conditions, AlarmsAreNamedAtOnce) {
  seen_.alarms = {{.member = raft::NodeId(0xc)}};
  EXPECT_EQ(pass(100ms), Texts{"the alarm NOSPACE is active for member c"});
  seen_.alarms.clear();
  EXPECT_EQ(pass(100ms), Texts{"ended: the alarm NOSPACE is active for member c"});
}

TEST(HealthMonitor, LogsConditionsAndNoticesThatTheRaftThreadHasStopped) {
  testing::FakeMemberContext context(raft::NodeId(1));
  HealthMonitor monitor({.election_timeout = 1s,
                         .request_timeout = 7s,
                         .disk_delays = [] { return raft::DiskDelays{.log = 0ms, .state = 900ms}; },
                         .peer_counters = nullptr},
                        context);
  const auto now = MemberComponent::Clock::now();
  monitor.on_tick(now);
  EXPECT_EQ(context.lines,
            std::vector<std::string>{"event=condition-began condition=disk-slow disk=state delay=900ms "
                                     "msg=\"the disk of the state is slow: a write takes 900ms\""});
  EXPECT_EQ(monitor.count(), 1U);
  EXPECT_FALSE(monitor.conditions(now + 20s).back().is_fatal());
  EXPECT_EQ(monitor.conditions(now + 21s).back().kind, Condition::Kind::kRaftStalled);
}

}  // namespace
}  // namespace kv
