#include "tools/common/files/line_reader.h"

#include <array>
#include <cstdio>
#include <utility>

#include "libraft/base/file_text.h"

namespace tools {
namespace {

/// Moves the bytes of the next code unit to `end`, and advances it. Returns the unit, or EOF. `order` is the
/// first byte of UTF-16's byte order mark, or 0 for UTF-8.
int take_unit(std::streambuf& in, char order, char*& end) {
  const int first = in.sbumpc();
  if (first != EOF) *end++ = static_cast<char>(first);
  if (first == EOF || order == 0) return first;
  const int second = in.sbumpc();
  if (second == EOF) return EOF;
  *end++ = static_cast<char>(second);
  return order == '\xff' ? second << 8 | first : first << 8 | second;
}

}  // namespace

LineReader::Next LineReader::next(std::string& line) try {
  const bool continues = std::exchange(is_cut_, false);
  if (!continues) ++number_;
  const int first = in_.rdbuf()->sgetc();
  if (first == EOF && !continues) {  // a terminal reports the end only once
    line.clear();
    return in_.bad() ? Next::kFailed : Next::kEnd;
  }
  // UTF-8 has neither 0xfe nor 0xff.
  if (!continues && mark_.empty() && first >= 0xfe) {
    mark_.resize(2);
    in_.rdbuf()->sgetn(mark_.data(), 2);
    if (number_ > 1 || (mark_ != "\xff\xfe" && mark_ != "\xfe\xff")) {
      failure_ = {kExitData, "is not text in the encoding of the file; save all of it as UTF-8"};
      return Next::kFailed;
    }
  }
  // In the middle of a line, U+FEFF is data. A space before it keeps it from being taken for a mark.
  const std::string_view space(mark_.starts_with('\xfe') ? "\0 " : " \0", mark_.empty() ? 1 : 2);
  std::string bytes = mark_ + std::string(continues ? space : "");
  const std::size_t start = bytes.size();
  const char order = mark_.empty() ? '\0' : mark_.front();
  std::streambuf& in = *in_.rdbuf();
  // Appending to the string byte by byte would take half as long again.
  for (bool has_ended = false; !has_ended;) {
    std::array<char, 1024> piece;
    char* end = piece.data();
    const std::size_t earlier = bytes.size() - start;
    while (!has_ended && end < piece.data() + piece.size()) {
      const int unit = take_unit(in, order, end);
      const bool is_last = unit == EOF || unit == '\n';
      const bool begins_pair = (unit & 0xfc00) == 0xd800;  // of surrogates, which must stay together
      const std::size_t size = earlier + static_cast<std::size_t>(end - piece.data());
      is_cut_ = !is_last && size > (bytes_max_ + (begins_pair ? 1 : 0)) * space.size();
      has_ended = is_last || is_cut_;
    }
    bytes.append(piece.data(), end);
  }
  if (in_.bad()) return Next::kFailed;
  auto text = raft::text_of_file(bytes);
  if (!text) {
    failure_ = {kExitData, text.error().what};
    return Next::kFailed;
  }
  line = std::move(*text);
  if (continues) line.erase(0, 1);
  if (line.ends_with('\n')) line.pop_back();
  if (is_cut_) return Next::kTooLong;
  return bytes.size() == start ? Next::kEnd : Next::kLine;
} catch (const std::ios_base::failure&) {
  return Next::kFailed;  // a file buffer throws if read() fails, for example for a directory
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
