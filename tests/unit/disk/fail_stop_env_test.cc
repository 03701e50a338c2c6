#include "libraft/disk/fail_stop_env.h"

#include <gtest/gtest.h>
#include <leveldb/db.h>

#include <memory>
#include <string>

#include "libraft/disk/database.h"
#include "tests/support/fault_env.h"

namespace raft {
namespace {

using testing::FaultEnv;
using testing::Loss;

leveldb::WriteOptions synced() {
  leveldb::WriteOptions options;
  options.sync = true;
  return options;
}

std::unique_ptr<leveldb::DB> open(leveldb::Env& env, std::size_t write_buffer_bytes = 4U << 20U) {
  leveldb::Options options = database_options(&env);
  options.write_buffer_size = write_buffer_bytes;
  leveldb::DB* raw = nullptr;
  const leveldb::Status status = leveldb::DB::Open(options, "/db", &raw);
  EXPECT_TRUE(status.ok()) << status.ToString();
  return std::unique_ptr<leveldb::DB>(raw);
}

bool has(leveldb::DB& database, const std::string& key) {
  std::string value;
  return database.Get(read_options(), key, &value).ok();
}

/// libraft/disk/README.md#f1, the main reason for FailStopEnv: LevelDB alone acknowledges writes after a
/// failed one, and loses them.
TEST(FailStopEnv, LevelDbAloneLosesWritesAfterAFailedAppend) {
  FaultEnv disk;
  auto database = open(disk);
  ASSERT_TRUE(database->Put(synced(), "before", "v").ok());
  disk.fail_step(1);
  EXPECT_FALSE(database->Put(synced(), "failed", "v").ok());
  EXPECT_TRUE(database->Put(synced(), "after", "v").ok());
  database.reset();
  leveldb::Options options;
  options.env = &disk;
  leveldb::DB* raw = nullptr;
  const bool opened = leveldb::DB::Open(options, "/db", &raw).ok();
  database.reset(raw);
  EXPECT_FALSE(opened && has(*database, "after"));
}

TEST(FailStopEnv, NothingIsAcknowledgedAfterTheFirstError) {
  for (std::uint64_t step = 0; step < 3; ++step) {
    FaultEnv disk;
    FailStopEnv env(&disk);
    auto database = open(env);
    ASSERT_TRUE(database->Put(synced(), "before", "v").ok());
    EXPECT_FALSE(env.failed());
    disk.fail_step(step, "first");
    EXPECT_FALSE(database->Put(synced(), "failed", "v").ok());
    EXPECT_FALSE(database->Put(synced(), "after", "v").ok());
    EXPECT_TRUE(env.failed());
    ASSERT_TRUE(env.first_error());
    EXPECT_NE(env.first_error()->what.find("first"), std::string::npos);
    database.reset();
    FailStopEnv again(&disk);
    std::vector<TruncatedFile> truncated_files;
    auto reopened =
        open_database(database_options(&again), "/db", LogRecoveryMode::kTolerateTornTail, &truncated_files);
    ASSERT_TRUE(reopened) << reopened.error().text();
    EXPECT_TRUE(has(**reopened, "before"));
    EXPECT_FALSE(has(**reopened, "after"));
  }
}

/// libraft/disk/README.md#f2: if a log file is not synced when LevelDB begins the next one, a power failure
/// removes writes from the middle of the history. Returns the number of writes that were lost.
int writes_lost_by_a_rotation(leveldb::Env& env, FaultEnv& disk) {
  auto database = open(env, 64U << 10U);
  const std::string first = "/db/000003.log";
  const std::size_t files = disk.files().size();
  int written = 0;
  while (disk.files().size() == files) {
    EXPECT_TRUE(database->Put({}, "k" + std::to_string(written++), std::string(1'000, 'x')).ok());
  }
  EXPECT_TRUE(database->Put(synced(), "last", "v").ok());
  disk.cut_power(0);
  disk.run_background();
  database.reset();
  Random random(1);
  disk.power_on(Loss::kEverything, random);
  FailStopEnv again(&disk);
  auto reopened = open_database(database_options(&again), "/db", LogRecoveryMode::kPointInTime);
  EXPECT_TRUE(reopened);
  int lost = 0;
  for (int i = 0; i < written; ++i) lost += has(**reopened, "k" + std::to_string(i)) ? 0 : 1;
  EXPECT_EQ(has(**reopened, "last"), lost == 0) << "the log ends where writes are missing";
  return lost;
}

TEST(FailStopEnv, RotatingTheLogLosesNoWrites) {
  FaultEnv bare_disk;
  EXPECT_GT(writes_lost_by_a_rotation(bare_disk, bare_disk), 0);
  FaultEnv disk;
  FailStopEnv env(&disk);
  EXPECT_EQ(writes_lost_by_a_rotation(env, disk), 0);
}

TEST(FailStopEnv, AFailedSyncOfARotatedLogIsReported) {
  FaultEnv disk;
  FailStopEnv env(&disk);
  leveldb::WritableFile* raw = nullptr;
  ASSERT_TRUE(env.NewWritableFile("/db/1.log", &raw).ok());
  std::unique_ptr<leveldb::WritableFile> file(raw);
  ASSERT_TRUE(file->Append("x").ok());
  disk.fail_step(0);
  file.reset();
  EXPECT_TRUE(env.failed());
}

TEST(FailStopEnv, AMissingFileIsNotAnError) {
  FaultEnv disk;
  FailStopEnv env(&disk);
  leveldb::SequentialFile* sequential = nullptr;
  EXPECT_TRUE(env.NewSequentialFile("/nothing", &sequential).IsNotFound());
  leveldb::RandomAccessFile* random = nullptr;
  EXPECT_TRUE(env.NewRandomAccessFile("/nothing", &random).IsNotFound());
  EXPECT_TRUE(env.RemoveFile("/nothing").IsNotFound());
  EXPECT_FALSE(env.failed());
  EXPECT_FALSE(env.first_error());
}

TEST(FailStopEnv, AnErrorInAnyCallIsRemembered) {
  using Call = leveldb::Status (*)(FailStopEnv&);
  const Call calls[] = {
      [](FailStopEnv& env) { return env.RenameFile("/a", "/b"); },
      [](FailStopEnv& env) { return env.RemoveFile("/a"); },
      [](FailStopEnv& env) { return env.CreateDir("/d"); },
      [](FailStopEnv& env) {
        std::vector<std::string> names;
        return env.GetChildren("/", &names);
      },
      [](FailStopEnv& env) {
        leveldb::WritableFile* file = nullptr;
        return env.NewWritableFile("/w", &file);
      },
      [](FailStopEnv& env) {
        leveldb::SequentialFile* file = nullptr;
        return env.NewSequentialFile("/a", &file);
      },
      [](FailStopEnv& env) {
        leveldb::RandomAccessFile* file = nullptr;
        return env.NewRandomAccessFile("/a", &file);
      },
  };
  for (const Call call : calls) {
    FaultEnv disk;
    disk.set_content("/a", "x");
    FailStopEnv env(&disk);
    disk.fail_step(0);
    EXPECT_TRUE(call(env).IsIOError());
    EXPECT_TRUE(env.failed());
    EXPECT_TRUE(env.CreateDir("/other").IsIOError());
  }
}

}  // namespace
}  // namespace raft
