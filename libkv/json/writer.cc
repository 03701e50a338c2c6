#include "libkv/json/writer.h"

#include <algorithm>

#include "libraft/base/base64.h"
#include "libraft/base/units.h"
#include "libraft/base/utf8.h"

namespace kv {
namespace {

/// Returns the code point of a UTF-8 sequence if it is a control character C1 or reorders the text after it,
/// and otherwise 0. JSON allows these in strings, but a terminal would obey them.
char32_t terminal_control(std::string_view sequence) {
  const char32_t low_bits = static_cast<unsigned char>(sequence.back()) & 0x3fU;
  if (sequence.starts_with('\xc2') && low_bits < 0x20) return 0x80 + low_bits;
  if (sequence.starts_with("\xe2\x80") && low_bits >= 0x2a && low_bits <= 0x2e) return 0x2000 + low_bits;
  if (sequence.starts_with("\xe2\x81") && low_bits >= 0x26 && low_bits <= 0x29) return 0x2040 + low_bits;
  return 0;
}

/// Whether a byte is a character that no kind of JsonEscapes changes.
bool is_never_escaped(char c) {
  return c >= ' ' && c <= '~' && c != '"' && c != '\\' && c != '<' && c != '>' && c != '&';
}

}  // namespace

JsonWriter& JsonWriter::key(std::string_view name) {
  string(name).out_ += ':';
  first_ = true;
  return *this;
}

JsonWriter& JsonWriter::base64(std::string_view bytes) {
  constexpr std::size_t kRestBytes = 128;  // so that what follows a large value does not move it
  const std::string text = raft::base64_encode(bytes);
  if (text.size() > out_.capacity()) out_.reserve(out_.size() + text.size() + kRestBytes);
  raw("\"").out_.append(text).push_back('"');
  return *this;
}

JsonWriter& JsonWriter::id(std::uint64_t value) {
  return hex_ids_ ? string(raft::format_hex(value)) : unsigned_number(value);
}

JsonWriter& JsonWriter::real(double value, int digits) {
  return raw(raft::format_fixed(value, digits));
}

JsonWriter& JsonWriter::open(char bracket) {
  raw({&bracket, 1}).first_ = true;
  return *this;
}

JsonWriter& JsonWriter::close(char bracket) {
  out_ += bracket;
  first_ = false;
  return *this;
}

JsonWriter& JsonWriter::raw(std::string_view text) {
  if (!std::exchange(first_, false)) out_ += ',';
  out_ += text;
  return *this;
}

void JsonWriter::append_ascii(char c) {
  const bool html = c == '<' || c == '>' || c == '&';
  if (c == '"' || c == '\\') {
    out_ += '\\';
    out_ += c;
  } else if (c == '\n') {
    out_ += "\\n";
  } else if (c == '\r') {
    out_ += "\\r";
  } else if (c == '\t') {
    out_ += "\\t";
  } else if (static_cast<unsigned char>(c) < 0x20 || c == '\x7f' || (html && escapes_ == JsonEscapes::kGo)) {
    out_ += "\\u" + raft::format_hex(static_cast<unsigned char>(c), 4);
  } else {
    out_ += c;
  }
}

JsonWriter& JsonWriter::string(std::string_view text) {
  raw("\"");
  for (;;) {
    const auto plain =
        static_cast<std::size_t>(std::ranges::find_if_not(text, is_never_escaped) - text.begin());
    out_.append(text.data(), plain);
    text.remove_prefix(plain);
    if (text.empty()) break;
    const std::size_t length = raft::utf8_length(text);
    const std::string_view sequence = text.substr(0, std::max<std::size_t>(length, 1));
    const bool separator = sequence == "\xe2\x80\xa8" || sequence == "\xe2\x80\xa9";
    if (length == 0) {
      out_ += "\\ufffd";
    } else if (length == 1) {
      append_ascii(text.front());
    } else if (const char32_t point = terminal_control(sequence); point != 0) {
      out_ += "\\u" + raft::format_hex(point, 4);
    } else if (separator && escapes_ == JsonEscapes::kGo) {
      out_ += sequence.back() == '\xa8' ? "\\u2028" : "\\u2029";
    } else {
      out_ += sequence;
    }
    text.remove_prefix(sequence.size());
  }
  out_ += '"';
  return *this;
}

JsonWriter& JsonWriter::member(std::string_view name, std::string_view bytes) {
  if (raft::is_utf8(bytes)) return key(name).string(bytes);
  return key(std::string(name) + "_b64").base64(bytes);
}

}  // namespace kv
