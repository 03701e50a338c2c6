#include "libraft/base/file_text.h"

#include <algorithm>
#include <bit>
#include <boost/locale/encoding_utf.hpp>
#include <cstring>

namespace raft {
namespace {

/// `bytes` begins with a byte order mark.
Result<std::string> from_utf16(std::string_view bytes) {
  namespace conv = boost::locale::conv;
  std::u16string units(bytes.size() / 2, 0);
  std::memcpy(units.data(), bytes.data(), 2 * units.size());
  if (units.front() != u'\uFEFF') std::ranges::transform(units, units.begin(), std::byteswap<char16_t>);
  try {
    if (bytes.size() % 2 == 0) return conv::utf_to_utf<char>(units, conv::stop);
  } catch (const conv::conversion_error&) {  // NOLINT(bugprone-empty-catch): reported below
  }
  return fail(ErrorCode::kInvalidArgument, "line 1",
              "is the start of UTF-16 that is damaged or cut off; save the file as UTF-8");
}

}  // namespace

Result<std::string> text_of_file(std::string_view bytes) {
  constexpr std::string_view kByteOrderMark = "\uFEFF";
  std::string converted;
  if (bytes.starts_with("\xff\xfe") || bytes.starts_with("\xfe\xff")) {
    ASSIGN_OR_RETURN(converted, from_utf16(bytes));
    bytes = converted;
  }
  std::string text;
  text.reserve(bytes.size());
  for (std::size_t number = 1; !bytes.empty(); ++number) {
    std::string_view line = bytes.substr(0, bytes.find('\n'));
    const bool has_line_feed = line.size() < bytes.size();
    bytes.remove_prefix(line.size() + (has_line_feed ? 1 : 0));
    while (line.starts_with(kByteOrderMark)) line.remove_prefix(kByteOrderMark.size());
    // Text that was converted twice has \r\r\n, and the shell's $(...) leaves a \r at the very end.
    while (line.ends_with('\r')) line.remove_suffix(1);
    if (line.contains('\0') || line.contains('\r')) {
      return fail(ErrorCode::kInvalidArgument, "line " + std::to_string(number),
                  line.contains('\0')
                      ? "is not text: it has a NUL, as binary data and UTF-16 without a byte order mark "
                        "have; save the file as UTF-8"
                      : "has a carriage return without a line feed; save the file with LF or CRLF line ends");
    }
    text.append(line).append(has_line_feed ? "\n" : "");
  }
  return text;
}

bool has_no_break_space(std::string_view text) {
  return text.contains("\u00A0") || text.contains("\u2007") || text.contains("\u202F");
}

}  // namespace raft
