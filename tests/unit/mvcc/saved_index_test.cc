// Starts with the index that was saved when the store was closed.
#include <leveldb/env.h>
#include <leveldb/write_batch.h>

#include <filesystem>
#include <fstream>
#include <random>
#include <string>

#include "tests/unit/mvcc/store_fixture.h"

namespace kv {
namespace {

class SavedIndex : public StoreTest {
 protected:
  static StoreOptions options(const std::string& path, bool use_saved_index) {
    return {
        .env = leveldb::Env::Default(), .path = path, .initial_rows = {}, .use_saved_index = use_saved_index};
  }

  /// Opens the store with and without the saved index, and expects the same state.
  void expect_same() {
    store_.reset();
    const Summary full = summary_of(false);
    const Summary saved = summary_of(true);
    EXPECT_EQ(saved.keys, full.keys);
    EXPECT_EQ(saved.state_hash, full.state_hash);
    EXPECT_EQ(saved.in_use, full.in_use);
    EXPECT_EQ(saved.past, full.past);
  }

  void save() {
    compact_all();
    ASSERT_TRUE(store_->save_index(*leveldb::Env::Default()));
  }

  [[nodiscard]] std::string index_path() const { return directory_.path() + "/index"; }

  void write_keys(int count) {
    for (int i = 0; i < count; ++i) {
      put("k" + std::to_string(i % 1000), std::to_string(i));
      if (i % 7 == 0) remove("k" + std::to_string(i / 2));
    }
  }

 private:
  struct Summary {
    RangeResult keys;
    RangeResult past;
    std::uint64_t state_hash = 0;
    std::uint64_t in_use = 0;
  };

  Summary summary_of(bool use_saved_index) {
    auto opened = Store::open(options(directory_.path(), use_saved_index));
    EXPECT_TRUE(opened) << opened.error().text();
    const ReadView view = (*opened)->view();
    const std::string all(1, '\0');
    const std::int64_t past = std::max((*opened)->compacted_revision(), view.revision() / 2);
    return {.keys = *view.range({.key = all, .range_end = all}),
            .past = *view.range({.key = all, .range_end = all, .limit = 10, .revision = past}),
            .state_hash = (*opened)->state_hash(),
            .in_use = (*opened)->stats().bytes_in_use};
  }
};

TEST_F(SavedIndex, IsTheSameAsTheOneBuiltFromTheRecords) {
  write_keys(3000);
  save();
  expect_same();
}

TEST_F(SavedIndex, OfAnEmptyStore) {
  save();
  expect_same();
}

TEST_F(SavedIndex, LaterRecordsAreRead) {
  write_keys(500);
  save();
  write_keys(700);
  expect_same();
  EXPECT_TRUE(leveldb::Env::Default()->FileExists(index_path()));
}

TEST_F(SavedIndex, IsNotSavedAgainUntilEnoughHasChanged) {
  const auto saved_bytes = [this] {
    EXPECT_TRUE(store_->save_index(*leveldb::Env::Default()));
    std::string bytes;
    EXPECT_TRUE(leveldb::ReadFileToString(leveldb::Env::Default(), index_path(), &bytes).ok());
    return bytes;
  };
  write_keys(500);
  const std::string first = saved_bytes();
  store_.reset();
  store_ = *Store::open(options(directory_.path(), true));
  put("one", "more");
  EXPECT_TRUE(saved_bytes() == first);
  write_keys(50);
  EXPECT_FALSE(saved_bytes() == first);
}

TEST_F(SavedIndex, SavedBeforeACompactionHasBegunIsUsed) {
  write_keys(1500);
  compact(store_->revision());
  ASSERT_TRUE(store_->save_index(*leveldb::Env::Default()));
  expect_same();
  EXPECT_TRUE(leveldb::Env::Default()->FileExists(index_path()));
}

TEST_F(SavedIndex, IsUsedAfterACompaction) {
  write_keys(1500);
  save();
  const std::int64_t saved = store_->revision();
  write_keys(100);
  compact(saved);
  compact_all();
  expect_same();
  EXPECT_TRUE(leveldb::Env::Default()->FileExists(index_path()));
}

TEST_F(SavedIndex, IsIgnoredIfACompactionHasDeletedLaterTombstones) {
  write_keys(500);
  save();
  remove("k499");
  put("k1", "later");
  compact(store_->revision());
  compact_all();
  expect_same();
  EXPECT_FALSE(leveldb::Env::Default()->FileExists(index_path()));
}

TEST_F(SavedIndex, GivesTheSameStateWhereverWritesCompactionsAndSavingAreInterrupted) {
  int used = 0;
  for (std::uint32_t seed = 1; seed <= 40; ++seed) {
    SCOPED_TRACE(seed);
    std::mt19937 random(seed);
    for (int step = 0; step < 40; ++step) {
      const std::string key = "k" + std::to_string(random() % 12);
      const auto choice = random() % 20;
      if (choice < 9) put(key, std::string(2000, 'v'));
      if (choice == 9) remove(key);
      if (const std::int64_t at = store_->revision() - static_cast<std::int64_t>(random() % 12);
          choice == 10 && at > std::max<std::int64_t>(0, store_->compacted_revision())) {
        compact(at);
      }
      const auto more =
          choice < 16 ? store_->compact_some() : store_->save_index_some(*leveldb::Env::Default(), 1);
      ASSERT_TRUE(more) << more.error().text();
    }
    expect_same();
    used += leveldb::Env::Default()->FileExists(index_path()) ? 1 : 0;
    store_ = *Store::open(options(directory_.path(), true));
  }
  EXPECT_GT(used, 10);
}

TEST_F(SavedIndex, IsSavedWhileTheStoreIsWrittenButOnlyAfterEnoughBytes) {
  leveldb::Env& env = *leveldb::Env::Default();
  put("a", std::string(50000, 'v'));
  EXPECT_FALSE(*store_->save_index_some(env, 100000));
  put("b", std::string(50000, 'v'));
  EXPECT_TRUE(*store_->save_index_some(env, 100000));
  EXPECT_FALSE(env.FileExists(index_path()));
  remove("a");
  while (*store_->save_index_some(env, 100000)) put("c", "between the steps");
  expect_same();
  EXPECT_TRUE(env.FileExists(index_path()));
}

TEST_F(SavedIndex, IsSavedAgainWhenALaterTombstoneWasDeleted) {
  leveldb::Env& env = *leveldb::Env::Default();
  ASSERT_TRUE(store_->core()->database->use_generations());
  put("large", std::string(50000, 'v'));
  put("deleted", "v");
  for (const bool deletes : {false, true}) {
    while (*store_->save_index_some(env, 10000)) {
    }
    if (deletes) remove("deleted");
    put("replaced", "v");
    compact(store_->revision());
    compact_all();
    EXPECT_EQ(*store_->save_index_some(env, 10000), deletes);
  }
  while (*store_->save_index_some(env, 10000)) {
  }
  expect_same();
  EXPECT_TRUE(env.FileExists(index_path()));
}

TEST_F(SavedIndex, LeavesNoRecordInGenerationsWhereverTheirDeletionIsInterrupted) {
  ASSERT_TRUE(store_->core()->database->use_generations());
  for (std::uint32_t seed = 1; seed <= 10; ++seed) {
    SCOPED_TRACE(seed);
    std::mt19937 random(seed);
    for (int step = 0; step < 60; ++step) {
      const std::string key = "k" + std::to_string(random() % 12);
      const auto choice = random() % 30;
      if (choice < 15) put(key, std::string(random() % 1000, 'v'));
      if (choice == 15) remove(key);
      if (choice >= 16 && choice < 20 && store_->revision() > store_->compacted_revision())
        compact(store_->revision());
      ASSERT_TRUE(choice < 20 || choice >= 28 || store_->compact_some());
      ASSERT_TRUE(choice != 28 || store_->save_index(*leveldb::Env::Default()));
      if (choice != 29) continue;
      expect_same();
      store_ = *Store::open(options(directory_.path(), true));
    }
    put("last", "v");
    compact(store_->revision());
    compact_all();
    ASSERT_TRUE(store_->core()->database->reclaim([] { return true; }))
        << "checks the sizes of the dead rows";
    ASSERT_EQ(stored_records(), store_->view().keys());
  }
}

TEST_F(SavedIndex, IsIgnoredIfItIsDamaged) {
  write_keys(500);
  save();
  std::string bytes;
  ASSERT_TRUE(leveldb::ReadFileToString(leveldb::Env::Default(), index_path(), &bytes).ok());
  for (const std::size_t at : {std::size_t{0}, std::size_t{20}, bytes.size() / 2, bytes.size() - 1}) {
    std::string damaged = bytes;
    damaged[at] = static_cast<char>(damaged[at] ^ 1);
    ASSERT_TRUE(leveldb::WriteStringToFile(leveldb::Env::Default(), damaged, index_path()).ok());
    expect_same();
    EXPECT_FALSE(leveldb::Env::Default()->FileExists(index_path())) << at;
  }
  for (std::size_t size = 0; size < bytes.size(); size += 1 + bytes.size() / 10) {
    ASSERT_TRUE(
        leveldb::WriteStringToFile(leveldb::Env::Default(), bytes.substr(0, size), index_path()).ok());
    expect_same();
  }
}

TEST_F(SavedIndex, IsNotUsedForADatabaseThatHasLostItsEndMark) {
  write_keys(100);
  save();
  std::string newer;
  ASSERT_TRUE(leveldb::ReadFileToString(leveldb::Env::Default(), index_path(), &newer).ok());
  const raft::testing::TemporaryDirectory other;
  {
    auto store = *Store::open(options(other.path(), false));
    store->begin_request();
    store->put("other", "history", 0);
    store->end_request();
    ASSERT_TRUE(store->commit({.index = raft::Index(1), .term = raft::Term(1)}));
  }
  ASSERT_TRUE(leveldb::WriteStringToFile(leveldb::Env::Default(), newer, other.path() + "/index").ok());
  const auto store = Store::open(options(other.path(), true));
  ASSERT_TRUE(store) << store.error().text();
  EXPECT_EQ((*store)->view().keys(), 1U);
}

TEST_F(SavedIndex, DamagedRecordsAreFoundAfterTheStart) {
  write_keys(2000);
  compact(100);  // so that the next start also looks for compacted records
  save();
  {
    leveldb::WriteBatch damage;
    damage.Put(record_key({500, 0}), "damaged");
    ASSERT_TRUE(store_->core()->database->write_to_root(damage));
  }
  store_.reset();
  auto store = Store::open(options(directory_.path(), true));
  ASSERT_TRUE(store) << store.error().text();
  raft::Result<bool> more = true;
  while (more && *more) more = (*store)->compact_some();
  ASSERT_FALSE(more);
  EXPECT_EQ(more.error().code, raft::ErrorCode::kCorruption);
}

TEST_F(SavedIndex, TheCheckAfterTheStartNamesATableWithASkippedBlock) {
  write_keys(2000);
  reopen();  // flushes the log into a table
  save();
  store_.reset();
  std::string table;
  for (const auto& file : std::filesystem::directory_iterator(directory_.path())) {
    if (file.path().extension() == ".ldb" && file.file_size() > 50'000) table = file.path().string();
  }
  std::fstream(table).seekp(static_cast<std::streamoff>(std::filesystem::file_size(table) / 2)) << "damaged";
  auto store = Store::open(options(directory_.path(), true));
  ASSERT_TRUE(store) << store.error().text();
  raft::Result<bool> more = true;
  while (more && *more) more = (*store)->compact_some();
  ASSERT_FALSE(more);
  EXPECT_EQ(more.error().where, table);
}

}  // namespace
}  // namespace kv
