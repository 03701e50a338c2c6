#include "tools/common/files/line_reader.h"

#include <algorithm>
#include <array>
#include <boost/locale/utf.hpp>
#include <cstdint>
#include <cstdio>
#include <utility>

namespace tools {
namespace {

constexpr std::string_view kByteOrderMark = "\uFEFF";
constexpr auto kNoBreakSpaces = std::to_array<std::string_view>({"\u00A0", "\u2007", "\u202F"});

}  // namespace

LineReader::Next LineReader::next(std::string& line) try {
  line.clear();
  if (std::exchange(is_cut_, false)) return read_line(line);
  ++number_;
  if (empty_lines_ > 0) {
    --empty_lines_;
    return Next::kLine;
  }
  const Next result = read_line(line);
  if (content_ == Content::kText && line.starts_with(kByteOrderMark)) line.erase(0, kByteOrderMark.size());
  return result;
} catch (const std::ios_base::failure&) {
  return Next::kFailed;  // a file buffer throws if read() fails, for example for a directory
}

LineReader::Next LineReader::read_line(std::string& line) {
  for (int c = take(); c != EOF; c = take()) {
    if (c == '\r' && ends_at_cr_) {
      // Text that was converted twice has \r\r\n, which is one line end.
      for (; peek() == '\r'; take()) ++empty_lines_;
      if (peek() != '\n') return Next::kLine;
      empty_lines_ = 0;
      c = take();
    }
    if (c == '\n') {
      if (line.ends_with('\r')) line.pop_back();
      ends_at_cr_ = false;
      return Next::kLine;
    }
    line += static_cast<char>(c);
    is_cut_ = line.size() > bytes_max_;
    if (is_cut_) return Next::kTooLong;
  }
  if (in_.bad()) return Next::kFailed;
  return line.empty() ? Next::kEnd : Next::kLine;
}

int LineReader::peek() {
  if (decoded_.empty()) decode();
  return decoded_.empty() ? EOF : static_cast<unsigned char>(decoded_.front());
}

int LineReader::take() {
  if (encoding_ == Encoding::kUtf8 && decoded_.empty()) return in_.rdbuf()->sbumpc();
  const int c = peek();
  decoded_.erase(0, 1);
  return c;
}

void LineReader::decode() {
  std::streambuf& buffer = *in_.rdbuf();
  if (encoding_ == Encoding::kUnknown || encoding_ == Encoding::kUtf8) {
    const int c = buffer.sbumpc();
    // 0xff and 0xfe, in either order, are the byte order mark of UTF-16.
    const bool is_mark = encoding_ == Encoding::kUnknown && content_ == Content::kText && c >= 0xfe &&
                         buffer.sgetc() == (c ^ 1);
    if (!is_mark) {
      encoding_ = Encoding::kUtf8;
      if (c != EOF) decoded_ += static_cast<char>(c);
      return;
    }
    buffer.sbumpc();
    encoding_ = c == 0xff ? Encoding::kUtf16Little : Encoding::kUtf16Big;
  }
  int point = take_utf16_unit();
  if (point == EOF) return;
  if (point >= 0xd800 && point < 0xe000) {
    const int low = take_utf16_unit();
    if (point >= 0xdc00 || low < 0xdc00 || low >= 0xe000) throw std::ios_base::failure("invalid UTF-16");
    point = 0x10000 + ((point - 0xd800) << 10) + (low - 0xdc00);
  }
  boost::locale::utf::utf_traits<char>::encode(static_cast<std::uint32_t>(point),
                                               std::back_inserter(decoded_));
}

int LineReader::take_utf16_unit() {
  const int first = in_.rdbuf()->sbumpc();
  if (first == EOF) return EOF;
  const int second = in_.rdbuf()->sbumpc();
  if (second == EOF) throw std::ios_base::failure("truncated UTF-16");
  return encoding_ == Encoding::kUtf16Little ? second << 8 | first : first << 8 | second;
}

std::string with_plain_spaces(std::string_view line) {
  if (std::ranges::none_of(kNoBreakSpaces, [line](auto one) { return line.contains(one); }))
    return std::string(line);
  std::string out;
  char open = 0;  // the quote that has not been closed yet
  while (!line.empty()) {
    const char c = line.front();
    const auto space =
        std::ranges::find_if(kNoBreakSpaces, [line](auto one) { return line.starts_with(one); });
    if (open == 0 && space != kNoBreakSpaces.end()) {
      out += ' ';
      line.remove_prefix(space->size());
      continue;
    }
    const bool is_escape = (open == '"' && c == '\\') || (open == '\'' && line.starts_with("''"));
    const bool begins_word = out.empty() || std::string_view(" \t:=<>,([{").contains(out.back());
    if (open == 0 && (c == '"' || c == '\'') && begins_word) {
      open = c;
    } else if (c == open && !is_escape) {
      open = 0;
    }
    const std::string_view copied = line.substr(0, is_escape ? 2 : 1);
    out += copied;
    line.remove_prefix(copied.size());
  }
  return out;
}

ReadAll read_all(std::istream& in, std::size_t bytes_max, std::string& out) {
  out.clear();
  std::array<char, 65536> chunk{};
  while (in) {
    in.read(chunk.data(), chunk.size());
    const auto count = static_cast<std::size_t>(in.gcount());
    if (count > bytes_max - out.size()) return ReadAll::kTooLong;
    out.append(chunk.data(), count);
  }
  return in.bad() ? ReadAll::kFailed : ReadAll::kDone;
}

}  // namespace tools
