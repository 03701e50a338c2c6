#include "libraft/directory/copies.h"

#include <gtest/gtest.h>

#include <array>

namespace raft {
namespace {

constexpr LogOrigin kRecorded{.start = 7, .directory = {11, 100}, .lineage = {12, 200}};

TEST(LogOrigin, HasTheDocumentedFormat) {
  std::string text = encode_log_origin(kRecorded);
  EXPECT_TRUE(text.starts_with("kvd inodes, format 1\n7 11 100 12 200\nchecksum ")) << text;
  EXPECT_EQ(encode_log_origin(decode_log_origin(text).value()), text);
  EXPECT_FALSE(decode_log_origin(text.replace(text.find('7'), 1, "8")));
  EXPECT_FALSE(decode_log_origin(""));
}

TEST(LogOrigin, InodeNumbersCountOnlyWithoutTimesOfBirth) {
  EXPECT_FALSE(has_other_files(kRecorded, {7, {51, 100}, {52, 200}}));
  EXPECT_TRUE(has_other_files(kRecorded, {7, {11, 300}, {12, 300}}));
  EXPECT_FALSE(has_other_files(kRecorded, {7, {11, 0}, {12, 0}}));
  EXPECT_TRUE(has_other_files(kRecorded, {7, {51, 0}, {52, 0}}));
}

TEST(LogOrigin, ShowsACopyThatWasWrittenOverTheFiles) {
  EXPECT_TRUE(has_other_files(kRecorded, {7, kRecorded.directory, {13, 300}}));
  EXPECT_TRUE(has_other_files(kRecorded, {6, kRecorded.directory, kRecorded.lineage}));
}

TEST(LogOrigin, AStartThatHasRecordedNothingMakesNoCopy) {
  EXPECT_FALSE(has_other_files(kRecorded, {8, kRecorded.directory, {13, 300}}));
  EXPECT_FALSE(has_other_files(kRecorded, {0, kRecorded.directory, {}}));
  EXPECT_TRUE(has_other_files(kRecorded, {8, {51, 300}, {52, 300}}));
}

TEST(LogOrigin, OnlyFilesThatWereBackdatedSinceTheLastStartCount) {
  EXPECT_FALSE(has_backdated_file(kRecorded, std::array{FileOrigin{1, 150, 120}, FileOrigin{2, 250, 250}}));
  EXPECT_TRUE(has_backdated_file(kRecorded, std::array{FileOrigin{1, 250, 220}}));
  EXPECT_FALSE(has_backdated_file({}, std::array{FileOrigin{1, 250, 220}}));
}

}  // namespace
}  // namespace raft
