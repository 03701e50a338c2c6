// The log with real files and threads.
#include <gtest/gtest.h>

#include <atomic>
#include <filesystem>
#include <fstream>
#include <thread>

#include "libraft/disk/database.h"
#include "libraft/disk/disk_env.h"
#include "libraft/log/follower.h"
#include "libraft/log/inspect.h"
#include "libraft/log/log_store.h"
#include "libraft/log/segment.h"
#include "tests/support/log_script.h"
#include "tests/support/temporary_directory.h"

namespace raft {
namespace {

using testing::difference;
using testing::entry;
using testing::Model;
using testing::Step;

TEST(LogStoreOnFiles, ANewLogHasTheCurrentFormat) {
  testing::TemporaryDirectory directory;
  const auto env = make_posix_env({});
  const LogOptions options{.path = directory.path() + "/wal"};
  ASSERT_TRUE((*open_log_store(options))->append({.entries = {entry(1, 1, "x")}, .commit = Index(1)}));
  EXPECT_EQ(inspect_log(*env, options.path)->log.state.commit, Index(1));
  EXPECT_TRUE(std::filesystem::exists(segment_path(options.path, 1)));
}

TEST(LogStoreOnFiles, ReportsAFailedReadToItsOwner) {
  testing::TemporaryDirectory directory;
  int failures = 0;
  const auto log = open_log_store({.path = directory.path() + "/wal", .failed = [&] { ++failures; }});
  ASSERT_TRUE((*log)->append({.entries = {entry(1, 1, "x")}}));
  ASSERT_TRUE((*log)->read(Index(1), Index(1), 0));
  EXPECT_EQ(failures, 0);
  std::filesystem::resize_file(segment_path(directory.path() + "/wal", 1) + "/000003.log", 0);
  EXPECT_FALSE((*log)->read(Index(1), Index(1), 0));
  EXPECT_EQ(failures, 1);
}

/// A log whose three entries are in one file. The second one spans blocks, and consists of zeros.
class SegmentEnd : public ::testing::Test {
 protected:
  void SetUp() override {
    log_ = open_log_store({.path = path_}).value();
    for (const Entry& one : {entry(1, 1, "x"), entry(2, 1, std::string(70'000, '\0')), entry(3, 1, "y")}) {
      ASSERT_TRUE(log_->append({.entries = {one}}));
      ends_.push_back(content().find_last_not_of('\0') + 1);
    }
  }

  [[nodiscard]] std::string content() const { return read_file(*env_, file_).value(); }
  [[nodiscard]] InspectedLog inspect_with(const std::string& bytes) const {
    std::ofstream(file_, std::ios::binary) << bytes;
    return inspect_log(*env_, path_).value();
  }
  /// Inside the data: at the ends of records and of blocks, in headers and in payloads.
  [[nodiscard]] std::vector<std::size_t> cuts() const {
    std::vector<std::size_t> all{ends_[2] - 1};
    for (const std::size_t end :
         {ends_[0], ends_[1], std::size_t{kLogBlockBytes}, 2 * std::size_t{kLogBlockBytes}})
      all.insert(all.end(), {end, end + 1, end + kLogHeaderBytes, end + 50});
    return all;
  }

  const testing::TemporaryDirectory directory_;
  const std::string path_ = directory_.path() + "/wal";
  const std::string file_ = segment_path(path_, 1) + "/000003.log";
  const std::unique_ptr<leveldb::Env> env_ = make_posix_env({});
  std::unique_ptr<LogStore> log_;
  std::vector<std::size_t> ends_;
};

TEST_F(SegmentEnd, ATruncatedFileIsDamagedAndItsEndUnknown) {
  log_.reset();
  const std::string whole = content();
  EXPECT_EQ(whole.size(), ends_[2] + kEndZerosBytes);
  EXPECT_FALSE(inspect_with(whole).damage);
  for (const std::size_t cut : cuts()) {
    const InspectedLog found = inspect_with(whole.substr(0, cut));
    ASSERT_TRUE(found.damage) << cut;
    EXPECT_TRUE(found.damage->what.contains("was truncated")) << found.damage->text();
    EXPECT_FALSE(found.end_is_known) << cut;
    EXPECT_EQ(open_log_store({.path = path_}).error().code, ErrorCode::kCorruption) << cut;
  }
}

TEST_F(SegmentEnd, AWriteThatZerosCutOffIsTornWithTheLeastSizeThatAPowerFailureLeaves) {
  log_.reset();
  std::string whole = content();
  for (const std::size_t cut : cuts()) {
    const InspectedLog found = inspect_with(whole.substr(0, cut) + std::string(kEndZerosBytes, '\0'));
    EXPECT_FALSE(found.damage) << cut << ": " << found.damage->text();
    EXPECT_EQ(found.log.state.last, Index(cut < ends_[1] ? 1 : 2)) << cut;
  }
  whole[whole.size() - 100] = 1;
  EXPECT_FALSE(inspect_with(whole).damage) << "a flipped bit in the zeros is harmless";
}

TEST_F(SegmentEnd, AFlippedBitInTheZerosIsHarmlessAlsoBeforeANewerSegment) {
  log_.reset();
  // This start copies the entries to segment 2, which is then full.
  log_ = open_log_store({.path = path_, .file_bytes = 60'000}).value();
  // Another thread prepares the next segment.
  std::uint64_t last = 3;
  while (!read_file(*env_, segment_path(path_, 3) + "/000003.log").value_or("").contains("later"))
    ASSERT_TRUE(log_->append({.entries = {entry(++last, 1, "later")}}));
  log_.reset();
  std::fstream(segment_path(path_, 2) + "/000003.log").seekp(-100, std::ios::end).put(1);
  const InspectedLog found = inspect_log(*env_, path_).value();
  EXPECT_FALSE(found.damage) << found.damage->text();
  EXPECT_EQ(found.log.state.last, Index(last));
}

TEST_F(SegmentEnd, AFileOfAnotherEnvOrAnOlderReleaseMayEndInATornWrite) {
  log_.reset();
  testing::FaultEnv other;
  ASSERT_TRUE(testing::LogOnDisk(other).open());
  const std::string unmarked = other.content(segment_path(testing::kLogPath, 1) + "/000003.log");
  const InspectedLog found = inspect_with(unmarked + "torn");
  EXPECT_FALSE(found.damage) << found.damage->text();
  EXPECT_EQ(found.torn_bytes, 4U);
}

TEST(LogStoreOnFiles, KeepsItsContentAndCannotBeOpenedTwice) {
  testing::TemporaryDirectory directory;
  const auto env = make_disk_env({});
  const LogOptions options{.env = env.get(), .path = directory.path() + "/wal"};
  Model model;
  for (int restart = 0; restart < 3; ++restart) {
    auto opened = open_log_store(options);
    ASSERT_TRUE(opened) << opened.error().text();
    EXPECT_EQ(difference(**opened, model), "");
    for (std::size_t i = 0; i < 50; ++i) {
      const Step step = LogBatch{.hard_state = HardState{Term(2), NodeId(1)},
                                 .entries = {entry(model.last().value() + 1, 2, std::string(i * 10, 'p'))}};
      ASSERT_TRUE((*opened)->append(std::get<LogBatch>(step)));
      model.apply(step);
    }
    const auto second = open_log_store(options);
    ASSERT_FALSE(second);
    EXPECT_NE(second.error().text().find("in use"), std::string::npos) << second.error().text();
    EXPECT_FALSE(env->failed());
  }
}

TEST(LogStoreOnFiles, WithAThreadOfItsOwnSegmentsDoNotWaitForCompactions) {
  class BusyEnv final : public leveldb::EnvWrapper {
   public:
    using leveldb::EnvWrapper::EnvWrapper;
    void Schedule(void (*function)(void*), void* argument) override {
      ++scheduled;
      target()->Schedule(function, argument);
    }
    std::atomic<int> scheduled = 0;
  };
  const testing::TemporaryDirectory directory;
  const auto disk = make_disk_env({});
  BusyEnv env(disk.get());
  const LogOptions options{
      .env = &env, .path = directory.path() + "/wal", .file_bytes = 4'096, .has_segment_thread = true};
  auto log = open_log_store(options);
  ASSERT_TRUE(log) << log.error().text();
  env.scheduled = 0;
  std::uint64_t last = 0;
  while (!std::filesystem::exists(segment_path(options.path, 4))) {
    ASSERT_LT(++last, 100'000U);
    ASSERT_TRUE((*log)->append({.entries = {entry(last, 1, std::string(1'000, 'p'))}}));
  }
  ASSERT_TRUE((*log)->truncate_prefix({Index(last), Term(1)}));
  log->reset();
  EXPECT_EQ(env.scheduled, 0);
  EXPECT_FALSE(std::filesystem::exists(segment_path(options.path, 1)));
  EXPECT_EQ(verify_log(env, options.path)->state.last, Index(last));
}

TEST(LogStoreOnFiles, CanBeReadWhileSegmentsAreBegunAndRemoved) {
  constexpr std::uint64_t kEntries = 1'500;
  constexpr std::uint64_t kKept = 300;
  const testing::TemporaryDirectory directory;
  const std::string path = directory.path() + "/wal";
  std::atomic<std::uint64_t> written = 0;
  auto log = open_log_store({.path = path, .file_bytes = 64U << 10U});
  ASSERT_TRUE(log) << log.error().text();
  std::atomic<bool> finished = false;
  std::jthread writer([&] {
    for (std::uint64_t index = 1; index <= kEntries; written = index++) {
      const std::string payload = std::to_string(index) + std::string(1'000, ' ');
      EXPECT_TRUE((*log)->append({.entries = {entry(index, 1, payload)}, .commit = Index(index)}));
      if (index <= kKept || index % 100 != 0) continue;
      EXPECT_TRUE((*log)->truncate_prefix({Index(index - kKept), Term(1)}));
    }
    finished = true;
  });
  const auto env = make_posix_env({});
  LogFollower follower(*env, path, Index(0));
  Index followed;
  for (bool is_last = false; !is_last;) {
    is_last = finished;
    const Index acknowledged(written);
    const auto verified = verify_log(*env, path);
    ASSERT_TRUE(verified) << verified.error().text();
    ASSERT_GE(verified->state.last, acknowledged);
    const auto polled = follower.poll([&](const Entry& seen) {
      EXPECT_GT(seen.index, std::exchange(followed, seen.index));
      EXPECT_EQ(std::stoull(std::string(seen.bytes())), seen.index.value());
    });
    ASSERT_TRUE(polled) << polled.error().text();
  }
  EXPECT_EQ(followed, Index(kEntries));
  log->reset();
  EXPECT_TRUE(std::filesystem::exists(path + "/SEGMENTS"));
}

}  // namespace
}  // namespace raft
