// What this project relies on although LevelDB's headers do not promise it
// (libraft/disk/README.md#reliances).
#include <gtest/gtest.h>
#include <leveldb/db.h>
#include <leveldb/write_batch.h>

#include <memory>
#include <string>

#include "libraft/disk/database.h"
#include "libraft/disk/log_format.h"
#include "libraft/disk/tables.h"
#include "tests/support/fault_env.h"

namespace raft {
namespace {

class LevelDb : public ::testing::Test {
 protected:
  void put(const std::string& key, const std::string& value) {
    ASSERT_TRUE(database_->Put({}, key, value).ok());
  }
  void flush() {
    const leveldb::Slice nowhere;
    database_->CompactRange(&nowhere, &nowhere);
  }
  std::string log_file() { return list_log_files(env_, "/db")->back().path; }
  std::string first_table() { return table_path("/db", tables_in_use(*database_).begin()->first); }

  testing::FaultEnv env_{testing::FaultEnv::Background::kThread};
  std::unique_ptr<leveldb::DB> database_ =
      *open_database(database_options(&env_), "/db", LogRecoveryMode::kPointInTime);
};

TEST_F(LevelDb, ItsListOfTablesAndItsManifestNameTheFilesInUse) {
  put("a\n 7:7[", "1");
  put("z", "1");
  flush();
  const std::uint64_t replaced = tables_in_use(*database_).begin()->first;
  put("m", "1");
  database_->CompactRange(nullptr, nullptr);
  const auto tables = tables_in_use(*database_);
  const Manifest manifest = *load_manifest(env_, "/db");
  ASSERT_EQ(tables.size(), 1U);
  ASSERT_EQ(manifest.tables.size(), 1U);
  const auto [number, bytes] = *tables.begin();
  EXPECT_EQ(env_.content(table_path("/db", number)).size(), bytes);
  EXPECT_EQ(manifest.tables.at(number).bytes, bytes);
  EXPECT_EQ(manifest.tables.at(number).first_key, "a\n 7:7[");
  EXPECT_EQ(manifest.tables.at(number).last_key, "z");
  EXPECT_TRUE(manifest.replaced.contains(replaced));

  EXPECT_TRUE(check_database_files(env_, "/db"));
  ASSERT_TRUE(env_.RemoveFile(first_table()).ok());
  EXPECT_EQ(check_database_files(env_, "/db").error().where, first_table());
}

TEST_F(LevelDb, AnIteratorKeepsItsRowsAndTablesButNoOldVersionsInNewTables) {
  put("k", "old version");
  flush();
  const std::string kept = first_table();
  std::unique_ptr<leveldb::Iterator> rows(database_->NewIterator(scan_options()));
  put("k", "new version");
  database_->CompactRange(nullptr, nullptr);
  EXPECT_FALSE(env_.content(first_table()).contains("old version"));
  rows->SeekToFirst();
  EXPECT_EQ(rows->value().ToString(), "old version");
  rows.reset();
  EXPECT_TRUE(env_.FileExists(kept));
  flush();
  EXPECT_FALSE(env_.FileExists(kept));
}

TEST_F(LevelDb, AnIteratorSkipsADamagedBlockAndRemembersTheError) {
  put("a", std::string(10'000, 'a'));
  put("b", "intact");
  flush();
  const std::string table = first_table();
  database_.reset();
  std::string bytes = env_.content(table);
  bytes[100] ^= 1;
  env_.set_content(table, bytes);
  database_ = *open_database(database_options(&env_), "/db", LogRecoveryMode::kPointInTime);
  const std::unique_ptr<leveldb::Iterator> rows(database_->NewIterator(scan_options()));
  rows->SeekToFirst();
  ASSERT_TRUE(rows->Valid());
  EXPECT_EQ(rows->key().ToString(), "b");
  EXPECT_TRUE(rows->status().IsCorruption());
}

TEST_F(LevelDb, ABatchIsOneRecordOfItsApproximateSize) {
  leveldb::WriteBatch batch;
  batch.Put("a", std::string(100'000, 'a'));
  batch.Delete("b");
  ASSERT_TRUE(database_->Write({}, &batch).ok());
  std::size_t bytes = 0;
  const auto measure = [&bytes](std::string_view record, std::uint64_t /*begin*/) { bytes = record.size(); };
  EXPECT_EQ(read_log_tail(env_.content(log_file()), RecordEnd::kAnyByte, measure).records, 1U);
  EXPECT_EQ(bytes, batch.ApproximateSize());
}

TEST_F(LevelDb, AnEmptySyncedBatchSyncsTheEarlierOnes) {
  put("k", "v");
  leveldb::WriteBatch nothing;
  leveldb::WriteOptions synced;
  synced.sync = true;
  ASSERT_TRUE(database_->Write(synced, &nothing).ok());
  const auto file = env_.current_state().files.at(log_file());
  EXPECT_EQ(file.synced, file.bytes);
}

}  // namespace
}  // namespace raft
