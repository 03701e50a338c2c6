#include <gtest/gtest.h>

#include "tools/common/output/text.h"

namespace tools {
namespace {

using namespace std::string_literals;

TEST(Escape, HexEscapesEqualThoseOfEtcdctl) {
  EXPECT_EQ(hex_escape("a\xff\0"s), "\\x61\\xff\\x00");
  EXPECT_EQ(hex_escape(""), "");
}

TEST(Escape, HexDecodesBothForms) {
  EXPECT_EQ(hex_decode("\\x61\\xFF\\x00"), "a\xff\0"s);
  EXPECT_EQ(hex_decode("61fF00"), "a\xff\0"s);
  EXPECT_EQ(hex_decode(""), "");
}

TEST(Escape, HexRejectsIncompleteBytesAndOtherLetters) {
  EXPECT_FALSE(hex_decode("6"));
  EXPECT_FALSE(hex_decode("6g"));
  EXPECT_FALSE(hex_decode("\\x6"));
}

TEST(Escape, QuotesAsGoDoes) {
  EXPECT_EQ(quote("plain"), "\"plain\"");
  EXPECT_EQ(quote("a\"b\\c\n\t\r\a"), R"("a\"b\\c\n\t\r\a")");
  EXPECT_EQ(quote("\x01\x7f\xff"), R"("\x01\x7f\xff")");
  EXPECT_EQ(quote("é日\xe2\x80\xa8"), "\"é日\\u2028\"");
}

TEST(Escape, QuotesPrintablePunctuationAsItIs) {
  EXPECT_EQ(quote("5‰ ‹a‿b› …"), "\"5‰ ‹a‿b› …\"");
  EXPECT_EQ(quote("\xe2\x80\x8f\xe2\x80\xaf"), R"("\u200f\u202f")");
}

TEST(Escape, UnquoteReadsWhatQuoteWrote) {
  for (const std::string& bytes : {""s, "a b"s, "\"\\\n\t\x01\xff\0z"s, "é日"s}) {
    const std::string quoted = quote(bytes);
    std::string_view text = quoted;
    EXPECT_EQ(unquote(text), bytes);
    EXPECT_EQ(text, "");
  }
}

TEST(Escape, UnquoteStopsAfterTheString) {
  std::string_view text = R"("a\x41\102\u00e9\U0001f600") rest)";
  EXPECT_EQ(unquote(text), "aABé😀");
  EXPECT_EQ(text, ") rest");
}

TEST(Escape, UnquoteRejectsInvalidStringsAndKeepsTheText) {
  for (const std::string_view bad :
       {"", "a", "\"open", R"("\q")", R"("\x4")", R"("\ud800")", R"("\400")", "\"\\"}) {
    std::string_view text = bad;
    EXPECT_FALSE(unquote(text)) << bad;
    EXPECT_EQ(text, bad);
  }
}

}  // namespace
}  // namespace tools
