// Writes protobuf's wire format without protobuf, for the responses that are sent most often. A message is
// described once. The description is first run with a sink that computes the size, and then with one that
// writes the bytes.
#pragma once

#include <bit>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string_view>

#include "libkv/mvcc/key_value.h"

namespace kv {

/// Size of a base-128 varint in bytes.
constexpr std::size_t varint_size(std::uint64_t value) {
  return (static_cast<std::size_t>(std::bit_width(value | 1U)) + 6) / 7;
}

/// Field numbers below 16, whose tags take one byte. The responses have no others.
template <std::uint32_t kField>
concept SmallField = kField >= 1 && kField <= 15;

/// Computes the size of what WriteSink writes.
class SizeSink {
 public:
  /// Omitted if zero, as in proto3. Negative numbers are written as 64-bit two's complement.
  template <std::uint32_t kField>
    requires SmallField<kField>
  void number(std::uint64_t value) {
    if (value != 0) bytes_ += 1 + varint_size(value);
  }
  template <std::uint32_t kField>
    requires SmallField<kField>
  void text(std::string_view value) {
    if (!value.empty()) bytes_ += 1 + varint_size(value.size()) + value.size();
  }
  /// Written even if empty, because an absent message differs from an empty one.
  template <std::uint32_t kField, class Body>
    requires SmallField<kField>
  void message(const Body& body) {
    SizeSink inner;
    body(inner);
    bytes_ += 1 + varint_size(inner.bytes_) + inner.bytes_;
  }
  [[nodiscard]] std::size_t bytes() const { return bytes_; }

 private:
  std::size_t bytes_ = 0;
};

/// Writes to a buffer whose size was computed with SizeSink.
class WriteSink {
 public:
  explicit WriteSink(char* to) : to_(to) {}

  template <std::uint32_t kField>
    requires SmallField<kField>
  void number(std::uint64_t value) {
    if (value == 0) return;
    byte(kField << 3U);
    varint(value);
  }
  template <std::uint32_t kField>
    requires SmallField<kField>
  void text(std::string_view value) {
    if (value.empty()) return;
    byte(kField << 3U | kDelimited);
    varint(value.size());
    std::memcpy(to_, value.data(), value.size());
    to_ += value.size();
  }
  template <std::uint32_t kField, class Body>
    requires SmallField<kField>
  void message(const Body& body) {
    SizeSink inner;
    body(inner);
    byte(kField << 3U | kDelimited);
    varint(inner.bytes());
    body(*this);
  }
  [[nodiscard]] const char* end() const { return to_; }

 private:
  static constexpr std::uint32_t kDelimited = 2;

  void byte(std::uint64_t value) { *to_++ = static_cast<char>(value); }
  void varint(std::uint64_t value) {
    char* to = to_;  // a byte might overwrite the member, so the compiler would load it again for each
    for (; value >= 0x80; value >>= 7U) *to++ = static_cast<char>(value | 0x80U);
    *to++ = static_cast<char>(value);
    to_ = to;
  }

  char* to_;
};

/// Passes the fields of mvccpb.KeyValue (ETCD_API.md#messages) to `sink` in ascending order, as protobuf
/// writes them.
template <class Kv, class Sink>
  requires std::same_as<Kv, KeyValue> || std::same_as<Kv, KeyValueView>
void describe(const Kv& kv, Sink& sink) {
  const auto bits = [](std::int64_t number) { return static_cast<std::uint64_t>(number); };
  sink.template text<1>(kv.key);
  sink.template number<2>(bits(kv.create_revision));
  sink.template number<3>(bits(kv.mod_revision));
  sink.template number<4>(bits(kv.version));
  sink.template text<5>(kv.value);
  sink.template number<6>(bits(kv.lease));
}

/// Maximum size of that message without the key and the value, but with its own tag and size: six tags, four
/// numbers and three sizes.
inline constexpr std::size_t kKeyValueOverheadMax = 1 + 5 + 6 + 4 * 10 + 2 * 5;

}  // namespace kv
