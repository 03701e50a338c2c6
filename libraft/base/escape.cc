#include "libraft/base/escape.h"

#include <algorithm>
#include <array>
#include <boost/locale/utf.hpp>
#include <cstdint>
#include <span>

#include "libraft/base/utf8.h"

namespace raft {
namespace {

struct CodePoints {
  char32_t first;
  char32_t last;
};

/// The control characters C0 and C1, and the characters that reorder the text after them.
constexpr auto kControlCharacters =
    std::to_array<CodePoints>({{0x00, 0x1f}, {0x7f, 0x9f}, {0x202a, 0x202e}, {0x2066, 0x2069}});
/// Characters that cannot be seen, or look like a space.
constexpr auto kInvisibleCharacters = std::to_array<CodePoints>({{0xa0, 0xa0},
                                                                 {0xad, 0xad},
                                                                 {0x61c, 0x61c},
                                                                 {0x2000, 0x200f},
                                                                 {0x2028, 0x202f},
                                                                 {0x205f, 0x206f},
                                                                 {0xfeff, 0xfeff},
                                                                 {0xfff9, 0xfffb},
                                                                 {0xe0000, 0xe007f}});

bool is_among(char32_t point, std::span<const CodePoints> ranges) {
  return std::ranges::any_of(
      ranges, [point](const CodePoints& range) { return point >= range.first && point <= range.last; });
}

bool is_visible(char32_t point) {
  return !is_among(point, kControlCharacters) && !is_among(point, kInvisibleCharacters);
}

void append_hex_escape(std::string& out, char letter, char32_t value, unsigned digits) {
  out += {'\\', letter};
  while (digits-- > 0) out += "0123456789abcdef"[(value >> (4 * digits)) & 15U];
}

void append_escaped_character(std::string& out, char32_t point) {
  if (point == '"' || point == '\\') {
    out += {'\\', static_cast<char>(point)};
  } else if (point >= '\a' && point <= '\r') {
    out += {'\\', "abtnvfr"[point - '\a']};
  } else if (point < 0x80) {
    append_hex_escape(out, 'x', point, 2);
  } else if (point < 0x10000) {
    append_hex_escape(out, 'u', point, 4);
  } else {
    append_hex_escape(out, 'U', point, 8);
  }
}

/// `is_copied` takes a character, and the bytes from this character on.
template <class Predicate>
std::string escape_unless(std::string_view bytes, Predicate is_copied) {
  std::string out;
  out.reserve(bytes.size());
  while (!bytes.empty()) {
    const std::string_view sequence = bytes.substr(0, utf8_length(bytes));
    const char* first = sequence.data();
    if (sequence.empty()) {
      append_hex_escape(out, 'x', static_cast<std::uint8_t>(bytes[0]), 2);
    } else if (const char32_t point = boost::locale::utf::utf_traits<char>::decode_valid(first);
               is_copied(point, bytes)) {
      out += sequence;
    } else {
      append_escaped_character(out, point);
    }
    bytes.remove_prefix(std::max<std::size_t>(sequence.size(), 1));
  }
  return out;
}

bool is_plain_in_shell(char c) {
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
         std::string_view("-_./:=,@%+").contains(c);
}

}  // namespace

std::string printable(std::string_view bytes) {
  return escape_unless(bytes, [](char32_t point, std::string_view) { return is_visible(point); });
}

std::string printable_text(std::string_view bytes) {
  return escape_unless(bytes, [](char32_t point, std::string_view rest) {
    return point == '\t' || point == '\n' || rest.starts_with("\r\n") || !is_among(point, kControlCharacters);
  });
}

std::string quote(std::string_view bytes) {
  const auto is_copied = [](char32_t point, std::string_view) {
    return point != '"' && point != '\\' && is_visible(point);
  };
  return '"' + escape_unless(bytes, is_copied) + '"';
}

std::string escape_ascii(std::string_view bytes, std::size_t bytes_max) {
  std::string out;
  for (const char c : bytes.substr(0, bytes_max)) {
    if (c >= ' ' && c <= '~' && c != '"' && c != '\\') {
      out += c;
    } else {
      append_hex_escape(out, 'x', static_cast<std::uint8_t>(c), 2);
    }
  }
  if (bytes.size() > bytes_max) out += "...";
  return out;
}

std::string shell_word(std::string_view bytes) {
  // zsh replaces =NAME with the path of that program.
  if (!bytes.empty() && bytes.front() != '=' && std::ranges::all_of(bytes, is_plain_in_shell))
    return std::string(bytes);
  std::string out;
  if (printable(bytes) == bytes) {
    for (const char c : bytes) c == '\'' ? out += "'\\''" : out += c;
    return '\'' + out + '\'';
  }
  // Octal escapes, because shells differ in how many digits they read after \x.
  for (const unsigned char c : bytes) {
    if (c >= ' ' && c <= '~' && c != '\'' && c != '\\' && c != '!') {
      out += static_cast<char>(c);
    } else {
      out += '\\';
      for (const unsigned shift : {6U, 3U, 0U}) out += "01234567"[(c >> shift) & 7U];
    }
  }
  return "$'" + out + '\'';
}

}  // namespace raft
