// When a member says that it cannot serve, and what happens to its calls then.
#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <vector>

#include "libkv/server/serving/gate.h"

namespace kv::serving_test {
namespace {

using namespace std::chrono_literals;
using raft::Index;
using std::chrono::milliseconds;
using Seen = ServingJudge::Observation;

constexpr milliseconds kStep{10};

class Judge : public ::testing::Test {
 protected:
  Judge() { EXPECT_TRUE(run(kStep).serves()); }

  /// Calls `change` with the time since the beginning before each step. Returns the last verdict.
  ServingVerdict run(milliseconds time, const std::function<void(milliseconds)>& change = nullptr) {
    ServingVerdict verdict;
    for (milliseconds passed = kStep; passed <= time; passed += kStep) {
      seen_.now += kStep;
      if (change) change(passed);
      verdict = judge_.update(seen_);
      has_doubted_ = has_doubted_ || !verdict.serves();
    }
    return verdict;
  }
  void apply_up_to(std::uint64_t index) { seen_.last = seen_.durable = seen_.applied = Index(index); }
  static ServingVerdict cannot_serve(Obstacle obstacle) { return {.obstacle = obstacle, .is_final = true}; }

  ServingJudge judge_{1s, 7s};
  Seen seen_{.now = {}, .has_leader = true};
  bool has_doubted_ = false;
};

TEST_F(Judge, AnOrdinaryElectionIsOnlyADoubt) {
  seen_.has_leader = false;
  EXPECT_EQ(run(240ms), ServingVerdict{.obstacle = Obstacle::kNoLeader});
  seen_.has_leader = true;
  EXPECT_TRUE(run(kStep).serves());
}

TEST_F(Judge, ALostLeaderIsTheVerdictAfterAQuarterOfTheElectionTimeoutAndThreeRoundTrips) {
  seen_.round_trip = 100ms;
  run(2s);
  seen_.has_leader = false;
  seen_.round_trip = 1s;
  EXPECT_FALSE(run(540ms).cannot_serve());
  EXPECT_EQ(run(kStep), cannot_serve(Obstacle::kNoLeader));
  seen_.has_leader = true;
  seen_.commit = Index(1);
  EXPECT_EQ(run(kStep), cannot_serve(Obstacle::kBehind)) << "the verdict ends only when the member serves";
}

TEST_F(Judge, ASilentQuorumIsTheVerdictAfterHalfAnElectionTimeout) {
  seen_.is_quorum_silent = true;
  EXPECT_EQ(run(490ms), ServingVerdict{.obstacle = Obstacle::kNoQuorum});
  EXPECT_EQ(run(kStep), cannot_serve(Obstacle::kNoQuorum));
}

TEST_F(Judge, AMemberThatStartsHasAWholeElectionTimeout) {
  ServingJudge starting(1s, 7s);
  for (milliseconds passed{}; passed <= 1s; passed += kStep)
    EXPECT_EQ(starting.update({.now = seen_.now + passed}).cannot_serve(), passed == 1s);
}

TEST_F(Judge, AnObstacleBecomesTheVerdictAfterAnElectionTimeout) {
  const Seen healthy = seen_;
  const auto expect = [&](Obstacle obstacle, const std::function<void()>& impair) {
    impair();
    EXPECT_EQ(run(1s), cannot_serve(obstacle));
    const auto now = seen_.now;
    (seen_ = healthy).now = now;
    EXPECT_TRUE(run(kStep).serves());
  };
  expect(Obstacle::kNoLeader, [&] { seen_.has_leader = false; });
  expect(Obstacle::kLeaderUnreachable, [&] { seen_.link_stalled.reset(); });
  expect(Obstacle::kLeaderUnreachable, [&] { seen_.link_stalled = 1s; });
  expect(Obstacle::kJoining, [&] { seen_.is_joining = true; });
  expect(Obstacle::kDiverged, [&] { seen_.has_diverged = true; });
}

TEST_F(Judge, AHungLogIsFoundAlthoughDataArrivesAndTheStateIsCompacted) {
  const auto hang = [&](milliseconds) {
    seen_.last = seen_.commit = seen_.commit.next();
    ++seen_.receive_work;
    ++seen_.apply_work;
  };
  EXPECT_TRUE(run(900ms, hang).serves());
  EXPECT_EQ(run(1200ms, hang), cannot_serve(Obstacle::kBehind));
  apply_up_to(seen_.commit.value());
  EXPECT_TRUE(run(kStep).serves());
}

TEST_F(Judge, AMemberThatIsAheadOfItsDiskServesUntilThatHangs) {
  const auto go_ahead = [&](milliseconds) {
    seen_.last = seen_.commit = seen_.applied = seen_.commit.next();
  };
  run(20s, [&](milliseconds passed) {
    if (passed % 2s == 0ms) seen_.stored = seen_.durable = seen_.applied;
    go_ahead(passed);
  });
  run(2900ms, go_ahead);
  EXPECT_FALSE(has_doubted_);
  EXPECT_EQ(run(1200ms, go_ahead), kAheadOfHungDisk);
}

TEST_F(Judge, AHungStateIsFoundBeforeTheMemoryRunsOut) {
  seen_.stored = Index();
  const auto go_ahead = [&](milliseconds) { apply_up_to((seen_.commit = seen_.commit.next()).value()); };
  EXPECT_TRUE(run(15s, go_ahead).serves());
  seen_.is_short_of_memory = true;
  EXPECT_EQ(run(1s, go_ahead), kAheadOfHungDisk);
  seen_.stored = Index(1);
  EXPECT_TRUE(run(kStep, go_ahead).serves());
  seen_.is_short_of_memory = false;
  EXPECT_EQ(run(22s, go_ahead), kAheadOfHungDisk);
}

TEST_F(Judge, AStallOfTheWholeClusterCountsOnlyOnceRequestsTimeOut) {
  seen_.last = Index(1);
  EXPECT_TRUE(run(6900ms).serves());
  EXPECT_EQ(run(1200ms), cannot_serve(Obstacle::kDiskHung));
}

TEST_F(Judge, AMemberWithASlowLogServesUntilItsRequestsWouldTimeOut) {
  run(20s, [&](milliseconds passed) {
    seen_.commit = Index(passed / kStep);
    apply_up_to(passed / kStep * 4 / 5);
    seen_.last = seen_.commit;
  });
  EXPECT_FALSE(has_doubted_);
  const auto fall_behind = [&](milliseconds passed) {
    seen_.commit = seen_.commit.next();
    if (passed % (2 * kStep) == 0ms) apply_up_to(seen_.applied.value() + 1);
    seen_.last = seen_.commit;
  };
  EXPECT_EQ(run(10s, fall_behind), cannot_serve(Obstacle::kBehind));
}

TEST_F(Judge, OneLargeEntryIsProgressWhileItArrivesAndWhileItIsApplied) {
  seen_.commit = Index(3);
  run(3s, [&](milliseconds passed) {
    if (passed == 100ms) apply_up_to(2);
    ++seen_.receive_work;
  });
  seen_.last = seen_.durable = Index(3);
  run(3s, [&](milliseconds) { ++seen_.apply_work; });
  EXPECT_FALSE(has_doubted_);
  EXPECT_EQ(run(2s), cannot_serve(Obstacle::kBehind));
}

TEST_F(Judge, AStateMachineThatWorksOffABurstMakesProgress) {
  seen_.commit = seen_.last = seen_.durable = Index(1000);
  run(5s, [&](milliseconds) {
    seen_.applied = seen_.applied.next();
    ++seen_.apply_work;
  });
  EXPECT_FALSE(has_doubted_);
}

TEST_F(Judge, AMemberThatCatchesUpCannotServeAlthoughItApplies) {
  seen_.commit = Index(40);
  const auto catch_up = [&](milliseconds passed) {
    if (passed % 500ms == 0ms) apply_up_to(seen_.applied.value() + 1);
    ++seen_.receive_work;
  };
  EXPECT_EQ(run(2s, catch_up), cannot_serve(Obstacle::kBehind));
  EXPECT_EQ(run(17s, catch_up), cannot_serve(Obstacle::kBehind));
  EXPECT_TRUE(run(1s, catch_up).serves());
}

TEST_F(Judge, ALeaderAloneDoesNotEndTheDoubt) {
  seen_.has_leader = false;
  run(100ms);
  seen_.has_leader = true;
  seen_.commit = Index(40);
  EXPECT_EQ(run(kStep), ServingVerdict{.obstacle = Obstacle::kBehind});
}

TEST_F(Judge, AMemberThatIsBehindDoesNotServeJustBecauseItReachesAnOldGoal) {
  run(5s, [&](milliseconds) { seen_.commit = seen_.commit.next(); });
  for (const std::uint64_t index : {20U, 300U}) {
    apply_up_to(index);
    EXPECT_EQ(run(kStep), cannot_serve(Obstacle::kBehind));
  }
  apply_up_to(450);
  EXPECT_TRUE(run(kStep).serves());
}

TEST_F(Judge, APauseOfTheProcessIsNoLackOfProgress) {
  seen_.commit = Index(5);
  run(kStep);
  seen_.now += 60s;
  EXPECT_TRUE(run(kStep).serves());
}

class Gate : public ::testing::Test {
 protected:
  using Need = ServingGate::Need;
  using enum CallAttempt::Retries;

  void run(milliseconds time) {
    for (milliseconds passed{}; passed < time; passed += kStep) {
      seen_.now += kStep;
      gate_.update();
    }
  }
  void cut_off() {
    seen_.has_leader = false;
    run(1100ms);
  }
  void recover() {
    seen_ = {.now = seen_.now, .has_leader = true};
    run(kStep);
  }
  void write(const CallAttempt& attempt = {}) {
    gate_.admit(attempt, [this] { ++begun_; }, [this] { ++refused_; });
  }
  std::shared_ptr<ServingGate::Wait> wait_for(Need need, const CallAttempt& attempt = {}) {
    return gate_.while_waiting(attempt, need, [this] { ++refused_; });
  }
  /// Makes one attempt, and returns the time until it has begun or was refused.
  milliseconds held_for(const CallAttempt& attempt) {
    const int before = begun_ + refused_;
    milliseconds time{};
    for (write(attempt); begun_ + refused_ == before; time += kStep) run(kStep);
    return time;
  }
  /// Returns the time in which a client with one endpoint uses up its attempts.
  milliseconds hundred_attempts(const CallAttempt& attempt) {
    milliseconds time{};
    for (int i = 0; i < 100; ++i, time += 20ms, run(20ms)) time += held_for(attempt);
    return time;
  }

  Seen seen_{.now = ServingJudge::Time(1h), .has_leader = true};
  std::vector<std::string> changes_;
  ServingGate gate_{{.now = [this] { return seen_.now; },
                     .observe = [this] { return seen_; },
                     .changed =
                         [this](const ServingOutage& outage, bool has_begun) {
                           changes_.push_back((has_begun ? "began: " : "ended: ") + outage.reason);
                         },
                     .is_alone = [this] { return is_alone_; },
                     .is_learner = [this] { return is_learner_; }}};
  bool is_learner_ = false;
  bool is_alone_ = false;
  int begun_ = 0;
  int refused_ = 0;
};

TEST_F(Gate, AWriteWaitsOutADoubtAndIsNeverRefusedOnceItHasBegun) {
  write();
  EXPECT_EQ(begun_, 0);
  recover();
  EXPECT_EQ(begun_, 1);
  write();
  EXPECT_EQ(begun_, 2);
  cut_off();
  run(10s);
  EXPECT_EQ(refused_, 0);
}

TEST_F(Gate, CallsAreHeldForDifferentTimesBeforeTheyAreSentElsewhere) {
  cut_off();
  for (int i = 0; i < 100; ++i) write();
  run(90ms);
  EXPECT_EQ(refused_, 0);
  run(30ms);
  EXPECT_TRUE(refused_ > 0 && refused_ < 100) << refused_;
  run(30ms);
  EXPECT_EQ(refused_, 100);
  recover();
  EXPECT_EQ(begun_, 0);
}

TEST_F(Gate, TheAttemptsOfACallOutlastALongOutageAndItNeverBeginsMeanwhile) {
  cut_off();
  EXPECT_GT(hundred_attempts({}), 5min);
  EXPECT_LT(held_for({}), 7s) << "a read would time out";
  EXPECT_GT(hundred_attempts({.deadline = seen_.now + 48h}), 10min);
  EXPECT_EQ(begun_, 0);
  write();
  recover();
  EXPECT_EQ(begun_, 1);
  cut_off();
  EXPECT_LE(held_for({}), 160ms) << "the next outage begins anew";
}

TEST_F(Gate, TheAttemptsOfACallLastAlmostUntilItsDeadline) {
  for (const milliseconds timeout : {5s, 15s, 30s, 60s, 120s}) {
    recover();
    cut_off();
    EXPECT_GT(hundred_attempts({.deadline = seen_.now + timeout}), timeout * 9 / 10);
  }
}

TEST_F(Gate, OnlyCallsThatCouldRunOutOfAttemptsAreHeldLongInALongOutage) {
  cut_off();
  run(10min);
  EXPECT_LE(held_for({.deadline = seen_.now + 5s}), 160ms);
  EXPECT_LE(held_for({.deadline = seen_.now + 24s}), 1060ms);
  EXPECT_LE(held_for({.retries = kUntilServed}), 160ms);
  EXPECT_LE(held_for({.retries = kEndless}), 560ms);
}

TEST_F(Gate, ALargeCallAndOneWithASingleRetryAreHeldLongFromTheStart) {
  cut_off();
  EXPECT_GE(held_for({.bytes = 1'500'000}), 1500ms);
  EXPECT_GE(held_for({.retries = kOnce, .deadline = seen_.now + 5s}), 3500ms);
  EXPECT_EQ(refused_, 2);
}

TEST_F(Gate, AWaitEndsInExactlyOneWay) {
  recover();
  const auto answered = wait_for(Need::kState);
  const auto unanswered = wait_for(Need::kState);
  static_cast<void>(wait_for(Need::kState));
  EXPECT_TRUE(answered->end());
  cut_off();
  EXPECT_EQ(refused_, 1);
  EXPECT_FALSE(unanswered->end());
}

TEST_F(Gate, ARenewalStaysAtAMemberThatIsOnlyBehind) {
  seen_.commit = Index(1);
  const auto renewal = wait_for(Need::kLeader);
  run(5s);
  EXPECT_EQ(gate_.outage(seen_.now).value_or(ServingOutage()).reason, "behind");
  EXPECT_EQ(refused_, 0);
  cut_off();
  EXPECT_EQ(refused_, 1);
}

TEST_F(Gate, AWatchThatRequiresALeaderMovesAndGetsItsErrorOnlyWhenThatIsDue) {
  const CallAttempt stream{.retries = kEndless, .leaderless_timeouts = 4};
  recover();
  const auto lost_at = seen_.now;
  const auto watch = wait_for(Need::kEvents, stream);
  seen_.has_leader = false;
  run(450ms);
  EXPECT_EQ(refused_, 0) << "it sits out an election";
  run(100ms);
  EXPECT_EQ(refused_, 1);
  while (begun_ == 0 && refused_ < 100) held_for(stream);
  EXPECT_EQ(seen_.now - lost_at, 4s);
  seen_.has_leader = true;
  seen_.commit = Index(1);
  held_for(stream);
  EXPECT_EQ(begun_, 1) << "with a leader, there is no error to get";
}

TEST_F(Gate, ANewStreamThatRequiresALeaderGetsItsErrorOnlyIfItsClientKeepsComingBack) {
  cut_off();
  run(7s);
  held_for({.leaderless_timeouts = 1});
  EXPECT_EQ(std::exchange(begun_, 0), 1) << "other calls get it at once";
  CallAttempt stream{.retries = kEndless, .leaderless_timeouts = 4};
  while (begun_ == 0 && refused_ < 100) held_for(stream);
  EXPECT_EQ(refused_, ServingGate::kMovesPerConnection);
  for (++stream.connection; begun_ == 1 && refused_ < 100; ++stream.connection) held_for(stream);
  EXPECT_EQ(refused_, ServingGate::kMovesMax) << "with a new connection each time";
}

TEST_F(Gate, APromotionIsReportedToTheListeners) {
  is_learner_ = true;
  recover();
  int notified = 0;
  const auto listener = std::make_shared<const std::function<void()>>([&] { ++notified; });
  gate_.listen(listener);
  is_learner_ = false;
  run(1s);
  EXPECT_EQ(notified, 1);
  EXPECT_TRUE(changes_.empty());
}

TEST_F(Gate, TheOnlyMemberSendsNobodyAway) {
  is_alone_ = true;
  const auto watch = wait_for(Need::kEvents);
  write();
  cut_off();
  run(20s);
  EXPECT_EQ(begun_, 1);
  EXPECT_EQ(refused_, 0);
}

TEST_F(Gate, TheMemoryOfHeldCallsIsBounded) {
  cut_off();
  for (int i = 0; i < 5; ++i) write({.bytes = ServingGate::kHeldBytesMax / 4});
  EXPECT_EQ(begun_, 1);
}

TEST_F(Gate, EachChangeIsReportedAndHeldCallsLeaveAMemberThatStops) {
  int notified = 0;
  const auto listener = std::make_shared<const std::function<void()>>([&] { ++notified; });
  gate_.listen(listener);
  cut_off();
  recover();
  EXPECT_EQ(changes_, (std::vector<std::string>{"began: no-leader", "ended: no-leader"}));
  EXPECT_EQ(notified, 2);
  EXPECT_FALSE(gate_.outage(seen_.now).has_value());
  cut_off();
  write();
  gate_.fail_requests();
  EXPECT_EQ(refused_, 1);
}

}  // namespace
}  // namespace kv::serving_test
