// The defect with which LevelDB 1.23 brings deleted rows back (libraft/disk/README.md#f5), and what prevents
// and repairs it.
#include <leveldb/write_batch.h>

#include <memory>
#include <string>

#include "libkv/mvcc/database_snapshot.h"
#include "libraft/disk/database.h"
#include "libraft/disk/tables.h"
#include "tests/support/fault_env.h"
#include "tests/unit/mvcc/store_fixture.h"

namespace kv {
namespace {

/// The first row and the deletion of the second fill a table, so the old version of the second begins the
/// next.
class ReturningRow : public ::testing::Test {
 protected:
  static constexpr std::size_t kSmallestTable = 1U << 20U;

  ReturningRow() {
    leveldb::Options options = raft::database_options(&env_);
    options.max_file_size = kSmallestTable;
    database_ = *raft::open_database(options, "/state", raft::LogRecoveryMode::kPointInTime);
    EXPECT_TRUE(database_->Put({}, "a", std::string(kSmallestTable - 1000, 'a')).ok());
    EXPECT_TRUE(database_->Put({}, key_, "old").ok());
    database_->CompactRange(nullptr, nullptr);
  }

  /// Deletes the second row, or replaces it if there is a value.
  void change(const std::string& value = "") {
    EXPECT_TRUE((value.empty() ? database_->Delete({}, key_) : database_->Put({}, key_, value)).ok());
    database_->CompactRange(nullptr, nullptr);
  }
  void change_beside_a_snapshot_of_leveldb(const std::string& value = "") {
    const leveldb::Snapshot* const snapshot = database_->GetSnapshot();
    change(value);
    database_->ReleaseSnapshot(snapshot);
  }
  /// Compacts only the first table, and returns the second row.
  std::string row_after_a_compaction(leveldb::DB& database) const {
    const leveldb::Slice first("a");
    EXPECT_TRUE(database.Put({}, first, "small").ok());
    database.CompactRange(&first, &first);
    std::string value;
    return database.Get({}, key_, &value).IsNotFound() ? "deleted" : value;
  }
  std::unique_ptr<Database> reopen_as_state() {
    database_.reset();
    return *Database::open(&env_, "/state");
  }

  const std::string key_ = std::string(5000, 'k');  // fills a block
  raft::testing::FaultEnv env_{raft::testing::FaultEnv::Background::kThread};
  std::unique_ptr<leveldb::DB> database_;
};

TEST_F(ReturningRow, LevelDbAloneBringsItBackAfterASnapshot) {
  change_beside_a_snapshot_of_leveldb();
  EXPECT_EQ(row_after_a_compaction(*database_), leveldb::kMinorVersion > 23 ? "deleted" : "old");
}

TEST_F(ReturningRow, StaysDeletedAfterADatabaseSnapshot) {
  {
    const DatabaseSnapshot rows(*database_, "/state", nullptr);
    change();
    EXPECT_EQ(*rows.get(key_), "old");
  }
  EXPECT_EQ(row_after_a_compaction(*database_), "deleted");
  database_.reset();
  EXPECT_FALSE(raft::rewrite_of_split_keys(env_, "/state", raft::LogRecoveryMode::kPointInTime)->has_value());
}

TEST_F(ReturningRow, StaysDeletedInTablesThatWereWrittenBesideASnapshot) {
  change_beside_a_snapshot_of_leveldb();
  EXPECT_EQ(row_after_a_compaction(reopen_as_state()->root()), "deleted");
}

TEST_F(ReturningRow, StaysReplacedInTablesThatWereWrittenBesideASnapshot) {
  change_beside_a_snapshot_of_leveldb("new");
  EXPECT_EQ(row_after_a_compaction(reopen_as_state()->root()), "new");
}

using ReturnedRecords = StoreTest;

TEST_F(ReturnedRecords, AreDeletedAgainAfterAStartWithTheSavedIndex) {
  put("kept", "1");
  put("replaced", "1");
  put("deleted", "1");
  const auto before = *store_->rows(kRecordPrefix);
  put("replaced", "2");
  remove("deleted");
  put("last", "1");
  compact(store_->revision());
  compact_all();
  const std::size_t records = stored_records();
  ASSERT_TRUE(store_->save_index(*leveldb::Env::Default()));
  {
    const auto database = raw();
    for (const auto& [key, value] : before) ASSERT_TRUE(database->Put({}, key, value).ok());
  }
  const auto refused = try_open();
  ASSERT_FALSE(refused);
  EXPECT_NE(refused.error().what.find("deleted records have come back"), std::string::npos);

  store_ = *Store::open({.env = leveldb::Env::Default(), .path = directory_.path(), .use_saved_index = true});
  compact_all();
  EXPECT_EQ(store_->view().write_counts().returned, 2U);
  EXPECT_EQ(stored_records(), records);
  reopen();
  EXPECT_EQ(keys_of(range(everything())), "kept last replaced");
}

}  // namespace
}  // namespace kv
