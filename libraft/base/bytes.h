// Reads and writes fixed-width integers and length-prefixed byte strings, with bounds checks.
//
// All of it is inline: a scan makes a dozen of these calls for each row, and most are shorter than a call
// into another shared library.
#pragma once

#include <algorithm>
#include <bit>
#include <cstdint>
#include <cstring>
#include <optional>
#include <string>
#include <string_view>

namespace raft {

static_assert(std::endian::native == std::endian::little, "formats are written with the native byte order");

/// Appends little-endian integers and length-prefixed byte strings to a string.
class ByteWriter {
 public:
  explicit ByteWriter(std::string& out) : out_(out) {}

  void u8(std::uint8_t value) { out_.push_back(static_cast<char>(value)); }
  void u32(std::uint32_t value) { out_.append(reinterpret_cast<const char*>(&value), sizeof value); }
  void u64(std::uint64_t value) { out_.append(reinterpret_cast<const char*>(&value), sizeof value); }
  void i64(std::int64_t value) { u64(static_cast<std::uint64_t>(value)); }
  /// Appends an unsigned LEB128 integer: seven bits per byte, least significant first, at most ten bytes.
  void varint(std::uint64_t value) {
    for (; value >= 0x80; value >>= 7U) u8(static_cast<std::uint8_t>(value | 0x80U));
    u8(static_cast<std::uint8_t>(value));
  }
  /// Appends the length as a varint, then the bytes.
  void bytes(std::string_view value) {
    varint(value.size());
    out_.append(value);
  }

 private:
  std::string& out_;
};

/// Reads what ByteWriter wrote. After a read past the end, ok() returns false, and all further reads return
/// zero or an empty string. So callers can read a whole structure and check ok() once.
class ByteReader {
 public:
  explicit ByteReader(std::string_view input) : rest_(input) {}

  std::uint8_t u8() { return take_number<std::uint8_t>(); }
  std::uint32_t u32() { return take_number<std::uint32_t>(); }
  std::uint64_t u64() { return take_number<std::uint64_t>(); }
  std::int64_t i64() { return static_cast<std::int64_t>(u64()); }
  std::uint64_t varint() {
    std::uint64_t value = 0;
    const std::size_t size_max = std::min(rest_.size(), kVarintBytesMax);
    for (std::size_t at = 0; at < size_max; ++at) {
      const auto byte = static_cast<std::uint8_t>(rest_[at]);
      if (at == kVarintBytesMax - 1 && byte > 1) break;  // more than 64 bits
      value |= static_cast<std::uint64_t>(byte & 0x7fU) << (7 * at);
      if ((byte & 0x80U) != 0) continue;
      rest_.remove_prefix(at + 1);
      return value;
    }
    reject();
    return 0;
  }
  /// Returns a view into the input, which is valid as long as the input.
  std::string_view bytes() { return take(varint()); }

  /// Marks the input as invalid, as a read past the end does. For callers that find a value that is out of
  /// range.
  void reject() {
    ok_ = false;
    rest_ = {};
  }

  /// False after a read past the end, a malformed varint, or a call to reject().
  [[nodiscard]] bool ok() const { return ok_; }
  /// True if all bytes were read without an error.
  [[nodiscard]] bool done() const { return ok_ && rest_.empty(); }
  [[nodiscard]] std::string_view rest() const { return rest_; }

 private:
  static constexpr std::size_t kVarintBytesMax = 10;

  std::string_view take(std::uint64_t count) {
    if (count > rest_.size()) [[unlikely]] {
      reject();
      return {};
    }
    const std::string_view taken(rest_.data(), count);
    rest_.remove_prefix(count);
    return taken;
  }

  template <class Number>
  Number take_number() {
    Number value{};
    if (const auto taken = take(sizeof value); !taken.empty())
      std::memcpy(&value, taken.data(), sizeof value);
    return value;
  }

  std::string_view rest_;
  bool ok_ = true;
};

/// Appends `value` in big-endian order. Database keys use it, so that their byte order is their numeric
/// order.
inline void append_big_endian(std::string& out, std::uint64_t value) {
  ByteWriter(out).u64(std::byteswap(value));
}

/// Reads a big-endian integer from the first eight bytes of `bytes`. Requires bytes.size() >= 8.
inline std::uint64_t read_big_endian(std::string_view bytes) {
  return std::byteswap(ByteReader(bytes).u64());
}

}  // namespace raft
