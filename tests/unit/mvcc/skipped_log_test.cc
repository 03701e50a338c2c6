// A store that skips LevelDB's log files, on a disk whose power fails.
#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "libkv/mvcc/store.h"
#include "libraft/disk/fail_stop_env.h"
#include "tests/support/fault_env.h"

namespace kv {
namespace {

class SkippedLog : public ::testing::Test {
 protected:
  static constexpr std::size_t kBufferBytes = 64U << 10U;
  static constexpr std::size_t kValueBytes = 2'000;
  static constexpr int kPutsPerBuffer = kBufferBytes / kValueBytes;

  void SetUp() override {
    open();
    ASSERT_TRUE(store_->sync());
    database().log().skip();
  }

  void open() {
    env_ = std::make_unique<raft::FailStopEnv>(&disk_);
    auto opened = Store::open(
        {.env = env_.get(), .path = "/state", .write_buffer_bytes = kBufferBytes, .use_saved_index = true});
    ASSERT_TRUE(opened) << opened.error().text();
    store_ = std::move(*opened);
  }

  /// Returns the last entry that has survived.
  raft::Index crash(raft::testing::Loss loss) {
    disk_.cut_power(0);
    store_.reset();
    raft::Random random(1);
    disk_.power_on(loss, random);
    open();
    return store_->applied().index;
  }

  void put(int count = 1) {
    for (int i = 0; i < count; ++i) {
      store_->begin_request();
      store_->put(std::to_string(store_->revision()), std::string(kValueBytes, 'v'), 0);
      store_->end_request();
      ASSERT_TRUE(store_->commit({.index = store_->applied().index.next(), .term = raft::Term(1)}));
    }
  }

  [[nodiscard]] std::size_t bytes_in_log_files() const {
    std::size_t bytes = 0;
    for (const std::string& file : disk_.files())
      bytes += file.ends_with(".log") ? disk_.content(file).size() : 0;
    return bytes;
  }

  Database& database() { return *store_->core()->database; }

  raft::testing::FaultEnv disk_{raft::testing::FaultEnv::Background::kThread};
  std::unique_ptr<raft::FailStopEnv> env_;
  std::unique_ptr<Store> store_;
};

TEST_F(SkippedLog, WritesOnlyTablesAndACrashLosesAtMostTwoBuffers) {
  put(10 * kPutsPerBuffer);
  EXPECT_EQ(bytes_in_log_files(), 0U);
  const raft::Index survived = crash(raft::testing::Loss::kEverything);
  EXPECT_GE(survived, raft::Index(8 * std::uint64_t{kPutsPerBuffer} - 2));
  EXPECT_EQ(store_->revision(), 1 + static_cast<std::int64_t>(survived.value()));
}

TEST_F(SkippedLog, CountsWhatIsNotOnTheDiskYetForTheQuota) {
  put(10);
  EXPECT_LT(bytes_in_log_files(), kValueBytes);
  EXPECT_GE(database().bytes_on_disk(), 10 * kValueBytes);
  ASSERT_TRUE(database().resume_log());
  store_.reset();
  open();
  EXPECT_LT(database().bytes_on_disk(), 15 * kValueBytes);
}

TEST_F(SkippedLog, ASyncIsReportedOnlyWhenItsEntriesAreInTables) {
  put(5);
  while (!store_->poll_sync()) {
    ASSERT_LT(store_->applied().index, raft::Index(3 * std::uint64_t{kPutsPerBuffer}));
    put();
  }
  EXPECT_GT(store_->applied().index, raft::Index(kPutsPerBuffer));
  EXPECT_GE(crash(raft::testing::Loss::kEverything), raft::Index(5));
}

TEST_F(SkippedLog, AfterItsEndACrashOfTheProcessLosesNothing) {
  put(kPutsPerBuffer + 5);
  ASSERT_TRUE(database().resume_log());
  put(3);
  EXPECT_GE(bytes_in_log_files(), 3 * kValueBytes);
  EXPECT_EQ(crash(raft::testing::Loss::kNothing), raft::Index(kPutsPerBuffer + 8));
}

TEST_F(SkippedLog, TheSavedIndexIsNeverAheadOfTheTables) {
  put(5);
  while (!disk_.FileExists("/state/index")) {
    ASSERT_LT(store_->applied().index, raft::Index(3 * std::uint64_t{kPutsPerBuffer}));
    put();
    ASSERT_TRUE(store_->save_index_some(*env_, 1));
  }
  crash(raft::testing::Loss::kNothing);
  EXPECT_TRUE(disk_.FileExists("/state/index")) << "a start removes an index that it cannot use";
}

}  // namespace
}  // namespace kv
