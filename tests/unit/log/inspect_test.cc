// Damage to a log is found and named, and does not hide the entries that are still readable.
#include "libraft/log/inspect.h"

#include <gtest/gtest.h>

#include <set>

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

}  // namespace
}  // namespace raft
