// Releasing the disk space of deleted rows: the result, and the number of syncs that it takes.
#include <gtest/gtest.h>
#include <leveldb/db.h>
#include <leveldb/write_batch.h>

#include <algorithm>
#include <memory>
#include <string>

#include "libkv/mvcc/database_snapshot.h"
#include "libkv/mvcc/rows/record.h"
#include "libkv/mvcc/storage/database.h"
#include "libkv/mvcc/storage/row_batch.h"
#include "libraft/base/random.h"
#include "libraft/disk/read_only.h"
#include "tests/support/fault_env.h"

namespace kv {
namespace {

class Reclaim : public ::testing::Test {
 protected:
  Reclaim() : database_(std::move(*Database::open(&env_, "/state"))) {}

  /// Writes the revisions 1 to `count`, with one row each.
  void fill(std::int64_t count, std::size_t value_bytes) {
    for (std::int64_t revision = 1; revision <= count; ++revision) {
      leveldb::WriteBatch batch;
      batch.Put(slice(record_key({revision, 0})), std::string(value_bytes, 'v'));
      ASSERT_TRUE(database_->write_to_root(batch));
    }
  }
  void remove(std::int64_t from, std::int64_t to) {
    leveldb::WriteBatch batch;
    for (std::int64_t revision = from; revision <= to; ++revision) {
      batch.Delete(slice(record_key({revision, 0})));
    }
    ASSERT_TRUE(database_->write_to_root(batch));
  }
  void reclaim() {
    const auto done = database_->reclaim([] { return true; });
    ASSERT_TRUE(done) << done.error().text();
  }
  std::uint64_t bytes_that_readers_keep() { return *database_->remove_replaced_tables(); }
  bool is_in_a_file(const std::string& text) {
    return std::ranges::any_of(env_.image(), [&](const auto& file) { return file.second.contains(text); });
  }

  static constexpr std::int64_t kRows = 100;
  static constexpr std::size_t kValueBytes = 100'000;

  raft::testing::FaultEnv env_{raft::testing::FaultEnv::Background::kThread};
  std::unique_ptr<Database> database_;
};

TEST_F(Reclaim, ReleasesTheSpaceOfDeletedRows) {
  fill(200, 10'000);
  remove(1, 190);
  reclaim();
  EXPECT_GT(database_->bytes_on_disk(), 100'000U);
  EXPECT_LT(database_->bytes_on_disk(), 200'000U);
}

TEST_F(Reclaim, ReleasesTheSpaceIfThereAreRowsOfOtherTablesBehindTheRecords) {
  leveldb::WriteBatch others;
  others.Put(slice(kSessionPrefix), "session");
  others.Put("u/alice", "user");
  ASSERT_TRUE(database_->write_to_root(others));
  fill(200, 10'000);
  remove(1, 190);
  reclaim();
  EXPECT_LT(database_->bytes_on_disk(), 200'000U);
}

TEST_F(Reclaim, ASnapshotKeepsItsRowsInTablesThatDoNotCountAndAreRemovedAfterIt) {
  fill(kRows, kValueBytes);
  reclaim();
  auto snapshot = std::make_unique<DatabaseSnapshot>(database_->root(), database_->path(), nullptr);
  DatabaseSnapshot& rows = *snapshot;
  rows.seek("");
  remove(kRows - 5, kRows);
  reclaim();
  EXPECT_LT(database_->bytes_on_disk(), kRows * kValueBytes);
  EXPECT_GT(bytes_that_readers_keep(), kRows * kValueBytes);

  for (std::int64_t revision = 1; revision <= kRows; ++revision, rows.next()) {
    ASSERT_TRUE(rows.valid());
    ASSERT_TRUE(*rows.get(record_key({kRows, 0}))) << "does not change the position";
    ASSERT_EQ(rows.key(), record_key({revision, 0}));
  }
  EXPECT_FALSE(rows.valid());
  EXPECT_TRUE(rows.status());
  snapshot.reset();
  EXPECT_EQ(bytes_that_readers_keep(), 0U);
  EXPECT_EQ(database_->size().unused, 0U);
}

TEST_F(Reclaim, ASalvageLeavesOutTheTablesThatOnlyAReaderHasKept) {
  fill(10, 10);
  reclaim();
  const DatabaseSnapshot reader(database_->root(), database_->path(), nullptr);
  remove(1, 5);
  reclaim();
  const auto salvaged =
      *raft::ReadOnlyDatabase::open_damaged(env_, "/state", raft::LogRecoveryMode::kPointInTime);
  DatabaseSnapshot rows(salvaged->database(), "", nullptr);
  rows.seek("");
  EXPECT_EQ(rows.key(), record_key({6, 0}));
}

TEST_F(Reclaim, LeavesNoDeletedRowOfAnyTableWhereverItsTablesAre) {
  for (std::uint64_t seed = 1; seed <= 30; ++seed) {
    SCOPED_TRACE(seed);
    raft::Random random(seed);
    const leveldb::Slice nowhere;
    for (int table = 0; table < 6; ++table) {
      leveldb::WriteBatch batch;
      const std::string prefix =
          std::string(1, "lrsu"[random.below(4)]) + "/" + std::to_string(random.below(10));
      batch.Put(prefix + "a", "kept");
      batch.Put(prefix + "b", "SECRET");
      batch.Put(prefix + "c", "kept");
      ASSERT_TRUE(database_->write_to_root(batch));
      ASSERT_TRUE(is_in_a_file("SECRET"));
      if (random.below(2) == 0) database_->root().CompactRange(&nowhere, &nowhere);
      batch.Clear();
      batch.Delete(prefix + "b");
      ASSERT_TRUE(database_->write_to_root(batch));
      if (random.below(2) == 0) database_->root().CompactRange(&nowhere, &nowhere);
    }
    reclaim();
    ASSERT_FALSE(is_in_a_file("SECRET"));
    if (random.below(3) > 0) continue;
    database_.reset();
    ASSERT_TRUE(remove_database(env_, "/state"));
    database_ = *Database::open(&env_, "/state");
  }
}

TEST_F(Reclaim, ThatIsEndedEarlySaysSo) {
  fill(10, 10);
  EXPECT_EQ(database_->reclaim([] { return false; }).error().code, raft::ErrorCode::kCancelled);
}

TEST_F(Reclaim, OfASmallStoreTakesFewSyncs) {
  fill(2000, 10);
  const std::uint64_t before = env_.syncs();
  reclaim();
  EXPECT_GT(env_.syncs(), before);
  EXPECT_LT(env_.syncs() - before, 20U);
}

}  // namespace
}  // namespace kv
