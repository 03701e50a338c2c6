// Members with threads, of which one has a log that hangs.
#include <gtest/gtest.h>

#include <future>
#include <string>
#include <thread>

#include "libkv/snapshot/state_source.h"
#include "tests/unit/server/members_fixture.h"

namespace kv::slow_disk_test {
namespace {

using namespace std::chrono_literals;
using testing::TestMember;

class SlowDisk : public testing::Members {
 protected:
  /// Returns a follower that has written everything, with the newest commands. The timeouts are so long that
  /// a busy machine causes no election, which would need the log that hangs.
  TestMember& start_cluster(bool applies_early) {
    for (std::uint64_t id = 1; id <= 3; ++id) {
      TestMember& member = *members_.emplace_back(std::make_unique<TestMember>(network_, id, 3));
      member.applies_early = applies_early;
      member.options_.replica.core.election_ticks = 30'000;
      member.options_.request_timeout = raft::testing::kWaitLimit / 2;
    }
    for (auto& member : members_) member->start();
    TestMember& follower = *members_[&leader() == members_[0].get() ? 1 : 0];
    const auto deadline = std::chrono::steady_clock::now() + raft::testing::kWaitLimit;
    while (follower.server->status().command_version != kSupportedVersion &&
           std::chrono::steady_clock::now() < deadline)
      std::this_thread::yield();
    EXPECT_TRUE(follower.write(PutOp{.key = "k", .value = "before"}));
    return follower;
  }
};

TEST_F(SlowDisk, AMemberAnswersAheadOfItsLogAndAnOrderlyStopStoresEverything) {
  TestMember& slow = start_cluster(true);
  auto hang = slow.log.hang();
  ASSERT_TRUE(slow.write(PutOp{.key = "k", .value = "early"}));
  EXPECT_EQ(slow.get("k"), "early");
  const raft::Index applied = slow.machine().state_hash().index;
  EXPECT_LT(slow.machine().stored(), applied);

  auto stopped = std::async(std::launch::async, [&] { slow.server->stop(); });
  EXPECT_EQ(stopped.wait_for(50ms), std::future_status::timeout);
  hang.unlock();
  stopped.get();
  EXPECT_GE(slow.machine().stored(), applied);
  EXPECT_GE(slow.log.commit(), applied);
}

TEST_F(SlowDisk, ABackupWaitsForTheWritesThatWereAnswered) {
  TestMember& slow = start_cluster(true);
  auto hang = slow.log.hang();
  const auto written = slow.write(PutOp{.key = "k", .value = "early"});
  ASSERT_TRUE(written);
  auto rows = std::async(std::launch::async, [&] { return slow.server->open_rows(); });
  EXPECT_EQ(rows.wait_for(50ms), std::future_status::timeout);
  hang.unlock();
  EXPECT_EQ(read_snapshot_header(*rows.get(), 0xc1).value().revision, written->revision);
}

TEST_F(SlowDisk, IfTheLogFailsNothingOfItsEntriesIsStored) {
  TestMember& slow = start_cluster(true);
  auto hang = slow.log.hang();
  ASSERT_TRUE(slow.write(PutOp{.key = "k", .value = "early"}));
  slow.log.fail_appends();
  hang.unlock();
  EXPECT_FALSE(read_snapshot_header(*slow.server->open_rows(), 0xc1));
  slow.server->stop();
  EXPECT_LT(slow.machine().stored(), slow.machine().applied().index);
}

TEST_F(SlowDisk, TheStateMachineOfAnotherProgramWaitsForItsLog) {
  TestMember& slow = start_cluster(false);
  auto hang = slow.log.hang();
  auto written =
      std::async(std::launch::async, [&] { return slow.write(PutOp{.key = "k", .value = "late"}); });
  EXPECT_EQ(written.wait_for(500ms), std::future_status::timeout);
  hang.unlock();
  EXPECT_TRUE(written.get());
}

}  // namespace
}  // namespace kv::slow_disk_test
