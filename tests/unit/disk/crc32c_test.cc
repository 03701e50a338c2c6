#include "libraft/disk/crc32c.h"

#include <gtest/gtest.h>

#include <string>

namespace raft {
namespace {

TEST(Crc32c, MatchesRfc3720) {
  EXPECT_EQ(crc32c("123456789"), 0xe3069283U);
  EXPECT_EQ(crc32c(std::string(32, '\0')), 0x8a9136aaU);
  EXPECT_EQ(crc32c(std::string(32, '\xff')), 0x62a8ab43U);
  EXPECT_EQ(crc32c(""), 0U);
}

TEST(Crc32c, IsTheSameWithAndWithoutTheInstruction) {
  std::string text;
  for (int length = 0; length < 1300; ++length) {
    EXPECT_EQ(crc32c_with_tables(crc32c("before"), text), crc32c("before" + text)) << length;
    text.push_back(static_cast<char>(length * 37 % 251));
  }
}

TEST(Crc32c, OfAWholeFollowsFromThoseOfItsPieces) {
  std::string text;
  for (int i = 0; i < 100'000; ++i) text.push_back(static_cast<char>(i * 37 % 251));
  for (const std::size_t cut : {0U, 1U, 4097U, 65'536U, 99'999U, 100'000U}) {
    EXPECT_EQ(crc32c_combine(crc32c(text.substr(0, cut)), crc32c(text.substr(cut)), text.size() - cut),
              crc32c(text))
        << cut;
  }
}

TEST(Crc32c, UnmaskingUndoesMasking) {
  for (const std::uint32_t crc : {0U, 1U, 0xffffffffU, 0xe3069283U}) {
    EXPECT_NE(mask_crc(crc), crc);
    EXPECT_EQ(unmask_crc(mask_crc(crc)), crc);
  }
}

TEST(Crc32c, TheEffectOfAFlippedBitDependsOnlyOnItsPosition) {
  const std::string text = "some bytes of any kind";
  std::uint32_t syndrome = 1;
  for (std::size_t bit = 0; bit < text.size() * 8; ++bit) {
    syndrome = crc32c_shift(syndrome);
    std::string flipped = text;
    char& byte = flipped[text.size() - 1 - bit / 8];
    byte = static_cast<char>(byte ^ (0x80 >> (bit % 8)));
    EXPECT_EQ(crc32c(text) ^ crc32c(flipped), syndrome) << "bit " << bit << " from the end";
  }
}

}  // namespace
}  // namespace raft
