#include "libraft/directory/lineage.h"

#include <gtest/gtest.h>

#include "libraft/base/checksum.h"
#include "libraft/base/random.h"
#include "libraft/base/units.h"

namespace raft {
namespace {

Lineage random_lineage(Random& random, std::size_t starts) {
  Lineage lineage;
  for (std::size_t i = 0; i < starts; ++i) lineage = with_start(lineage, {}, random.next(), Index(i * 10));
  return lineage;
}

TEST(Lineage, HasTheDocumentedFormat) {
  EXPECT_EQ(encode_lineage({{.number = 7, .id = 0x1f, .last = Index(120)}}),
            "kvd lineage, format 1\nstart 7 000000000000001f 120\nchecksum 5a417baf93a5e6e9\n");
}

TEST(Lineage, IsReadAsItWasWritten) {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    Random random(seed);
    const Lineage lineage = random_lineage(random, 1 + random.below(2 * kStartsMax));
    EXPECT_LE(lineage.size(), kStartsMax);
    EXPECT_EQ(decode_lineage(encode_lineage(lineage)), lineage) << "seed " << seed;
  }
}

TEST(Lineage, AnyFlippedBitOrTruncationIsDamage) {
  Random random(1);
  const std::string whole = encode_lineage(random_lineage(random, 3));
  for (std::size_t bit = 0; bit < whole.size() * 8; ++bit) {
    std::string flipped = whole;
    flipped[bit / 8] = static_cast<char>(flipped[bit / 8] ^ (1 << (bit % 8)));
    for (const std::string& text : {flipped, whole.substr(0, bit / 8)}) {
      const auto read = decode_lineage(text);
      ASSERT_FALSE(read) << text;
      EXPECT_EQ(read.error().code, ErrorCode::kCorruption) << text;
    }
  }
}

TEST(Lineage, ALaterFormatIsNoDamage) {
  const std::string body = "kvd lineage, format 2\n";
  const auto read = decode_lineage(body + "checksum " + format_hex(checksum(body), 16) + "\n");
  ASSERT_FALSE(read);
  EXPECT_EQ(read.error().code, ErrorCode::kMismatch);
}

TEST(Lineage, AStateIsKinOfTheLogsThatHaveSeenItsStart) {
  using enum Kinship::Kind;
  const Lineage first = with_start({}, {}, 11, Index(1));
  const Lineage one = with_start(first, first, 22, Index(5));
  const Lineage other = with_start(first, first, 33, Index(5));
  EXPECT_EQ(kinship({one.back()}, one).kind, kSame);
  EXPECT_EQ(kinship({one.back()}, first).kind, kOther) << "the log is outdated";
  EXPECT_EQ(kinship({one.back()}, other).kind, kOther) << "they have gone separate ways";
  EXPECT_EQ(kinship(first, one).kind, kSame);
  EXPECT_EQ(kinship(first, one).shared_until, Index(5));
  for (const Lineage& of_log : {first, one})
    EXPECT_EQ(kinship(one, of_log).shared_until, Index(UINT64_MAX)) << "the start was interrupted";
}

TEST(Lineage, AStartThatTheLogNoLongerListsProvesNothing) {
  Random random(1);
  const Lineage oldest = random_lineage(random, 1);
  EXPECT_EQ(kinship(oldest, random_lineage(random, kStartsMax + 1)).kind, Kinship::Kind::kUnknown);
  EXPECT_EQ(kinship(oldest, with_start({}, oldest, 1, Index(9))).kind, Kinship::Kind::kUnknown)
      << "the file of the log was lost";
}

}  // namespace
}  // namespace raft
