// Verifies the worked example in libraft/log/FORMAT.md, which is read from this file.
#include <gtest/gtest.h>
#include <leveldb/db.h>

#include <fstream>
#include <map>
#include <string>

#include "libraft/base/bytes.h"
#include "libraft/base/checksum.h"
#include "libraft/disk/database.h"
#include "libraft/log/segment.h"
#include "tests/support/log_script.h"

namespace raft {
namespace {

using testing::entry;

/// Decodes one line of the example: pairs of hex digits after "key", "value" or spaces, and before " |".
std::string bytes_of(const std::string& line) {
  constexpr std::size_t kIndent = 10;
  std::string bytes;
  for (std::size_t at = kIndent; at + 1 < line.size() && line[at] != '|'; ++at) {
    if (line[at] == ' ') continue;
    bytes.push_back(static_cast<char>(std::stoi(line.substr(at, 2), nullptr, 16)));
    ++at;
  }
  return bytes;
}

/// Returns the keys and values in the section "Worked example".
std::map<std::string, std::string> example_rows() {
  std::ifstream in(KVD_SOURCE_DIR "/libraft/log/FORMAT.md");
  std::map<std::string, std::string> rows;
  std::string key;
  bool inside = false;
  for (std::string line; std::getline(in, line);) {
    if (line.starts_with("## ")) inside = line == "## Worked example";
    if (!inside || !line.starts_with("    ")) continue;
    if (line.starts_with("    key")) {
      key = bytes_of(line);
    } else {
      rows[key] += bytes_of(line);
    }
  }
  return rows;
}

std::string hex(const std::string& bytes) {
  std::string out;
  for (const char c : bytes) {
    char pair[4];
    std::snprintf(pair, sizeof pair, "%02x ", static_cast<unsigned>(static_cast<std::uint8_t>(c)));
    out += pair;
  }
  return out;
}

TEST(Format, TheWorkedExampleIsWhatTheLogWrites) {
  testing::FaultEnv disk;
  {
    testing::LogOnDisk log(disk);
    ASSERT_TRUE(log.open());
    Entry hello = entry(2, 3, "hello");
    hello.time = 1'700'000'000'123;
    ASSERT_TRUE(log.run(LogBatch{.hard_state = HardState{Term(3), NodeId(2)},
                                 .entries = {entry(1, 3, "", EntryType::kNoop), hello},
                                 .commit = Index(1)}));
  }
  std::map<std::string, std::string> rows;
  FailStopEnv env(&disk);
  auto database = open_database(database_options(&env), segment_path(testing::kLogPath, 1),
                                LogRecoveryMode::kTolerateTornTail);
  ASSERT_TRUE(database);
  const std::unique_ptr<leveldb::Iterator> it((*database)->NewIterator(read_options()));
  for (it->SeekToFirst(); it->Valid(); it->Next()) rows[it->key().ToString()] = it->value().ToString();
  const auto expected = example_rows();
  for (const auto& [key, value] : rows) {
    const auto found = expected.find(key);
    EXPECT_EQ(hex(value), found == expected.end() ? "not in libraft/log/FORMAT.md" : hex(found->second))
        << hex(key);
  }
  EXPECT_EQ(rows.size(), expected.size());
}

TEST(Format, AListOfSegmentsIsDecodedOnlyIfItIsValid) {
  const SegmentList list{.numbers = {0, 3, 7}, .sequence = 9};
  const std::string bytes = encode_segment_list(list);
  EXPECT_EQ(decode_segment_list(bytes, "list"), list);
  for (std::size_t size = 0; size < bytes.size(); ++size)
    EXPECT_EQ(decode_segment_list(bytes.substr(0, size), "list").error().code, ErrorCode::kCorruption);
  for (const SegmentList& invalid : {SegmentList(), SegmentList{{2, 2}}, SegmentList{{2, 1}}})
    EXPECT_EQ(decode_segment_list(encode_segment_list(invalid), "list").error().code, ErrorCode::kCorruption);
  std::string newer = "\x02";
  ByteWriter(newer).u64(checksum(newer));
  EXPECT_EQ(decode_segment_list(newer, "list").error().code, ErrorCode::kMismatch);
}

}  // namespace
}  // namespace raft
