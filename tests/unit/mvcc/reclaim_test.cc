// Releasing the disk space of deleted rows: the result, and the number of syncs that it takes.
#include <gtest/gtest.h>
#include <leveldb/db.h>
#include <leveldb/write_batch.h>

#include <memory>
#include <string>

#include "libkv/mvcc/database.h"
#include "libkv/mvcc/database_snapshot.h"
#include "libkv/mvcc/record.h"
#include "libkv/mvcc/slice.h"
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
      ASSERT_TRUE(database_->write(batch));
    }
  }
  void remove(std::int64_t from, std::int64_t to) {
    leveldb::WriteBatch batch;
    for (std::int64_t revision = from; revision <= to; ++revision) {
      batch.Delete(slice(record_key({revision, 0})));
    }
    ASSERT_TRUE(database_->write(batch));
  }
  void reclaim() {
    const auto done = database_->reclaim([] { return true; });
    ASSERT_TRUE(done) << done.error().text();
  }
  /// LevelDB removes the others whenever it has written a table.
  std::uint64_t bytes_of_used_files() {
    const leveldb::Slice nowhere;
    database_->rows().CompactRange(&nowhere, &nowhere);
    return database_->bytes_on_disk();
  }

  // More than one iterator reads.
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
  ASSERT_TRUE(database_->write(others));
  fill(200, 10'000);
  remove(1, 190);
  reclaim();
  EXPECT_LT(database_->bytes_on_disk(), 200'000U);
}

TEST_F(Reclaim, ASnapshotThatIsBeingReadReleasesRewrittenTablesAndKeepsItsRows) {
  fill(kRows, kValueBytes);
  reclaim();
  DatabaseSnapshot rows(database_->rows(), database_->path(), nullptr);
  rows.seek("");
  remove(kRows - 5, kRows);
  reclaim();
  EXPECT_GT(database_->bytes_on_disk(), 2 * kRows * kValueBytes);

  for (std::int64_t revision = 1; revision <= kRows; ++revision, rows.next()) {
    ASSERT_TRUE(rows.valid());
    ASSERT_EQ(rows.key(), record_key({revision, 0}));
  }
  EXPECT_FALSE(rows.valid());
  EXPECT_TRUE(rows.status());
  EXPECT_LT(bytes_of_used_files(), (kRows + 5) * kValueBytes);
}

TEST_F(Reclaim, ALongScanReleasesRewrittenTables) {
  fill(kRows, kValueBytes);
  reclaim();
  std::int64_t revision = 0;
  ASSERT_TRUE(
      database_->scan("", [&](std::string_view key, std::string_view) -> raft::Result<Database::Step> {
        EXPECT_EQ(key, record_key({++revision, 0}));
        if (revision == 1) {
          reclaim();
          EXPECT_GT(bytes_of_used_files(), 2 * kRows * kValueBytes);
        } else if (revision == kRows) {
          EXPECT_LT(bytes_of_used_files(), (kRows + 5) * kValueBytes);
        }
        return Database::Step{};
      }));
  EXPECT_EQ(revision, kRows);
}

TEST_F(Reclaim, OfUnmergedFilesWritesNoneIfAllAreMerged) {
  const auto merge = [this] {
    ASSERT_TRUE(database_->reclaim([] { return true; }, 200, Database::Files::kUnmerged));
  };
  const auto tables = [this] {
    std::string list;
    database_->rows().GetProperty("leveldb.sstables", &list);
    return list;
  };
  fill(200, 10'000);
  merge();
  remove(1, 190);
  merge();
  EXPECT_LT(database_->bytes_on_disk(), 200'000U);
  const std::string before = tables();
  merge();
  EXPECT_EQ(tables(), before);
  reclaim();
  EXPECT_NE(tables(), before);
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
