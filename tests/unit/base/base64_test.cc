#include "libraft/base/base64.h"

#include <gtest/gtest.h>

namespace raft {
namespace {

TEST(Base64, DecodesWhatItHasEncodedInEveryForm) {
  std::string bytes;
  for (int i = 0; i < 300; ++i) {
    for (const Base64 form : {Base64::kStandard, Base64::kUnpadded, Base64::kUrl}) {
      EXPECT_EQ(base64_decode(base64_encode(bytes, form), form), bytes);
    }
    bytes += static_cast<char>(i * 7);
  }
}

TEST(Base64, DecodesEveryPairOfLettersInBothHalvesOfAGroup) {
  for (int bits = 0; bits < 4096; ++bits) {
    const std::string bytes{static_cast<char>(bits >> 4), static_cast<char>(bits << 4 | bits >> 8),
                            static_cast<char>(bits)};
    for (const Base64 form : {Base64::kStandard, Base64::kUrl})
      ASSERT_EQ(base64_decode(base64_encode(bytes, form), form), bytes) << bits;
  }
}

TEST(Base64, UsesTheAlphabetAndPaddingOfItsForm) {
  EXPECT_EQ(base64_encode(""), "");
  EXPECT_EQ(base64_encode("f"), "Zg==");
  EXPECT_EQ(base64_encode("fo"), "Zm8=");
  EXPECT_EQ(base64_encode("foo"), "Zm9v");
  EXPECT_EQ(base64_encode("\xfb\xff"), "+/8=");
  EXPECT_EQ(base64_encode("\xfb\xff", Base64::kUnpadded), "+/8");
  EXPECT_EQ(base64_encode("\xfb\xff", Base64::kUrl), "-_8");
}

TEST(Base64, AcceptsPaddedAndUnpaddedText) {
  EXPECT_EQ(base64_decode("YWI="), "ab");
  EXPECT_EQ(base64_decode("YWI"), "ab");
  EXPECT_EQ(base64_decode("YQ=="), "a");
  EXPECT_EQ(base64_decode("YQ"), "a");
}

TEST(Base64, RejectsInvalidText) {
  for (const char* text :
       {"Y", "YWI*", "=", "Y===", "YW=I", "YWJjZ", "Zm9v=", "Zm 9", "Zm9vYh==", "====", "Zm9-"}) {
    EXPECT_FALSE(base64_decode(text)) << text;
  }
  EXPECT_FALSE(base64_decode("+/8", Base64::kUrl));
}

TEST(LenientBase64, DecodesTextsOfAllLengths) {
  std::string bytes;
  for (int i = 0; i < 300; ++i) {
    const auto read = base64_decode_lenient(base64_encode(bytes));
    ASSERT_TRUE(read);
    EXPECT_EQ(*read, bytes);
    bytes += static_cast<char>(i * 7);
  }
}

TEST(LenientBase64, AcceptsTheUrlSafeAlphabetAndLineEnds) {
  EXPECT_EQ(base64_decode_lenient("-_8="), std::string("\xfb\xff"));
  EXPECT_EQ(base64_decode_lenient("Zm\r\n9v\n"), std::string("foo"));
}

TEST(LenientBase64, NeedsNoPadding) {
  EXPECT_EQ(base64_decode_lenient("YmF"), std::string("ba"));
  EXPECT_EQ(base64_decode_lenient("YmFyYg"), std::string("barb"));
}

TEST(LenientBase64, ReturnsThePositionOfAnError) {
  EXPECT_EQ(base64_decode_lenient("Y").error(), 0U);
  EXPECT_EQ(base64_decode_lenient("YmFyYg=").error(), 4U);
  EXPECT_EQ(base64_decode_lenient("Ym!F").error(), 2U);
  EXPECT_EQ(base64_decode_lenient("Ym=F").error(), 2U);
  EXPECT_EQ(base64_decode_lenient("=").error(), 0U);
  EXPECT_FALSE(base64_decode_lenient("Zg==Zg=="));
}

}  // namespace
}  // namespace raft
