// Damage to a log is found and named, and does not hide the entries that are still readable.
#include "libraft/log/inspect.h"

#include <gtest/gtest.h>
#include <leveldb/db.h>

#include <algorithm>
#include <memory>
#include <numeric>
#include <set>
#include <utility>

#include "libraft/disk/database.h"
#include "libraft/disk/read_only.h"
#include "tests/support/log_script.h"

namespace raft {
namespace {

using testing::entry;
using testing::kLogPath;
using testing::LogOnDisk;

class InspectLog : public ::testing::Test {
 protected:
  /// Writes a log with three segments, which contain the entries 1 to 4, 5 to 8 and 9 to 12.
  void SetUp() override {
    LogOnDisk log(disk_, 850);
    ASSERT_TRUE(log.open());
    for (last_ = 1; last_ < 12; ++last_) append(log);
    append(log);
    log.close();
    image_ = disk_.image();
  }

  void append(LogOnDisk& log) const {
    ASSERT_TRUE(log.run(LogBatch{.entries = {entry(last_, 1, payload(last_))}, .commit = Index(last_ - 1)}));
  }

  static std::string payload(std::uint64_t index) {
    return "entry " + std::to_string(index) + std::string(50, 'x');
  }

  /// Returns the entries that a file contains, according to the payloads in it.
  std::set<std::uint64_t> entries_in(const std::string& path) const {
    std::set<std::uint64_t> found;
    for (std::uint64_t index = 1; index <= last_; ++index) {
      if (image_.at(path).find(payload(index)) != std::string::npos) found.insert(index);
    }
    return found;
  }

  /// Inspects the log. `damaged` is the file that is not as it was written.
  void inspect(const std::string& damaged, const std::string& context) {
    std::set<std::uint64_t> seen;
    const auto found = inspect_log(disk_, kLogPath, [&](const Entry& each) {
      EXPECT_TRUE(seen.empty() || *seen.rbegin() < each.index.value()) << context;
      EXPECT_EQ(each.bytes(), payload(each.index.value())) << context;
      seen.insert(each.index.value());
    });
    ASSERT_TRUE(found) << context << ": " << found.error().text();
    if (!found->damage) {
      // Harmless, or taken for an incomplete last write.
      EXPECT_GE(seen.size(), last_ - 1) << context;
      return;
    }
    ++damaged_;
    EXPECT_TRUE(found->damage->code == ErrorCode::kCorruption) << context;
    EXPECT_FALSE(found->damage->where.empty()) << context;
    const auto lost = entries_in(damaged);
    for (std::uint64_t index = 1; index <= last_; ++index) {
      EXPECT_TRUE(seen.contains(index) || lost.contains(index))
          << context << ": entry " << index << " is lost";
    }
    for (const auto& [first, last] : found->missing) {
      for (Index index = first; index <= last; index = index.next())
        EXPECT_FALSE(seen.contains(index.value()));
    }
    const Index expected = found->log.record.last;
    std::uint64_t missing = 0;
    for (const auto& [first, last] : found->missing) missing += last - first + 1;
    if (found->end_is_known) {
      ++known_ends_;
      EXPECT_EQ(seen.size() + missing, last_) << context;
    }
    if (found->log.record.sequence > 0 && expected.value() == last_) {
      EXPECT_EQ(seen.size() + missing, last_) << context;
    }
  }

  void change(const std::string& path, const std::string& bytes, const std::string& context) {
    disk_.restore(image_);
    disk_.set_content(path, bytes);
    inspect(path, path + " " + context);
  }

  testing::FaultEnv disk_;
  std::map<std::string, std::string> image_;
  std::uint64_t last_ = 0;
  int damaged_ = 0;
  int known_ends_ = 0;
};

TEST_F(InspectLog, TheEndOfALogIsReadWithoutItsOlderSegments) {
  const auto indexes = [this](const LogEnd& end) {
    std::vector<std::uint64_t> seen;
    const auto found =
        inspect_log(disk_, kLogPath, [&](const Entry& each) { seen.push_back(each.index.value()); }, end);
    if (!found || found->damage) seen.assign(1, 0);
    return seen;
  };
  for (std::uint64_t first = 1; first <= last_; ++first) {
    std::vector<std::uint64_t> expected(last_ + 1 - first);
    std::iota(expected.begin(), expected.end(), first);
    EXPECT_EQ(indexes({.from = Index(first)}), expected);
    EXPECT_EQ(indexes({.from = {}, .count = expected.size()}), expected);
  }
  for (const auto& [path, bytes] : image_) {
    if (!entries_in(path).contains(1)) continue;
    ASSERT_TRUE(disk_.RemoveFile(path).ok());
  }
  EXPECT_EQ(indexes({.from = Index(11)}), (std::vector<std::uint64_t>{11, 12}));
  EXPECT_EQ(indexes({.from = Index(2)}), std::vector<std::uint64_t>{0});
}

TEST_F(InspectLog, AFlippedBitAnywhere) {
  for (const auto& [path, bytes] : image_) {
    for (std::size_t at = 0; at < bytes.size(); at += 5) {
      std::string flipped = bytes;
      flipped[at] = static_cast<char>(flipped[at] ^ (1 << (at % 8)));
      change(path, flipped, "byte " + std::to_string(at));
    }
  }
  EXPECT_GT(damaged_, 100);
  EXPECT_GT(known_ends_, damaged_ / 2);
}

TEST_F(InspectLog, ATruncatedFile) {
  for (const auto& [path, bytes] : image_) {
    for (std::size_t keep = 0; keep < bytes.size(); keep += 31) {
      disk_.restore(image_);
      disk_.set_content(path, bytes.substr(0, keep));
      std::set<std::uint64_t> seen;
      const auto found =
          inspect_log(disk_, kLogPath, [&](const Entry& each) { seen.insert(each.index.value()); });
      const std::string context = path + " cut at byte " + std::to_string(keep);
      ASSERT_TRUE(found) << context << ": " << found.error().text();
      const auto lost = entries_in(path);
      for (std::uint64_t index = 1; index <= last_; ++index) {
        EXPECT_TRUE(seen.contains(index) || lost.contains(index))
            << context << ": entry " << index << " is lost";
      }
      EXPECT_TRUE(!found->damage || !found->end_is_known || found->log.state.last == Index(last_)) << context;
      // A log file that ends between two records looks as if it was always so short.
      EXPECT_TRUE(path.ends_with(".log") || found->damage || seen.size() == last_) << context;
    }
  }
}

TEST_F(InspectLog, AMissingFile) {
  for (const auto& [path, bytes] : image_) {
    disk_.restore(image_);
    ASSERT_TRUE(disk_.RemoveFile(path).ok());
    inspect(path, "without " + path);
  }
  EXPECT_GE(damaged_, 13) << "SEGMENTS, and three files of the root database and of each segment";
}

TEST_F(InspectLog, EntriesAfterTheDamageAreVisitedAndTheMissingOnesNamed) {
  std::string file;
  for (const auto& [path, bytes] : image_) {
    if (entries_in(path) == std::set<std::uint64_t>{5, 6, 7, 8}) file = path;
  }
  ASSERT_FALSE(file.empty());
  disk_.restore(image_);
  ASSERT_TRUE(disk_.RemoveFile(file).ok());
  std::vector<std::uint64_t> seen;
  const auto found =
      inspect_log(disk_, kLogPath, [&](const Entry& each) { seen.push_back(each.index.value()); });
  ASSERT_TRUE(found);
  ASSERT_TRUE(found->damage);
  EXPECT_EQ(found->missing, (std::vector{EntryRange{Index(5), Index(8)}}));
  EXPECT_EQ(seen, (std::vector<std::uint64_t>{1, 2, 3, 4, 9, 10, 11, 12}));
  EXPECT_EQ(found->log.record.last, Index(12));
  EXPECT_TRUE(found->end_is_known);
}

TEST_F(InspectLog, ReplacedEntriesOfOlderSegmentsAreNotSalvaged) {
  {
    LogOnDisk log(disk_, 850);
    ASSERT_TRUE(log.open());
    ASSERT_TRUE(log.run(LogBatch{.entries = {entry(7, 2, "new")}, .commit = Index(7)}));
  }
  disk_.set_content(kLogPath + "/SEGMENTS", "damaged");
  std::vector<std::uint64_t> terms;
  const auto found =
      inspect_log(disk_, kLogPath, [&](const Entry& each) { terms.push_back(each.term.value()); });
  ASSERT_TRUE(found && found->damage);
  EXPECT_EQ(terms, (std::vector<std::uint64_t>{1, 1, 1, 1, 1, 1, 2}));
  EXPECT_TRUE(found->missing.empty());
  EXPECT_FALSE(found->end_is_known) << "without the list, the newest segment could be missing";
}

/// Reports one page of a file as the Env of real files reports a bad sector.
class BadPageEnv final : public leveldb::EnvWrapper {
 public:
  static constexpr std::uint64_t kBegin = 40'960;
  static constexpr std::uint64_t kEnd = kBegin + 4'096;

  BadPageEnv(leveldb::Env* disk, std::string path) : EnvWrapper(disk), path_(std::move(path)) {}

  leveldb::Status NewSequentialFile(const std::string& path, leveldb::SequentialFile** file) override {
    if (path != path_) return target()->NewSequentialFile(path, file);
    *file = std::make_unique<File>(*target(), path).release();
    return leveldb::Status::OK();
  }
  leveldb::Status NewRandomAccessFile(const std::string& path, leveldb::RandomAccessFile** file) override {
    if (path != path_) return target()->NewRandomAccessFile(path, file);
    *file = std::make_unique<File>(*target(), path).release();
    return leveldb::Status::OK();
  }

 private:
  class File final : public leveldb::SequentialFile, public leveldb::RandomAccessFile {
   public:
    File(leveldb::Env& disk, const std::string& path) : file_(open_for_reading(disk, path).value()) {}

    leveldb::Status Read(std::uint64_t offset, std::size_t n, leveldb::Slice* result,
                         char* scratch) const override {
      if (offset < kEnd && offset + n > kBegin) return leveldb::Status::Corruption("cannot be read");
      return file_->Read(offset, n, result, scratch);
    }
    leveldb::Status Read(std::size_t n, leveldb::Slice* result, char* scratch) override {
      leveldb::Status status = Read(at_, n, result, scratch);
      if (status.ok()) at_ += result->size();
      return status;
    }
    leveldb::Status Skip(std::uint64_t n) override {
      at_ += n;
      return leveldb::Status::OK();
    }

   private:
    const std::unique_ptr<leveldb::RandomAccessFile> file_;
    std::uint64_t at_ = 0;
  };

  const std::string path_;
};

TEST(BadSector, InALogItIsNamedAndDoesNotHideTheEntriesAfterIt) {
  testing::FaultEnv disk;
  {
    LogOnDisk log(disk, 1U << 20U);
    ASSERT_TRUE(log.open());
    for (std::uint64_t index = 1; index <= 100; ++index)
      ASSERT_TRUE(log.run(LogBatch{.entries = {entry(index, 1, std::string(1'000, 'p'))}}));
  }
  const std::string file = kLogPath + "/segment-000001/000003.log";
  BadPageEnv env(&disk, file);
  const auto found = inspect_log(env, kLogPath);
  ASSERT_TRUE(found && found->damage);
  EXPECT_TRUE(found->damage->what.contains("cannot read bytes 40960 to 45055 of " + file))
      << found->damage->text();
  ASSERT_EQ(found->missing.size(), 1U);
  EXPECT_GT(found->missing.front().first, Index(30));
  EXPECT_LT(found->missing.front().last, Index(65)) << "the next block of the file is intact";
  EXPECT_EQ(found->log.state.last, Index(100));
  EXPECT_TRUE(found->end_is_known);
}

TEST(BadSector, InADatabaseItCostsOnlyTheBlocksOfATableOrTheRestOfALog) {
  testing::FaultEnv disk;
  const auto open = [&] {
    return open_database(database_options(&disk), "/db", LogRecoveryMode::kPointInTime).value();
  };
  const auto salvaged_rows = [&](const char* suffix) {
    const auto files = disk.files();
    BadPageEnv env(&disk, *std::ranges::find_if(files, [&](auto& path) { return path.ends_with(suffix); }));
    const auto rest = ReadOnlyDatabase::open_damaged(env, "/db", LogRecoveryMode::kPointInTime).value();
    EXPECT_FALSE(rest->bad_sectors().describe().empty());
    const std::unique_ptr<leveldb::Iterator> row(rest->database().NewIterator(read_options()));
    int rows = 0;
    for (row->SeekToFirst(); row->Valid(); row->Next()) ++rows;
    return rows;
  };
  auto database = open();
  for (int i = 0; i < 100; ++i)
    ASSERT_TRUE(database->Put({}, std::to_string(i), std::string(1'000, 'v')).ok());
  database.reset();
  EXPECT_EQ(salvaged_rows(".log"), 39);
  open().reset();  // writes the table
  EXPECT_GE(salvaged_rows(".ldb"), 90);
}

}  // namespace
}  // namespace raft
