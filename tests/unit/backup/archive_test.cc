// The archive of a log: its format, several writers, interruptions, gaps and damage.
#include "libkv/backup/archive.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <iterator>
#include <set>

#include "libraft/base/bytes.h"
#include "libraft/base/checksum.h"
#include "tests/support/temporary_directory.h"

namespace kv::backup {
namespace {

constexpr std::uint64_t kCluster = 0xc1;

raft::Entry make_entry(std::uint64_t index) {
  return {.index = raft::Index(index),
          .term = raft::Term(2),
          .type = raft::EntryType::kCommand,
          .payload = std::make_shared<const std::string>("entry " + std::to_string(index)),
          .time = 1000 + index};
}

std::string read_file(const std::string& path) {
  std::ifstream in(path, std::ios::binary);
  return {std::istreambuf_iterator<char>(in), std::istreambuf_iterator<char>()};
}

void write_file(const std::string& path, const std::string& bytes) {
  std::ofstream(path, std::ios::binary) << bytes;
}

class ArchiveTest : public ::testing::Test {
 protected:
  /// Writes runs, each from one index to another, as one process of a member.
  void write(std::uint64_t member, const std::vector<std::pair<int, int>>& runs) {
    ArchiveWriter writer(directory(), kCluster, member);
    for (const auto& [first, last] : runs) {
      std::vector<raft::Entry> entries;
      for (int index = first; index <= last; ++index)
        entries.push_back(make_entry(static_cast<std::uint64_t>(index)));
      const auto written = writer.write(entries);
      ASSERT_TRUE(written) << written.error().text();
    }
  }

  /// Returns what can be read after an entry, e.g. "5-9, then 12".
  std::string read_after(std::uint64_t after, std::vector<std::string>* damage = nullptr) {
    const auto archive = Archive::open(directory(), kCluster);
    if (!archive) return archive.error().text();
    std::uint64_t next = after + 1;
    const auto read = archive->read(raft::Index(after), [&](const raft::Entry& entry) {
      EXPECT_EQ(entry.index.value(), next);
      EXPECT_EQ(entry.bytes(), make_entry(next).bytes());
      EXPECT_EQ(entry.time, make_entry(next).time);
      ++next;
      return true;
    });
    if (!read) return read.error().text();
    EXPECT_EQ(read->last.value() + 1, next);
    if (damage != nullptr) *damage = read->damage;
    const std::string range =
        next == after + 1 ? "none" : std::to_string(after + 1) + "-" + std::to_string(next - 1);
    return range + (read->after_gap ? ", then " + std::to_string(read->after_gap->value()) : "");
  }

  [[nodiscard]] std::string directory() const { return directory_.path(); }
  [[nodiscard]] std::string only_file() const {
    return std::filesystem::directory_iterator(directory())->path().string();
  }

  raft::testing::TemporaryDirectory directory_;
};

TEST_F(ArchiveTest, ReadsWhatWasWritten) {
  write(1, {{5, 7}, {8, 8}, {9, 200}});
  EXPECT_EQ(read_after(4), "5-200");
  EXPECT_EQ(read_after(7), "8-200");
  EXPECT_EQ(read_after(150), "151-200");
  EXPECT_EQ(read_after(200), "none");
  EXPECT_EQ(read_after(2), "none, then 5");
  EXPECT_EQ(IndexSet(*Archive::open(directory(), kCluster)->pieces({})).last(), raft::Index(200));
}

TEST_F(ArchiveTest, ReadingCanStopAtAnyEntry) {
  write(1, {{1, 5}, {6, 9}});
  const auto archive = Archive::open(directory());
  ASSERT_TRUE(archive);
  EXPECT_EQ(archive->segments().front().id.cluster, kCluster);
  const auto read =
      archive->read(raft::Index(0), [](const raft::Entry& entry) { return entry.index.value() < 7; });
  ASSERT_TRUE(read);
  EXPECT_EQ(read->last, raft::Index(6));
  EXPECT_FALSE(read->after_gap);
}

TEST_F(ArchiveTest, SeveralMembersFillEachOthersGaps) {
  write(1, {{1, 10}});
  write(2, {{5, 20}});
  write(1, {{30, 40}});
  EXPECT_EQ(read_after(0), "1-20, then 30");
  write(3, {{18, 22}, {23, 35}});
  EXPECT_EQ(read_after(0), "1-40");
  EXPECT_EQ(read_after(10), "11-40");
}

TEST_F(ArchiveTest, AnInterruptedRunIsIgnoredAndWrittenAgain) {
  write(1, {{1, 3}, {4, 6}});
  const std::string path = only_file();
  const std::string bytes = read_file(path);
  const std::size_t second =
      bytes.size() -
      encode_run({kCluster, raft::Index(1), 1}, std::vector{make_entry(4), make_entry(5), make_entry(6)})
          .size();
  for (std::size_t size = second; size < bytes.size(); ++size) {
    write_file(path, bytes.substr(0, size));
    std::vector<std::string> damage;
    EXPECT_EQ(read_after(0, &damage), "1-3") << size;
    EXPECT_TRUE(damage.empty()) << size;
  }
  write(1, {{4, 9}});
  EXPECT_EQ(read_after(0), "1-9");
}

TEST_F(ArchiveTest, AFlippedBitIsNamedAndOtherRunsCanBeRead) {
  write(1, {{1, 3}, {4, 6}, {7, 9}});
  const std::string path = only_file();
  const std::string bytes = read_file(path);
  std::set<std::string> results;
  for (std::size_t at = 0; at < bytes.size(); ++at) {
    std::string flipped = bytes;
    flipped[at] = static_cast<char>(flipped[at] ^ (1 << (at % 8)));
    write_file(path, flipped);
    std::vector<std::string> damage;
    results.insert(read_after(0, &damage));
    ASSERT_EQ(damage.size(), 1U) << at;
    EXPECT_TRUE(damage.front().starts_with(path + ": damaged at byte ")) << damage.front();
  }
  EXPECT_EQ(results, (std::set<std::string>{"1-9", "none", "none, then 4", "1-3", "1-3, then 7", "1-6"}));
}

TEST_F(ArchiveTest, AMissingSegmentIsAGap) {
  write(1, {{1, 3}});
  const std::string first = only_file();
  write(1, {{4, 6}});
  write(1, {{7, 9}});
  std::filesystem::remove(directory() + "/" + segment_name({kCluster, raft::Index(4), 1}));
  EXPECT_EQ(read_after(0), "1-3, then 7");
  std::filesystem::remove(first);
  EXPECT_EQ(read_after(0), "none, then 7");
}

TEST_F(ArchiveTest, AConfirmationShowsThatTheEndIsMissing) {
  write(1, {{1, 3}});
  ASSERT_TRUE(kv::write_confirmation(confirmation_path(directory(), kCluster, 1), {kCluster, 5, 2000}));
  EXPECT_EQ(read_after(0), "1-3, then 6");
  write(2, {{4, 5}});
  EXPECT_EQ(read_after(0), "1-5");
}

TEST_F(ArchiveTest, ASegmentThatIsDeletedWhileItIsWrittenIsReplaced) {
  ArchiveWriter writer(directory(), kCluster, 1);
  ASSERT_TRUE(writer.write(std::vector{make_entry(1)}));
  std::filesystem::remove(only_file());
  ASSERT_TRUE(writer.write(std::vector{make_entry(2)}));
  EXPECT_EQ(read_after(1), "2-2");
}

TEST_F(ArchiveTest, SegmentsOfDifferentHistoriesAreNotJoined) {
  write(1, {{1, 3}});
  std::vector<raft::Entry> other = {make_entry(1), make_entry(2), make_entry(3), make_entry(4)};
  other[2].time += 1;
  ASSERT_TRUE(ArchiveWriter(directory(), kCluster, 0).write(other));
  EXPECT_NE(read_after(0).find("does not continue entry 3"), std::string::npos);
  EXPECT_NE(mark_of(other[2]).hash, Archive::open(directory())->mark_at(raft::Index(3))->hash);
  EXPECT_EQ(mark_of(other[3]).hash, Archive::open(directory())->mark_at(raft::Index(4))->hash);
}

TEST_F(ArchiveTest, AWriterFromASnapshotOfItsMachineOverwritesNothing) {
  ArchiveWriter writer(directory(), kCluster, 1);
  ASSERT_TRUE(writer.write(std::vector{make_entry(1)}));
  std::ofstream(only_file(), std::ios::app)
      << encode_run({kCluster, raft::Index(1), 1}, std::vector{make_entry(2)});
  EXPECT_FALSE(writer.write(std::vector{make_entry(2), make_entry(3)}));
  EXPECT_EQ(read_after(0), "1-2");
}

TEST_F(ArchiveTest, OtherClustersAndFilesAreIgnored) {
  write_file(directory() + "/notes.txt", "x");
  EXPECT_NE(read_after(0).find("contains no log of cluster c1; kvwal archive creates one"),
            std::string::npos);
  write(1, {{1, 3}});
  ArchiveWriter other(directory(), 0xc2, 1);
  ASSERT_TRUE(other.write(std::vector{make_entry(9)}));
  EXPECT_EQ(read_after(0), "1-3");
  EXPECT_EQ(Archive::open(directory()).error().code, raft::ErrorCode::kMismatch);
  EXPECT_EQ(Archive::open(directory() + "/none").error().code, raft::ErrorCode::kNotFound);
}

TEST_F(ArchiveTest, ANewerFormatIsRefused) {
  const SegmentId id{kCluster, raft::Index(1), 1};
  std::string header = encode_segment_header(id).substr(0, kSegmentHeaderBytes - 8);
  header[8] = 2;
  raft::ByteWriter(header).u64(raft::checksum(header));
  EXPECT_EQ(check_segment_header(id, header).error().code, raft::ErrorCode::kMismatch);
}

/// Returns the bytes in the example of libkv/backup/FORMAT.md.
std::string example() {
  std::ifstream in(KVD_SOURCE_DIR "/libkv/backup/FORMAT.md");
  std::string bytes;
  bool inside = false;
  for (std::string line; std::getline(in, line);) {
    if (line.starts_with("## ")) inside = line == "## Example";
    if (!inside || !line.starts_with("    ")) continue;
    for (std::size_t at = 4; at + 1 < line.size() && line[at] != '|'; ++at) {
      if (line[at] == ' ') continue;
      bytes.push_back(static_cast<char>(std::stoi(line.substr(at++, 2), nullptr, 16)));
    }
  }
  return bytes;
}

std::string hex(std::string_view bytes) {
  std::string out;
  for (const char c : bytes) {
    char pair[4];
    std::snprintf(pair, sizeof pair, "%02x ", static_cast<unsigned>(static_cast<std::uint8_t>(c)));
    out += pair;
  }
  return out;
}

TEST_F(ArchiveTest, TheExampleInTheDocumentationIsWhatIsWritten) {
  ArchiveWriter writer(directory(), kCluster, 0xa);
  ASSERT_TRUE(writer.write(std::vector{raft::Entry{.index = raft::Index(5),
                                                   .term = raft::Term(2),
                                                   .type = raft::EntryType::kCommand,
                                                   .payload = std::make_shared<const std::string>("hello"),
                                                   .time = 1000}}));
  EXPECT_EQ(std::filesystem::path(only_file()).filename(),
            "00000000000000c1-00000000000000000005-000000000000000a.kvlog");
  EXPECT_EQ(hex(read_file(only_file())), hex(example()));
}

}  // namespace
}  // namespace kv::backup
