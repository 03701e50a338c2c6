#include "libraft/base/file_text.h"

#include <gtest/gtest.h>

#include <array>
#include <random>
#include <string>
#include <utility>

namespace raft {
namespace {

using namespace std::string_literals;

std::string in_utf16(std::u16string_view units, bool is_little_endian) {
  std::string bytes;
  for (const char16_t unit : units) {
    const auto low = static_cast<char>(unit & 0xff);
    const auto high = static_cast<char>(unit >> 8);
    bytes += {is_little_endian ? low : high, is_little_endian ? high : low};
  }
  return bytes;
}

std::string fault_in(const std::string& bytes) {
  const auto text = text_of_file(bytes);
  return text ? "" : text.error().text();
}

TEST(FileText, IsTheSameInEveryEncodingAndWithEveryLineEnd) {
  // In UTF-16, the last two have the bytes of a line feed and of a carriage return.
  constexpr auto kCharacters = std::to_array<std::pair<std::string_view, std::u16string_view>>(
      {{"a", u"a"}, {" ", u" "}, {"\n", u"\n"}, {"é", u"é"}, {"😀", u"😀"}, {"上", u"上"}, {"č", u"č"}});
  for (unsigned seed = 0; seed < 500; ++seed) {
    std::mt19937 random(seed);
    std::string text;
    std::string narrow = random() % 2 == 0 ? "" : "\uFEFF";
    std::u16string wide = u"\uFEFF";
    for (auto count = random() % 20; count > 0; --count) {
      const auto& [utf8, utf16] = kCharacters.at(random() % kCharacters.size());
      const std::size_t returns = utf8 == "\n" ? random() % 3 : 0;
      text += utf8;
      narrow.append(returns, '\r').append(utf8);
      wide.append(returns, u'\r').append(utf16);
    }
    for (const std::string& bytes : {narrow, in_utf16(wide, true), in_utf16(wide, false)})
      ASSERT_EQ(text_of_file(bytes).value_or("refused"), text) << "seed " << seed;
  }
}

TEST(FileText, LosesMarksOnlyAtTheBeginningsOfLines) {
  EXPECT_EQ(text_of_file("\uFEFFa\uFEFF\r\n\uFEFFb # f\xfcr\r").value(), "a\uFEFF\nb # f\xfcr");
}

TEST(FileText, NamesTheCauseAndGuessesNoEncoding) {
  EXPECT_TRUE(fault_in(in_utf16(u"a=b\n", true)).starts_with("line 1: is not text"));
  EXPECT_TRUE(fault_in("a\n\0\0"s).starts_with("line 2: is not text"));
  EXPECT_TRUE(fault_in("\xff\xfe\0\0a\0\0\0"s).starts_with("line 1: is not text"));  // UTF-32
  EXPECT_TRUE(fault_in("a\n# b\rc\r").starts_with("line 2: has a carriage return"));
  EXPECT_TRUE(fault_in("\xff\xfez").contains("UTF-16"));
  EXPECT_TRUE(fault_in("\xff\xfe\x3d\xd8").contains("UTF-16"));
}

}  // namespace
}  // namespace raft
