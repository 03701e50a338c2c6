// Compares PooledRows with LevelDB's own iterator, on intact and on damaged tables.
#include "libraft/disk/pooled_rows.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <memory>
#include <string>

#include "libraft/base/random.h"
#include "libraft/disk/database.h"
#include "libraft/disk/env_wrappers.h"
#include "libraft/disk/tables.h"
#include "tests/support/fault_env.h"
#include "tests/support/temporary_directory.h"

namespace raft {
namespace {

class Pooled : public ::testing::Test {
 protected:
  static constexpr std::uint64_t kRows = 600;

  static std::string key_of(std::uint64_t number) { return std::to_string(1000 + number); }
  static std::string row_of(const leveldb::Iterator& at) {
    if (!at.status().ok()) return at.status().ToString() + (at.Valid() ? at.key().ToString() : "");
    return at.Valid() ? at.key().ToString() + at.value().ToString() : "";
  }

  void open(leveldb::Env& env) {
    database_.reset();
    pooled_ = make_pooled_env(&env, 4);
    leveldb::Options options = database_options(pooled_.get());
    options.compression = leveldb::kSnappyCompression;
    leveldb::DB* opened = nullptr;
    ASSERT_TRUE(leveldb::DB::Open(options, directory_.path(), &opened).ok());
    database_.reset(opened);
  }

  /// Writes one table. Some of its blocks are compressed, and some are larger than a read ahead.
  void fill(leveldb::Env& env) {
    open(env);
    for (std::uint64_t number = 0; number < kRows; ++number) {
      std::string value(random_.below(number % 100 == 99 ? 50'000 : 500), 'v');
      if (number / 50 % 2 == 1)
        std::ranges::generate(value, [this] { return static_cast<char>(random_.next()); });
      ASSERT_TRUE(database_->Put({}, key_of(number), value).ok());
    }
    const leveldb::Slice nowhere;
    database_->CompactRange(&nowhere, &nowhere);
  }

  /// Returns whether there was an error.
  bool compare(std::uint64_t seeks) {
    const std::unique_ptr<leveldb::Iterator> plain(database_->NewIterator(scan_options()));
    PooledRows rows(*database_, true);
    for (std::uint64_t seek = 0; seek <= seeks; ++seek) {
      const std::string key = key_of(seek == 0 ? 0 : random_.below(kRows + 1));
      plain->Seek(key);
      rows.seek(key);
      for (std::uint64_t steps = seek == 0 ? kRows : random_.below(200); steps > 0 && plain->Valid();
           --steps) {
        if (row_of(rows.row()) != row_of(*plain)) break;
        plain->Next();
        rows.next();
      }
      EXPECT_EQ(row_of(rows.row()), row_of(*plain)) << "after the seek of " << key;
      std::string wanted;
      std::string found;
      EXPECT_EQ(PooledRows::get(*database_, true, key, found).ToString(),
                database_->Get(scan_options(), key, &wanted).ToString());
      EXPECT_EQ(found, wanted) << key;
    }
    return !rows.row().status().ok();
  }

  Random random_{1};
  testing::TemporaryDirectory directory_;
  testing::FaultEnv disk_{testing::FaultEnv::Background::kThread};
  std::unique_ptr<leveldb::Env> pooled_;
  std::unique_ptr<leveldb::DB> database_;
};

TEST_F(Pooled, RowsAreTheSameAsThoseOfLevelDb) {
  fill(disk_);
  EXPECT_FALSE(compare(100));
}

TEST_F(Pooled, RowsAreTheSameInMappedFiles) {
  fill(*leveldb::Env::Default());
  EXPECT_FALSE(compare(100));
}

TEST_F(Pooled, AFlippedBitInAnyBlockHasTheSameEffectAsInLevelDb) {
  fill(disk_);
  const std::string path = table_path(directory_.path(), tables_in_use(*database_).begin()->first);
  const std::string intact = disk_.content(path);
  for (int round = 0; round < 100; ++round) {
    std::string damaged = intact;
    const std::size_t at = random_.below(intact.size() * 9 / 10);  // the index follows the rows
    damaged[at] = static_cast<char>(damaged[at] ^ (1 << random_.below(8)));
    disk_.set_content(path, damaged);
    open(disk_);
    EXPECT_TRUE(compare(3)) << "byte " << at;
  }
}

TEST_F(Pooled, AScanReadsSeveralBlocksAtOnceAndReportsEachFailedRead) {
  fill(disk_);
  const auto scan = [this] {
    PooledRows rows(*database_, true);
    for (rows.seek(""); rows.row().Valid();) rows.next();
    return rows.row().status();
  };
  const std::uint64_t before = disk_.reads();
  ASSERT_TRUE(scan().ok());
  const std::uint64_t reads = disk_.reads() - before;
  const std::unique_ptr<leveldb::Iterator> plain(database_->NewIterator(scan_options()));
  for (plain->SeekToFirst(); plain->Valid();) plain->Next();
  EXPECT_LT(2 * reads, disk_.reads() - before - reads);
  for (std::uint64_t read = 0; read < reads; ++read) {
    disk_.fail_read(read);
    EXPECT_TRUE(scan().IsIOError()) << read;
  }
}

}  // namespace
}  // namespace raft
