#include "libkv/server/space/space_monitor.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <future>
#include <thread>

#include "libraft/disk/write_behind.h"
#include "tests/support/fault_env.h"
#include "tests/support/wait_limit.h"
#include "tests/unit/server/fake_member_context.h"

namespace kv {
namespace {

void apply_next(KvStateMachine& machine, const Operation& operation) {
  const raft::Entry entry{
      .index = machine.applied().index.next(),
      .term = raft::Term(1),
      .type = raft::EntryType::kCommand,
      .payload = std::make_shared<const std::string>(encode_command(raft::NodeId(1), 1, operation))};
  ASSERT_TRUE(machine.apply({&entry, 1}));
}

raft::Result<std::string> defragment(SpaceMonitor& monitor) {
  std::promise<raft::Result<std::string>> done;
  monitor.defragment([&done](const auto& result) { done.set_value(result); });
  return done.get_future().get();
}

TEST(SpaceMonitor, LogsWhyDiskSpaceWasNotReleased) {
  raft::testing::FaultEnv env(raft::testing::FaultEnv::Background::kThread);
  const auto machine = *KvStateMachine::open({.env = &env, .path = "/snap"});
  apply_next(*machine, PutOp{.key = "k", .value = "v"});
  apply_next(*machine, CompactOp{2});
  while (*machine->compact_some()) {
  }
  env.cut_power(0);
  testing::FakeMemberContext context(raft::NodeId(1));
  SpaceMonitor monitor({}, context, *machine);
  ASSERT_TRUE(monitor.start());
  EXPECT_FALSE(defragment(monitor));
  monitor.stop_threads();
  ASSERT_EQ(context.lines.size(), 1U);
  EXPECT_TRUE(context.lines[0].starts_with("event=disk-space-not-released error=")) << context.lines[0];
}

TEST(SpaceMonitor, APhysicalCompactionAndADefragmentationWaitUntilTheRecordsAreDeleted) {
  raft::testing::FaultEnv env(raft::testing::FaultEnv::Background::kThread);
  const auto machine = *KvStateMachine::open({.env = &env, .path = "/snap"});
  testing::FakeMemberContext context(raft::NodeId(1));
  SpaceMonitor monitor({}, context, *machine);
  const auto step = [&] { return *machine->compact_some(); };
  const auto has_compacted_records = [&] {
    return machine->deleted_revision() < machine->view().compacted_revision();
  };
  const auto apply = [&](const Operation& operation) {
    apply_next(*machine, operation);
    while (step()) {
    }
  };
  const auto leave_a_compacted_record = [&] {
    for (const char* value : {"1", "2"}) apply(PutOp{.key = "small", .value = value});
    apply_next(*machine, CompactOp{machine->view().revision()});
    EXPECT_TRUE(has_compacted_records());
  };
  apply(PutOp{.key = "large", .value = std::string(10000, 'v')});

  leave_a_compacted_record();
  bool is_answered = false;
  monitor.await_compaction([&is_answered](const auto&) { is_answered = true; });
  EXPECT_FALSE(is_answered);
  while (machine->compacting()) step();
  EXPECT_FALSE(has_compacted_records());

  leave_a_compacted_record();
  ASSERT_TRUE(monitor.start());
  std::atomic<bool> is_done = false;
  monitor.defragment([&is_done](const auto&) { is_done = true; });
  while (!is_done) step();
  EXPECT_FALSE(has_compacted_records());
  monitor.stop_threads();
}

TEST(SpaceMonitor, AStateReleasesDeletedRecordsBesideASnapshot) {
  raft::testing::FaultEnv env(raft::testing::FaultEnv::Background::kThread);
  const auto machine = *KvStateMachine::open({.env = &env, .path = "/snap"});
  constexpr std::size_t kValueBytes = 50'000;
  for (int i = 0; i < 10; ++i)
    apply_next(*machine, PutOp{.key = "k", .value = std::string(kValueBytes, 'v')});
  const auto snapshot = machine->open_rows();
  apply_next(*machine, CompactOp{machine->view().revision()});
  while (*machine->compact_some()) {
  }
  ASSERT_TRUE(machine->reclaim([] { return true; }));
  EXPECT_LT(machine->measure_bytes_on_disk(), 2 * kValueBytes);
}

TEST(SpaceMonitor, ADefragmentationSaysWhatRemainsAndFailsAfterTheStop) {
  raft::testing::FaultEnv env(raft::testing::FaultEnv::Background::kThread);
  const auto machine = *KvStateMachine::open({.env = &env, .path = "/snap"});
  testing::FakeMemberContext context(raft::NodeId(1));
  SpaceMonitor monitor({}, context, *machine);
  ASSERT_TRUE(monitor.start());
  apply_next(*machine, RaiseVersionOp{.version = kCompactedResultsVersion - 1, .members = {}});
  EXPECT_TRUE(defragment(monitor)->contains("until the upgrade"));
  apply_next(*machine, RaiseVersionOp{.version = kCompactedResultsVersion, .members = {}});
  auto snapshot = machine->open_rows();
  EXPECT_TRUE(defragment(monitor)->starts_with("a snapshot that is being read keeps "));
  snapshot.reset();
  EXPECT_EQ(defragment(monitor), "");
  monitor.stop_threads();
  EXPECT_EQ(defragment(monitor).error().code, raft::ErrorCode::kCancelled);
}

class FullDisks : public ::testing::Test {
 protected:
  FullDisks() {
    for (std::uint64_t id = 1; id <= 3; ++id) context_.table.push_back({.id = raft::NodeId(id)});
    context_.table.push_back({.id = raft::NodeId(4), .learner = true});
  }
  void report(std::uint64_t id) {
    monitor_.on_message(raft::NodeId(id), {.kind = ComponentMessageKind::kDiskNearlyFull, .body = {}});
  }
  /// Repeats the report of member 2, and waits until the background thread has come to this result.
  bool becomes(bool full) {
    const auto deadline = std::chrono::steady_clock::now() + raft::testing::kWaitLimit;
    while (monitor_.disks_are_full() != full && std::chrono::steady_clock::now() < deadline) {
      report(2);
      std::this_thread::yield();
    }
    return monitor_.disks_are_full() == full;
  }

  raft::testing::FaultEnv env_{raft::testing::FaultEnv::Background::kThread};
  std::unique_ptr<KvStateMachine> machine_ = *KvStateMachine::open({.env = &env_, .path = "/snap"});
  testing::FakeMemberContext context_{raft::NodeId(1)};
  std::atomic<bool> own_is_full_ = false;
  SpaceMonitor monitor_{
      {.quota_bytes = {},
       .disk_space =
           [this] { return raft::DiskSpace{.free = own_is_full_ ? 1U : 3U, .required = 2, .low = 4}; },
       .auto_compaction = {}},
      context_,
      *machine_};
};

TEST_F(FullDisks, UnansweredRequestsCountAgainstTheFreeSpace) {
  DiskMonitor disk([] { return raft::DiskSpace{.free = 500'000}; }, {}, context_, *machine_);
  disk.check();
  const Operation large = PutOp{.key = "k", .value = std::string(100'000, 'v')};
  int answers = 0;
  WriteDone first = [&answers](const auto&) { ++answers; };
  WriteDone second = first;
  EXPECT_TRUE(disk.admit(large, first));
  EXPECT_FALSE(disk.admit(large, second));
  EXPECT_TRUE(disk.admit(PutOp{.key = "k", .value = "v"}, second));
  first(Outcome());
  EXPECT_EQ(answers, 1);
  EXPECT_TRUE(disk.admit(large, second));
  second = nullptr;
  EXPECT_TRUE(disk.admit(large, first)) << "an abandoned request needs no space";
}

TEST_F(FullDisks, WritesThatWaitForASlowDiskCountAsStored) {
  constexpr std::uint64_t kWaiting = 100'000;
  const auto early = *KvStateMachine::open({.env = &env_, .path = "/early", .applies_early = true});
  DiskMonitor disk([] { return raft::DiskSpace{.free = 500'000}; }, {}, context_, *early);
  const Operation large = PutOp{.key = "k", .value = std::string(100'000, 'v')};
  const auto admits = [&] {
    disk.check();
    WriteDone done = [](const auto&) {};
    return disk.admit(large, done);
  };
  EXPECT_TRUE(admits());
  early->write_behind()->add(early->stored(), kWaiting, [] { return raft::Result<void>(); });
  EXPECT_FALSE(admits());
  EXPECT_GE(SpaceMonitor({}, context_, *early).bytes_on_disk(), kWaiting);
}

TEST_F(FullDisks, VotersThatAreDownHaveNoHeadroomOnceADiskIsFull) {
  DiskMonitor disk([this] { return raft::DiskSpace{.free = own_is_full_ ? 1U : 3U, .required = 2}; }, {},
                   context_, *machine_);
  for (const bool is_full : {false, true}) {
    for (const bool are_down : {false, true}) {
      own_is_full_ = is_full;
      context_.reaches_others = !are_down;
      disk.check();
      EXPECT_EQ(disk.disks_are_full(), is_full && are_down);
    }
  }
}

TEST_F(FullDisks, NothingCanBeAddedIfTheVotersWithSpaceAreNoMajority) {
  report(4);
  own_is_full_ = true;
  ASSERT_TRUE(monitor_.start());
  EXPECT_TRUE(becomes(true));
  own_is_full_ = false;
  EXPECT_TRUE(becomes(false));
  monitor_.stop_threads();
  EXPECT_EQ(context_.sent.front().first, raft::NodeId(2)) << "the others were told";
  const auto logged = [this](std::string_view event) {
    return std::ranges::count_if(context_.lines,
                                 [event](const auto& line) { return line.starts_with(event); });
  };
  EXPECT_EQ(logged("event=disks-full "), 1);
  EXPECT_EQ(logged("event=disks-have-space "), 1);
  EXPECT_EQ(logged("event=space-low reason=\"only 0 MB are free on the disk; "), 1) << "not with every check";
}

}  // namespace
}  // namespace kv
