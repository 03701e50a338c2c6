// Automatic compaction across restarts, and with wrong clocks.
#include "libkv/server/space/history_compactor.h"

#include <gtest/gtest.h>

#include "libraft/base/bytes.h"
#include "tests/support/fault_env.h"
#include "tests/unit/server/fake_member_context.h"

namespace kv {
namespace {

/// Member 1 leads three members, and writes one revision a minute.
class CompactorTest : public ::testing::Test {
 protected:
  static constexpr std::int64_t kDay = 1440;
  static constexpr AutoCompactionOptions kOneHour{.mode = AutoCompactionOptions::Mode::kPeriodic,
                                                  .period = std::chrono::hours(1)};

  CompactorTest() {
    for (std::uint64_t id = 1; id <= 3; ++id) context_.table.push_back({.id = raft::NodeId(id)});
    context_.leading = true;
  }

  void restart(const AutoCompactionOptions& options = kOneHour, KeptHistory kept = {}) {
    compactor_.emplace(options, context_, *machine_, steady(), std::move(kept));
  }
  [[nodiscard]] HistoryCompactor::Time steady() const {
    return HistoryCompactor::Time(std::chrono::minutes(minute_));
  }
  [[nodiscard]] std::uint64_t wall(std::int64_t error) const {
    return static_cast<std::uint64_t>((1000 * kDay + minute_ + error) * 60'000);
  }

  void apply(const Operation& operation) {
    const raft::Entry entry{
        .index = machine_->applied().index.next(),
        .term = raft::Term(1),
        .type = raft::EntryType::kCommand,
        .payload = std::make_shared<const std::string>(encode_command(raft::NodeId(1), 1, operation)),
        .time = wall(own_error_)};
    ASSERT_TRUE(machine_->apply({&entry, 1}));
  }

  void run(int minutes) {
    for (int i = 0; i < minutes; ++i, ++minute_) {
      apply(PutOp{.key = "key", .value = "value"});
      if (!compactor_) continue;
      std::string body;
      raft::ByteWriter(body).u64(wall(others_error_));
      for (std::uint64_t id = 2; id <= last_reporting_; ++id)
        compactor_->on_message(raft::NodeId(id), {.kind = ComponentMessageKind::kClock, .body = body});
      compactor_->check(steady(), wall(own_error_));
      for (const Operation& operation : std::exchange(context_.proposed, {})) {
        apply(operation);
        ++compactions_;
        least_kept_ = std::min(least_kept_, kept());
      }
    }
  }
  /// The length of the history, in revisions or minutes.
  [[nodiscard]] std::int64_t kept() const {
    return machine_->view().revision() - machine_->view().compacted_revision();
  }

  raft::testing::FaultEnv env_{raft::testing::FaultEnv::Background::kThread};
  std::unique_ptr<KvStateMachine> machine_ = *KvStateMachine::open({.env = &env_, .path = "/snap"});
  testing::FakeMemberContext context_{raft::NodeId(1)};
  std::optional<HistoryCompactor> compactor_;
  std::int64_t minute_ = 0;
  std::int64_t own_error_ = 0;  // of the clock, in minutes
  std::int64_t others_error_ = 0;
  std::uint64_t last_reporting_ = 3;
  int compactions_ = 0;
  std::int64_t least_kept_ = kDay;
};

TEST_F(CompactorTest, RestartsDoNotBeginThePeriodAnew) {
  for (int i = 0; i < 10; ++i) {
    restart();
    run(20);
  }
  EXPECT_LE(kept(), 80);
  EXPECT_EQ(least_kept_, 60);
}

TEST_F(CompactorTest, AStoreThatKeepsItsHistoryIsOnlyCompactedWithARetention) {
  restart(kOneHour, {.is_noted = true, .applies = true});
  run(200);
  EXPECT_EQ(compactions_, 0);
  restart(kOneHour, {.is_noted = true, .applies = false});
  run(5);
  EXPECT_EQ(compactions_, 1);
}

TEST_F(CompactorTest, OneMemberThatKeepsTheHistoryIsEnough) {
  int notes = 0;
  restart(kOneHour, {.applies = true, .note = [&notes] { ++notes; }});
  run(80);
  EXPECT_EQ(std::pair(compactions_, notes), std::pair(1, 0));
  std::string body;
  raft::ByteWriter(body).u64(wall(0));
  for (int i = 0; i < 2; ++i)
    compactor_->on_message(raft::NodeId(3), {.kind = ComponentMessageKind::kClock, .body = body + '\x01'});
  run(200);
  EXPECT_EQ(std::pair(compactions_, notes), std::pair(1, 1));
}

TEST_F(CompactorTest, RestartsDoNotPostponeTheModeRevision) {
  for (int i = 0; i < 30; ++i) {
    restart({.mode = AutoCompactionOptions::Mode::kRevision, .revisions = 10});
    run(2);
  }
  EXPECT_LE(kept(), 16);
  EXPECT_EQ(least_kept_, 10);
  EXPECT_LE(compactions_, 60 / 5);
}

TEST_F(CompactorTest, ASnapshotIsDatedByItsStoredTimes) {
  restart();
  for (; minute_ < 100; ++minute_) apply(PutOp{.key = "key", .value = "value"});
  compactor_->on_snapshot_installed();
  run(1);
  EXPECT_EQ(kept(), 60);
}

TEST_F(CompactorTest, ALeaderWhoseClockIsAheadKeepsThePeriod) {
  run(100);
  own_error_ = kDay;
  restart();
  run(200);
  EXPECT_EQ(least_kept_, 60);
}

TEST_F(CompactorTest, WithoutTheTimeOfAMajorityOnlyTheSteadyClockCounts) {
  run(100);
  last_reporting_ = 1;
  restart();
  run(60);
  EXPECT_EQ(compactions_, 0);
  run(1);
  EXPECT_EQ(kept(), 60);
}

TEST_F(CompactorTest, ASingleMemberSurvivesJumpsOfItsClock) {
  context_.table.resize(1);
  run(30);
  own_error_ = kDay;  // it boots with a wrong clock, which is set within a minute
  restart();
  compactor_->check(steady(), wall(own_error_));
  EXPECT_TRUE(context_.proposed.empty());
  own_error_ = 0;
  run(10);
  restart();
  run(5);
  own_error_ = kDay;
  run(200);
  EXPECT_EQ(least_kept_, 60);
}

TEST_F(CompactorTest, StoredTimesThatAreWrongDoNotCountForRevisionsThatWereSeenToArrive) {
  restart();
  own_error_ = -kDay;
  run(200);
  EXPECT_EQ(least_kept_, 60);
}

TEST_F(CompactorTest, StoredTimesInTheFutureDoNotStopCompactions) {
  own_error_ = kDay;
  run(10);
  own_error_ = 0;
  restart();
  run(61);
  EXPECT_EQ(kept(), 60);
}

TEST_F(CompactorTest, FollowersReportTheirTimeAndProposeNothing) {
  run(100);
  context_.leading = false;
  restart();
  run(2);
  EXPECT_EQ(compactions_, 0);
  ASSERT_EQ(context_.sent.size(), 4U);
  const auto message = decode_component_message(context_.sent.back().second);
  ASSERT_TRUE(message && message->kind == ComponentMessageKind::kClock);
  EXPECT_EQ(raft::ByteReader(message->body).u64(), wall(-1));
}

}  // namespace
}  // namespace kv
