// A state in generations has the same rows as a map, whatever is copied, read or interrupted meanwhile.
#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <map>
#include <thread>

#include "libkv/mvcc/storage/catalog.h"
#include "libkv/mvcc/storage/database.h"
#include "libkv/mvcc/storage/row_batch.h"
#include "libraft/base/random.h"
#include "libraft/disk/fail_stop_env.h"
#include "tests/support/fault_env.h"

namespace kv {
namespace {

class GenerationsTest : public ::testing::Test {
 protected:
  using Rows = std::map<std::string, std::string>;
  using Disk = raft::testing::FaultEnv;

  GenerationsTest() { reopen(); }

  void reopen() {
    database_.reset();
    auto opened = Database::open(&env_, "/state", write_buffer_bytes_);
    ASSERT_TRUE(opened) << opened.error().text();
    database_ = std::move(*opened);
  }
  void begin() { ASSERT_TRUE(database_->use_generations()); }

  void put(const std::string& key, const std::string& value) {
    batch_.put(key, value);
    model_[key] = value;
  }
  void remove(const std::string& key) {
    batch_.remove(key, model_[key].size());
    model_.erase(key);
  }
  /// Like the store, but keeps only the last end mark.
  void commit() {
    if (!mark_.empty()) remove(mark_);
    put(mark_ = mark_key(revision_, ++batches_), "mark");
    const auto written = database_->write(batch_);
    ASSERT_TRUE(written) << written.error().text();
  }
  /// A value whose beginning can be found in a compressed table.
  static std::string value_of(std::size_t bytes) { return "VALUE" + std::string(bytes - 5, 'v'); }
  void append(int count, const std::string& value = value_of(500)) {
    for (int i = 0; i < count; ++i) {
      put(record_key({++revision_, 0}), value);
      commit();
    }
  }
  void remove_records(std::int64_t step) {
    for (std::int64_t revision = 2; revision <= revision_; revision += step)
      remove(record_key({revision, 0}));
    commit();
  }
  void write_randomly(raft::Random& random) {
    for (std::uint64_t i = random.below(6); i > 0 && !model_.empty(); --i) {
      const std::string key = std::next(model_.begin(), static_cast<int>(random.below(model_.size())))->first;
      if (key != mark_) remove(key);
    }
    const std::uint64_t changes = random.below(8) == 0 ? 12 : random.below(3);
    if (changes > 0) ++revision_;
    for (std::uint32_t sub = 0; sub < changes; ++sub)
      put(record_key({revision_, sub}), std::string(random.below(600), 'v'));
    put(std::string(1, "clsu"[random.below(4)]) + "/" + std::to_string(random.below(5)),
        std::to_string(batches_));
    commit();
  }

  static bool always() { return true; }
  void collect_all() {
    raft::Result<bool> more = true;
    while (more.value_or(false)) more = database_->collect_garbage(always);
    ASSERT_TRUE(more) << more.error().text();
  }

  static Rows rows_of(DatabaseSnapshot& snapshot) {
    Rows rows;
    for (snapshot.seek(""); snapshot.valid(); snapshot.next()) {
      EXPECT_TRUE(rows.empty() || rows.rbegin()->first < snapshot.key());
      rows.emplace(snapshot.key(), snapshot.value());
    }
    EXPECT_TRUE(snapshot.status());
    return rows;
  }
  static Rows rows_in(leveldb::Env& env, Database::Access access) {
    const auto opened = Database::open(&env, "/state", access);
    EXPECT_TRUE(opened) << opened.error().text();
    return opened ? rows_of(*(*opened)->snapshot()) : Rows();
  }
  void expect_model() {
    const auto snapshot = database_->snapshot();
    ASSERT_EQ(rows_of(*snapshot), model_);
    ASSERT_EQ(snapshot->last(kRecordPrefix).value()->first, mark_);
    for (const auto& [key, value] : model_) ASSERT_EQ(*database_->get(key), value);
  }
  std::vector<std::string> files_with(const std::string& text) {
    std::vector<std::string> paths;
    for (const auto& [path, content] : disk_.image()) {
      if (content.contains(text)) paths.push_back(path);
    }
    return paths;
  }

  Disk disk_{Disk::Background::kThread};
  raft::FailStopEnv env_{&disk_};
  std::size_t write_buffer_bytes_ = 1024;
  std::unique_ptr<Database> database_;
  RowBatch batch_;
  Rows model_;
  std::string mark_;
  std::int64_t revision_ = 1;
  std::uint64_t batches_ = 0;
};

class RandomGenerations : public GenerationsTest, public ::testing::WithParamInterface<std::uint64_t> {};

TEST_P(RandomGenerations, HaveTheRowsOfTheModel) {
  raft::Random random(GetParam());
  append(60);
  begin();
  std::vector<std::pair<std::unique_ptr<DatabaseSnapshot>, Rows>> readers;
  const auto write_meanwhile = [&] {
    for (std::uint64_t i = random.below(4); i > 0; --i) write_randomly(random);
    return random.below(10) > 0;
  };
  const auto expect_done = [](const auto& result) {
    EXPECT_TRUE(result || result.error().code == raft::ErrorCode::kCancelled) << result.error().text();
  };
  for (int step = 0; step < 80 && !HasFailure(); ++step) {
    SCOPED_TRACE(step);
    write_randomly(random);
    const std::uint64_t action = random.below(20);
    if (action < 8) expect_done(database_->collect_garbage(write_meanwhile));
    if (action == 8) expect_done(database_->reclaim(write_meanwhile));
    if (action == 9 || action == 10) readers.emplace_back(database_->snapshot(), model_);
    if (action == 11 || action == 12) {
      EXPECT_EQ(rows_in(disk_, action == 11 ? Database::Access::kRead : Database::Access::kSalvage), model_);
    }
    if (action >= 18) {
      for (const auto& [snapshot, rows] : std::exchange(readers, {})) EXPECT_EQ(rows_of(*snapshot), rows);
    }
    if (action == 19) reopen();
    expect_model();
  }
}
INSTANTIATE_TEST_SUITE_P(Seeds, RandomGenerations, ::testing::Range<std::uint64_t>(1, 13));

TEST_F(GenerationsTest, CanBeWrittenCopiedAndReadByDifferentThreads) {
  append(20);
  begin();
  std::atomic<bool> is_done = false;
  std::thread collector([&] {
    while (!is_done) collect_all();
  });
  std::thread reader([&] {
    while (!is_done) {
      const auto snapshot = database_->snapshot();
      const Rows rows = rows_of(*snapshot);
      EXPECT_EQ(std::ranges::count(rows, "mark", &Rows::value_type::second), 1);
      EXPECT_EQ(rows_of(*snapshot), rows);
    }
  });
  raft::Random random(1);
  for (int i = 0; i < 300; ++i) {
    write_randomly(random);
    EXPECT_TRUE(i % 20 != 0 || database_->sync());
  }
  is_done = true;
  collector.join();
  reader.join();
  reopen();
  expect_model();
}

TEST_F(GenerationsTest, RewriteNoRecordForLeasesOrAFewDeletions) {
  begin();
  for (int i = 0; i < 40; ++i) {
    put("l/" + std::to_string(i), "lease");
    append(1, value_of(2000));
  }
  ASSERT_TRUE(database_->sync());
  const auto tables = files_with("VALUE");
  remove_records(5);
  collect_all();
  EXPECT_EQ(files_with("VALUE"), tables);
}

TEST_F(GenerationsTest, AreCopiedUntilLessThanAThirdIsDead) {
  begin();
  append(200, value_of(1000));
  remove_records(2);
  collect_all();
  const auto rows = [this](const std::string& path) {
    return Database::open(&disk_, path, Database::Access::kRead);
  };
  std::size_t records = 0;
  for (const std::string& path : database_->directories()) {
    if (path != "/state")
      records += static_cast<std::size_t>(std::ranges::count(rows_of(*rows(path).value()->snapshot()),
                                                             value_of(1000), &Rows::value_type::second));
  }
  EXPECT_LE(records, 155U) << "100 are live, and the newest generation is not copied";
  EXPECT_GT(records, 120U);
}

TEST_F(GenerationsTest, ACopyOfSeveralTablesIsNoDatabaseUntilItIsComplete) {
  write_buffer_bytes_ = 256U << 10U;
  reopen();
  begin();
  append(1500, value_of(1000));
  remove_records(10);
  int partial = 0;
  const auto look = [&] {
    EXPECT_EQ(rows_in(disk_, Database::Access::kRead), model_);
    const std::string last = generation_path("/state", generation_numbers(disk_, "/state").value().back());
    const bool has_second_table = disk_.FileExists(last + "/000003.ldb");
    partial += has_second_table && !disk_.FileExists(last + "/CURRENT") ? 1 : 0;
    return true;
  };
  ASSERT_TRUE(database_->reclaim(look));
  EXPECT_GE(partial, 2);
  EXPECT_EQ(database_->size().dead, 0U);
  reopen();
  expect_model();
}

TEST_F(GenerationsTest, ACursorFindsARowDeadThatWasDeletedBeforeItsLastSeek) {
  begin();
  append(5);
  RowCursor rows(*database_, kRecordPrefix);
  ASSERT_EQ(rows.key(), record_key({2, 0}));
  remove(record_key({3, 0}));
  commit();
  rows.seek(record_key({3, 0}));
  EXPECT_EQ(rows.key(), record_key({4, 0}));
}

TEST_F(GenerationsTest, AreCompressedButCountTheirPlainBytes) {
  begin();
  append(10, value_of(100'000));
  std::size_t bytes = 0;
  for (const auto& [path, content] : disk_.image()) bytes += content.size();
  EXPECT_LT(bytes, 200'000U);
  EXPECT_GT(database_->bytes_on_disk(), 1'000'000U);
}

TEST_F(GenerationsTest, ASalvageLosesOnlyTheDamagedBlockOfACompressedTable) {
  write_buffer_bytes_ = 1U << 20U;
  reopen();
  begin();
  append(100, value_of(5000));
  ASSERT_TRUE(database_->reclaim(always));
  database_.reset();
  const std::string table = files_with("VALUE").front();
  std::string content = disk_.content(table);
  disk_.set_content(table, content.substr(0, content.size() - 60));
  EXPECT_EQ(rows_in(disk_, Database::Access::kSalvage), model_) << "without the index";
  content[content.find("VALUE")] = 'w';
  disk_.set_content(table, content);
  model_.erase(record_key({2, 0}));
  EXPECT_EQ(rows_in(disk_, Database::Access::kSalvage), model_);
}

TEST_F(GenerationsTest, TakeOverTheHistoryOfTheRootButNotFromItsReader) {
  append(100);
  begin();
  auto reader = database_->snapshot();
  collect_all();
  EXPECT_LT(database_->size().unused, 10'000U) << "one piece";
  ASSERT_TRUE(database_->reclaim(always));
  EXPECT_LT(database_->bytes_on_disk(), 75'000U) << "the quota counts each row once";
  EXPECT_GT(*database_->remove_replaced_tables(), 50'000U);
  EXPECT_EQ(rows_of(*reader), model_);
  reader.reset();
  EXPECT_EQ(*database_->remove_replaced_tables(), 0U);
  for (const std::string& path : files_with("VALUE")) EXPECT_TRUE(path.contains("/generation-")) << path;
  expect_model();
}

TEST_F(GenerationsTest, ReclaimLeavesNoDeletedValueOfAnyTableInAnyFile) {
  append(1, "SECRET in the root");
  begin();
  append(49);
  put("s/1", "SECRET that reaches the root");
  append(1, "SECRET");
  append(49);
  put("s/2", "SECRET that is only in the journal");
  append(1, "SECRET in the newest generation");
  remove("s/1");
  remove("s/2");
  remove_records(50);
  ASSERT_GE(files_with("SECRET").size(), 3U);
  ASSERT_TRUE(database_->reclaim(always));
  EXPECT_EQ(files_with("SECRET"), std::vector<std::string>());
  expect_model();
}

TEST_F(GenerationsTest, AMissingFileIsDamageAndNothingIsRemoved) {
  begin();
  append(50);
  database_.reset();
  const auto whole = disk_.image();
  for (const auto& [path, content] : whole) {
    if (path.ends_with("/LOCK")) continue;
    auto files = whole;
    files.erase(path);
    disk_.restore(files);
    const auto records = files_with("VALUE");
    const auto opened = Database::open(&disk_, "/state");
    ASSERT_FALSE(opened) << path;
    EXPECT_EQ(opened.error().code, raft::ErrorCode::kCorruption) << opened.error().text();
    EXPECT_EQ(files_with("VALUE"), records);
  }
  disk_.restore(whole);
  reopen();
  expect_model();
}

TEST_F(GenerationsTest, FilesThatViolateAnInvariantAreDamageAndCanBeSalvaged) {
  begin();
  append(3);
  database_.reset();
  const auto whole = disk_.image();
  const Generation only{.number = 1, .first = std::string(kRecordPrefix)};
  only.usage->add({.bytes = 0, .dead = 1'000'000});
  for (const TableRow& row : {catalog_row(kRecordPrefix, {only, only}), catalog_row(mark_key(99, 99), {only}),
                              *only.usage->take_changed_row(1)}) {
    disk_.restore(whole);
    reopen();
    ASSERT_TRUE(database_->root().Put({}, row.first, row.second).ok());
    database_.reset();
    const auto opened = Database::open(&disk_, "/state");
    ASSERT_FALSE(opened);
    EXPECT_EQ(opened.error().code, raft::ErrorCode::kCorruption) << opened.error().text();
    EXPECT_EQ(rows_in(disk_, Database::Access::kSalvage), model_);
  }
}

TEST_F(GenerationsTest, ACallerThatViolatesAnInvariantAborts) {
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  begin();
  append(3);
  const auto write_below_the_last_key = [&] {
    put(record_key({2, 1}), "late");
    commit();
  };
  const auto delete_more_than_exists = [&] {
    batch_.remove(record_key({2, 0}), 1'000'000);
    EXPECT_TRUE(database_->write(batch_));
  };
  const auto copy_during_a_copy = [&] {
    EXPECT_TRUE(database_->reclaim([&] { return database_->reclaim(always).has_value(); }));
  };
  EXPECT_DEATH(write_below_the_last_key(), "check failed: .*last_key_");
  EXPECT_DEATH(delete_more_than_exists(), "check failed: .*has_valid_size");
  EXPECT_DEATH(copy_during_a_copy(), "check failed: .*deleted_during_copy_");
}

TEST_F(GenerationsTest, ADamagedTableIsNeitherCopiedNorRemoved) {
  begin();
  append(50);
  remove_records(2);
  database_.reset();
  const std::string table = files_with("VALUE").front();
  std::string content = disk_.content(table);
  content[content.find("VALUE")] = 'w';
  disk_.set_content(table, content);
  reopen();
  EXPECT_EQ(database_->reclaim(always).error().code, raft::ErrorCode::kCorruption);
  EXPECT_EQ(files_with("wALUE"), std::vector{table});
  EXPECT_EQ(database_->get(record_key({3, 0})).error().where, table);

  for (std::int64_t revision = 3; revision <= revision_; revision += 2) remove(record_key({revision, 0}));
  commit();
  collect_all();
  EXPECT_EQ(files_with("wALUE"), std::vector{table});
  EXPECT_LE(database_->directories().size(), 3U) << "the others are removed";
}

TEST_F(GenerationsTest, ASalvageFindsAllRecordsWithoutTheCatalog) {
  begin();
  append(50);
  remove_records(2);
  const auto keeps_overlapping_generations = database_->snapshot();
  ASSERT_TRUE(database_->reclaim(always));
  auto files = disk_.image();
  std::erase_if(files, [](const auto& file) {
    return file.first.ends_with(".ldb") && !file.first.contains("generation");
  });
  Disk damaged(Disk::Background::kThread);
  damaged.restore(files);
  EXPECT_EQ(rows_in(damaged, Database::Access::kSalvage), model_) << "the journal has the deletions";
}

TEST_F(GenerationsTest, TheLogFileIsSyncedOnlyAtTheEnd) {
  begin();
  const std::uint64_t syncs = disk_.syncs();
  append(5);
  EXPECT_EQ(disk_.syncs(), syncs);
  database_.reset();
  raft::Random random(1);
  disk_.power_on(raft::testing::Loss::kEverything, random);
  reopen();
  expect_model();
}

/// The kernel writes the log files of a generation in any order, or not at all.
TEST_F(GenerationsTest, APowerFailureLeavesAPrefixAlsoIfOnlyTheNewerLogFileWasWritten) {
  write_buffer_bytes_ = 64U << 10U;
  reopen();
  begin();
  disk_.record_states();
  append(6, std::string(70'000, 'v'));
  database_.reset();
  for (Disk::DiskState files : disk_.recorded_states()) {
    const auto older = std::ranges::find_if(files.files, [](const auto& file) {
      return file.first.contains("generation") && file.first.ends_with(".log");
    });
    older->second.bytes = older->second.synced;
    Disk after(Disk::Background::kThread);
    after.restore_state(files);
    std::int64_t revision = 1;
    for (const auto& [key, value] : rows_in(after, Database::Access::kRead))
      ASSERT_TRUE(value == "mark" || key == record_key({++revision, 0}));
  }
}

}  // namespace
}  // namespace kv
