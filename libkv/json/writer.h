// Writes JSON text.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>

#include "libkv/export.h"

namespace kv {

/// How strings are escaped. kGo also escapes <, >, & and the line separators U+2028 and U+2029, as Go's
/// encoding/json does.
enum class JsonEscapes { kPlain, kGo };

/// Writes commas, quotes and escapes. The caller is responsible for matching brackets, and for a key before
/// each value of an object.
class KV_EXPORT JsonWriter {
 public:
  /// `hex_ids`: whether id() writes hexadecimal text.
  explicit JsonWriter(JsonEscapes escapes = JsonEscapes::kPlain, bool hex_ids = false)
      : escapes_(escapes), hex_ids_(hex_ids) {}

  JsonWriter& begin_object() { return open('{'); }
  JsonWriter& end_object() { return close('}'); }
  JsonWriter& begin_array() { return open('['); }
  JsonWriter& end_array() { return close(']'); }
  JsonWriter& key(std::string_view name);
  /// Writes a string. Bytes that are not valid UTF-8 are replaced by U+FFFD.
  JsonWriter& string(std::string_view text);
  /// Writes a string with `bytes` in base64.
  JsonWriter& base64(std::string_view bytes);
  /// Writes a member of an object: `name` and the text. If `bytes` is not valid UTF-8, writes `name`_b64 and
  /// the bytes in base64.
  JsonWriter& member(std::string_view name, std::string_view bytes);
  JsonWriter& number(std::int64_t value) { return raw(std::to_string(value)); }
  JsonWriter& unsigned_number(std::uint64_t value) { return raw(std::to_string(value)); }
  /// Writes the ID of a cluster, a member or a lease, as a number or as hexadecimal text. Programs that read
  /// numbers as doubles round large IDs.
  JsonWriter& id(std::uint64_t value);
  /// The ID of a lease has a sign as a number, as in etcdctl.
  JsonWriter& id(std::int64_t value) {
    return hex_ids_ ? id(static_cast<std::uint64_t>(value)) : number(value);
  }
  /// Writes a number with `digits` digits after the decimal point.
  JsonWriter& real(double value, int digits);
  JsonWriter& boolean(bool value) { return raw(value ? "true" : "false"); }
  JsonWriter& null() { return raw("null"); }
  /// Writes a member of an object: `name` and an array of strings, to which `text` converts the items.
  template <class Items, class Text = std::identity>
  JsonWriter& strings(std::string_view name, const Items& items, const Text& text = {}) {
    key(name).begin_array();
    for (const auto& item : items) string(text(item));
    return end_array();
  }

  [[nodiscard]] const std::string& text() const { return out_; }
  [[nodiscard]] std::string take() { return std::move(out_); }

 private:
  JsonWriter& open(char bracket);
  JsonWriter& close(char bracket);
  JsonWriter& raw(std::string_view text);
  void append_ascii(char c);

  JsonEscapes escapes_;
  bool hex_ids_;
  std::string out_;
  bool first_ = true;  // the next item needs no comma
};

}  // namespace kv
