#include "libkv/server/requests/leader_tracker.h"

#include <gtest/gtest.h>

#include <future>

namespace kv {
namespace {

using namespace std::chrono_literals;
using raft::NodeId;
using Answer = std::optional<std::expected<void, ServerError>>;

class LeaderTrackerTest : public ::testing::Test {
 protected:
  TransferDone into(Answer& answer) {
    return [&answer](std::expected<void, ServerError> got) { answer = got; };
  }

  void set_leader(std::optional<NodeId> leader, raft::RoleName role = raft::RoleName::kFollower) {
    raft::CoreStatus status;
    status.leader = leader;
    status.role = role;
    status.term = term_;
    tracker_.on_status_changed(status);
  }

  LeaderTracker tracker_{1h, 100ms};
  raft::Term term_{1};
  Answer first_;
  Answer second_;
};

TEST_F(LeaderTrackerTest, ATransferCompletesWhenItsTargetIsTheLeader) {
  set_leader(NodeId(1));
  tracker_.await_leader(NodeId(2), into(first_));
  tracker_.await_leader(NodeId(3), into(second_));
  set_leader(std::nullopt);
  EXPECT_FALSE(first_.has_value());
  set_leader(NodeId(2));
  EXPECT_EQ(first_, Answer(std::expected<void, ServerError>()));
  EXPECT_FALSE(second_.has_value());
  set_leader(NodeId(3));
  EXPECT_TRUE(second_.has_value());
}

TEST_F(LeaderTrackerTest, ATransferToTheCurrentLeaderCompletesImmediately) {
  set_leader(NodeId(2));
  tracker_.await_leader(NodeId(2), into(first_));
  EXPECT_TRUE(first_.has_value());
}

TEST_F(LeaderTrackerTest, ATransferTimesOut) {
  tracker_.await_leader(NodeId(2), into(first_));
  tracker_.on_tick(LeaderTracker::Clock::now());
  EXPECT_FALSE(first_.has_value());
  tracker_.on_tick(LeaderTracker::Clock::now() + 2h);
  EXPECT_EQ(first_, Answer(std::unexpected(ServerError::kTransferTimeout)));
  set_leader(NodeId(2));
}

TEST_F(LeaderTrackerTest, CountsLateHeartbeatsOfADelayedLeader) {
  const LeaderTracker::Clock::time_point start{};
  set_leader(NodeId(1), raft::RoleName::kLeader);
  tracker_.on_tick(start + 1s);
  EXPECT_EQ(tracker_.heartbeats_late(), 0U) << "nothing was due before the first tick";
  set_leader(NodeId(2));
  tracker_.on_tick(start + 2s);
  EXPECT_EQ(tracker_.heartbeats_late(), 0U) << "a follower sends none";
  set_leader(NodeId(1), raft::RoleName::kLeader);
  tracker_.on_tick(start + 2200ms);
  EXPECT_EQ(tracker_.heartbeats_late(), 0U);
  tracker_.on_tick(start + 2401ms);
  EXPECT_EQ(tracker_.heartbeats_late(), 1U);
  set_leader(NodeId(2));
  tracker_.on_tick(start + 3s);
  EXPECT_EQ(tracker_.heartbeats_late(), 1U);
}

TEST_F(LeaderTrackerTest, StoppingFailsAllTransfers) {
  tracker_.await_leader(NodeId(2), into(first_));
  tracker_.fail_requests();
  EXPECT_EQ(first_, Answer(std::unexpected(ServerError::kStopped)));
  tracker_.await_leader(NodeId(2), into(second_));
  EXPECT_EQ(second_, Answer(std::unexpected(ServerError::kStopped)));
}

TEST_F(LeaderTrackerTest, CountsLeaderChanges) {
  const auto before = LeaderTracker::Clock::now();
  set_leader(NodeId(1));
  set_leader(NodeId(1));
  set_leader(std::nullopt);
  set_leader(NodeId(1));
  EXPECT_EQ(tracker_.changes(), 1U) << "it has only missed some heartbeats";
  set_leader(std::nullopt);
  term_ = term_.next();
  set_leader(NodeId(2));
  EXPECT_EQ(tracker_.changes(), 2U);
  EXPECT_TRUE(tracker_.changed_since(before));
  EXPECT_FALSE(tracker_.changed_since(LeaderTracker::Clock::now() + 1h));
}

TEST_F(LeaderTrackerTest, WaitsForAnotherLeaderUpToTheLimit) {
  set_leader(NodeId(2));
  tracker_.wait_for_another(NodeId(1), 1h);
  const auto began = LeaderTracker::Clock::now();
  tracker_.wait_for_another(NodeId(2), 20ms);
  EXPECT_GE(LeaderTracker::Clock::now() - began, 20ms);
}

TEST_F(LeaderTrackerTest, WaitingEndsWhenAnotherMemberLeads) {
  set_leader(NodeId(1));
  const auto waiting = std::async(std::launch::async, [this] { tracker_.wait_for_another(NodeId(1), 1h); });
  EXPECT_EQ(waiting.wait_for(20ms), std::future_status::timeout);
  set_leader(std::nullopt);
  EXPECT_EQ(waiting.wait_for(20ms), std::future_status::timeout) << "nobody leads";
  set_leader(NodeId(2));
  waiting.wait();
}

}  // namespace
}  // namespace kv
