#include "tools/common/output/text.h"

#include <boost/locale/utf.hpp>
#include <cmath>
#include <iterator>

#include "libraft/base/text.h"
#include "libraft/base/utf8.h"

namespace tools {
namespace {

/// Reads `count` digits of base `base` from the front of `text` and removes them.
std::optional<std::uint32_t> take_number(std::string_view& text, std::size_t count, int base) {
  if (text.size() < count) return std::nullopt;
  const auto value = parse_number<std::uint32_t>(text.substr(0, count), base);
  if (value) text.remove_prefix(count);
  return value;
}

bool append_byte_escape(std::string& out, std::string_view& text, std::size_t count, int base) {
  const auto value = take_number(text, count, base);
  if (!value || *value > 255) return false;
  out += static_cast<char>(*value);
  return true;
}

bool append_rune_escape(std::string& out, std::string_view& text, std::size_t count) {
  const auto point = take_number(text, count, 16);
  if (!point || *point > 0x10ffff || (*point >= 0xd800 && *point < 0xe000)) return false;
  boost::locale::utf::utf_traits<char>::encode(*point, std::back_inserter(out));
  return true;
}

/// Reads an escape. `text` begins after the backslash.
bool append_escape(std::string& out, std::string_view& text) {
  if (text.empty()) return false;
  const char c = text.front();
  if (c >= '0' && c <= '7') return append_byte_escape(out, text, 3, 8);
  text.remove_prefix(1);
  constexpr std::string_view kNames = "abfnrtv\\\"";
  constexpr std::string_view kValues = "\a\b\f\n\r\t\v\\\"";
  if (const auto at = kNames.find(c); at != std::string_view::npos) {
    out += kValues[at];
    return true;
  }
  if (c == 'x') return append_byte_escape(out, text, 2, 16);
  if (c == 'u') return append_rune_escape(out, text, 4);
  if (c == 'U') return append_rune_escape(out, text, 8);
  return false;
}

long& terminal_flag(std::ostream& out) {
  static const int index = std::ios_base::xalloc();
  return out.iword(index);
}

}  // namespace

std::optional<std::chrono::nanoseconds> parse_duration(std::string_view text) {
  const auto duration = raft::parse_duration(text);
  return duration ? duration : parse_duration_with_unit(text);
}

std::optional<std::int64_t> parse_size(std::string_view text) {
  const std::string_view number = text.substr(0, text.find_first_not_of("0123456789."));
  text.remove_prefix(number.size());
  if (text.size() > 1 && text.starts_with(' ')) text.remove_prefix(1);
  std::string unit = raft::lower_case(std::string(text));
  if (unit.ends_with('b')) unit.pop_back();
  if (unit.empty()) return parse_integer(number);
  const bool is_binary = unit.ends_with('i');
  const std::size_t position = std::string_view("kmgtp").find(unit.front());
  const auto count = parse_number<double>(number, std::chars_format::fixed);
  if (!count || position == std::string_view::npos || unit.size() != (is_binary ? 2U : 1U))
    return std::nullopt;
  const double bytes = *count * std::pow(is_binary ? 1024.0 : 1000.0, static_cast<double>(position + 1));
  // A fraction of a byte must not become 0, which means "no limit" for some options.
  if (bytes >= 0x1p63 || (bytes > 0 && bytes < 1)) return std::nullopt;
  return std::llround(bytes);
}

std::string hex_escape(std::string_view bytes) {
  std::string out;
  out.reserve(bytes.size() * 4);
  constexpr std::string_view kDigits = "0123456789abcdef";
  for (const unsigned char c : bytes) out += {'\\', 'x', kDigits[c >> 4U], kDigits[c & 15U]};
  return out;
}

std::string id_text(std::uint64_t id) {
  return format_hex(id);
}

std::optional<std::string> hex_decode(std::string_view text) {
  std::string out;
  while (!text.empty()) {
    if (text.starts_with("\\x")) text.remove_prefix(2);
    const auto value = take_number(text, 2, 16);
    if (!value) return std::nullopt;
    out += static_cast<char>(*value);
  }
  return out;
}

std::optional<std::string> unquote(std::string_view& text) {
  std::string_view rest = text;
  if (!rest.starts_with('"')) return std::nullopt;
  rest.remove_prefix(1);
  std::string out;
  while (!rest.empty()) {
    const char c = rest.front();
    rest.remove_prefix(1);
    if (c == '"') {
      text = rest;
      return out;
    }
    if (c != '\\') {
      out += c;
    } else if (!append_escape(out, rest)) {
      return std::nullopt;
    }
  }
  return std::nullopt;
}

void set_terminal(std::ostream& out, bool is_terminal) {
  terminal_flag(out) = is_terminal ? 1 : 0;
}

std::string name_for(std::ostream& out, std::string_view bytes) {
  return terminal_flag(out) != 0 ? printable(bytes) : std::string(bytes);
}

std::string utf8_name_for(std::ostream& out, std::string_view bytes) {
  return terminal_flag(out) != 0 || raft::is_utf8(bytes) ? name_for(out, bytes) : hex_escape(bytes);
}

std::string value_for(std::ostream& out, std::string_view bytes) {
  return terminal_flag(out) != 0 ? printable_text(bytes) : std::string(bytes);
}

}  // namespace tools
