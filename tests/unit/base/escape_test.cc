#include "libraft/base/escape.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <random>

#include "libraft/base/utf8.h"

namespace raft {
namespace {

TEST(Printable, EscapesWhatATerminalWouldHideOrExecute) {
  EXPECT_EQ(printable("app/é日😀 \"a\\b\""), "app/é日😀 \"a\\b\"");
  EXPECT_EQ(printable("a\n\t\r\x1b[8m\x7f\xff"), R"(a\n\t\r\x1b[8m\x7f\xff)");
  EXPECT_EQ(printable("\u009b\u00a0\u200b\U000e0041"), R"(\u009b\u00a0\u200b\U000e0041)");
  EXPECT_EQ(printable(std::string{'\xe2', '\x80', '\xae'}), R"(\u202e)");
}

TEST(Printable, TextKeepsItsLinesAndSpaces) {
  EXPECT_EQ(printable_text("a\tb\r\nc\u00a0d\n"), "a\tb\r\nc\u00a0d\n");
  EXPECT_EQ(printable_text("a\rb\x1b[2J\u009b\xff"), R"(a\rb\x1b[2J\u009b\xff)");
}

TEST(Printable, AnyBytesBecomeUtf8WithoutControlCharacters) {
  std::mt19937 random(1);
  for (int round = 0; round < 2000; ++round) {
    std::string bytes(random() % 12, '\0');
    for (char& c : bytes) c = static_cast<char>(random());
    for (const std::string& text :
         {printable(bytes), quote(bytes), escape_ascii(bytes, 8), shell_word(bytes)}) {
      ASSERT_TRUE(is_utf8(text)) << round;
      ASSERT_TRUE(std::ranges::none_of(text, [](unsigned char c) { return c < ' ' || c == 0x7f; })) << round;
      ASSERT_EQ(printable(text), text) << round;
    }
  }
}

TEST(EscapeAscii, KeepsAFieldShortAndInItsQuotes) {
  EXPECT_EQ(escape_ascii("a\"\\\né", 6), R"(a\x22\x5c\x0a\xc3\xa9)");
  EXPECT_EQ(escape_ascii("abcd", 3), "abc...");
}

TEST(ShellWord, QuotesOnlyWhatNeedsIt) {
  EXPECT_EQ(shell_word("a=http://h:1,b"), "a=http://h:1,b");
  EXPECT_EQ(shell_word(""), "''");
  EXPECT_EQ(shell_word("=ls"), "'=ls'");
  EXPECT_EQ(shell_word("it's $(a) ~"), R"('it'\''s $(a) ~')");
  EXPECT_EQ(shell_word("a'\n1"), R"($'a\047\0121')");
}

}  // namespace
}  // namespace raft
