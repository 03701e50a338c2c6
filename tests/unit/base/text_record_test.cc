#include "libraft/base/text_record.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace raft {
namespace {

TEST(TextRecord, FindsLinesByTheirFirstWord) {
  const TextRecord record("head\nmember 0a http://a:1,unix:/a b\nmembers 7\nmember 10\n");
  ASSERT_EQ(record.all("member").size(), 2U);
  EXPECT_EQ(record.first("member").hex(1), 10U);
  EXPECT_EQ(record.first("member").list(2), (std::vector<std::string>{"http://a:1", "unix:/a b"}));
  EXPECT_EQ(record.line(3).decimal(1), 10U);
  EXPECT_TRUE(record.has_line("members 7"));
  EXPECT_FALSE(record.has_line("members"));
}

TEST(TextRecord, TakesWhatIsMissingOrMalformedForZero) {
  const TextRecord record("index 12x -1 99999999999999999999");
  for (std::size_t word = 1; word <= 5; ++word) EXPECT_EQ(record.first("index").decimal(word), 0U) << word;
  EXPECT_EQ(record.first("term").rest(0), "");
  EXPECT_TRUE(record.line(9).list(1).empty());
}

TEST(TextRecord, KeepsTheSpacesInAValue) {
  EXPECT_EQ(TextRecord("name  a b \n").first("name").rest(1), " a b ");
}

TEST(TextRecord, TellsAnotherFormatFromDamage) {
  const std::string known = with_checksum_line("format 1\n");
  EXPECT_TRUE(TextRecord(known).check(known, "file"));
  const std::string later = with_checksum_line("format 2\n");
  EXPECT_EQ(TextRecord(later).check(known, "file").error().code, ErrorCode::kMismatch);
  for (std::size_t at = 0; at < known.size(); ++at) {
    std::string flipped = known;
    flipped[at] = static_cast<char>(flipped[at] ^ 1);
    EXPECT_EQ(TextRecord(flipped).check(known, "file").error().code, ErrorCode::kCorruption) << at;
    EXPECT_EQ(TextRecord(known.substr(0, at)).check(known, "file").error().code, ErrorCode::kCorruption)
        << at;
  }
}

}  // namespace
}  // namespace raft
