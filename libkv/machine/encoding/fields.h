// Encodes and decodes structures. For each type, one function `fields(f, value)` lists its fields in the
// order of the format. FieldWriter and FieldReader both call it, so the two directions cannot differ.
#pragma once

#include <algorithm>
#include <array>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include "libkv/machine/command.h"
#include "libraft/base/bytes.h"

namespace kv {

/// Accepts each of `Types`, also with `const`: FieldWriter passes constant values.
template <class T, class... Types>
concept Is = (std::same_as<std::remove_const_t<T>, Types> || ...);

/// A strong type such as NodeId or Term.
template <class T>
concept StrongNumber = requires(const T& number) {
  { number.value() } -> std::convertible_to<std::uint64_t>;
};

/// Gives `variant` the first alternative for whose type and index `matches` returns true.
template <class... Types, class Matches>
bool emplace_alternative(std::variant<Types...>& variant, const Matches& matches) {
  return [&]<std::size_t... kIndex>(std::index_sequence<kIndex...>) {
    return ((matches.template operator()<Types>(kIndex) && (variant.template emplace<kIndex>(), true)) ||
            ...);
  }(std::index_sequence_for<Types...>{});
}

class FieldWriter {
 public:
  /// Stops soon after `out` has more than `bytes_max` bytes.
  explicit FieldWriter(std::string& out, std::size_t bytes_max = std::numeric_limits<std::size_t>::max())
      : out_(out), writer_(out), bytes_max_(bytes_max) {}

  [[nodiscard]] bool fits() const { return out_.size() <= bytes_max_; }

  template <class... Values>
  void operator()(const Values&... values) {
    (write(values), ...);
  }
  /// Up to eight flags in one byte. The first one is the lowest bit.
  template <std::same_as<bool>... Flags>
  void flags(const Flags&... flags) {
    unsigned bits = 0;
    unsigned bit = 0;
    ((bits |= static_cast<unsigned>(flags) << bit++), ...);
    writer_.u8(static_cast<std::uint8_t>(bits));
  }
  /// An enumeration whose other values are only known to newer versions.
  template <class Enum>
  void known(const Enum& value, Enum /*first*/, Enum /*last*/) {
    write(value);
  }
  /// The content of an optional, which must have one.
  template <class T>
  const T& content(const std::optional<T>& value) {
    return *value;
  }
  /// The number of the alternative, from 1. Its fields follow with `f(*variant)`.
  template <class... Types>
  void alternative(const std::variant<Types...>& variant) {
    writer_.u8(static_cast<std::uint8_t>(variant.index() + 1));
  }
  /// Fields that may contain others of the same type.
  template <class... Values>
  void nested(const Values&... values) {
    (write(values), ...);
  }

 private:
  template <class T>
  void write(const T& value) {
    if constexpr (std::is_same_v<T, std::string>) {
      writer_.bytes(value);
    } else if constexpr (std::is_same_v<T, std::int64_t>) {
      // Signed numbers are written in zigzag encoding, so that small negative numbers are short as well.
      writer_.varint((static_cast<std::uint64_t>(value) << 1U) ^ (value < 0 ? ~0ULL : 0ULL));
    } else if constexpr (std::is_same_v<T, std::uint64_t>) {
      writer_.varint(value);
    } else if constexpr (std::is_same_v<T, std::uint32_t>) {
      writer_.u32(value);
    } else if constexpr (std::is_enum_v<T> || std::is_same_v<T, std::uint8_t>) {
      writer_.u8(static_cast<std::uint8_t>(value));
    } else if constexpr (StrongNumber<T>) {
      writer_.u64(value.value());
    } else {
      fields(*this, value);
    }
  }
  template <class... Types>
  void write(const std::variant<Types...>& variant) {
    std::visit([this](const auto& value) { this->write(value); }, variant);
  }
  template <class T>
  void write(const std::vector<T>& items) {
    writer_.varint(items.size());
    for (const T& item : items) {
      if (!fits()) return;
      write(item);
    }
  }
  template <std::size_t kSize>
  void write(const std::array<std::uint8_t, kSize>& bytes) {
    for (const std::uint8_t byte : bytes) writer_.u8(byte);
  }

  std::string& out_;
  raft::ByteWriter writer_;
  const std::size_t bytes_max_;
};

/// Reads what FieldWriter has written. After the first fault all loops end, so a wrong count cannot cause
/// much work.
class FieldReader {
 public:
  /// Unknown kinds are distinguished from damage, because a newer version may have written them.
  enum class Fault : std::uint8_t { kNone, kMalformed, kUnknownKind, kTooDeep, kTooMany };

  explicit FieldReader(std::string_view input) : reader_(input) {}

  [[nodiscard]] Fault finish() const {
    if (fault_ != Fault::kNone) return fault_;
    return reader_.done() ? Fault::kNone : Fault::kMalformed;
  }

  template <class... Values>
  void operator()(Values&... values) {
    (read(values), ...);
  }
  template <std::same_as<bool>... Flags>
  void flags(Flags&... flags) {
    const unsigned bits = reader_.u8();
    unsigned bit = 0;
    ((flags = ((bits >> bit++) & 1U) != 0), ...);
    if (bits >> bit != 0) fail(Fault::kUnknownKind);
  }
  template <class Enum>
  void known(Enum& value, Enum first, Enum last) {
    read(value);
    if (reader_.ok() && (value < first || value > last)) fail(Fault::kUnknownKind);
  }
  template <class T>
  T& content(std::optional<T>& value) {
    return value.emplace();
  }
  template <class... Types>
  void alternative(std::variant<Types...>& variant) {
    const std::size_t number = reader_.u8();
    const bool found =
        emplace_alternative(variant, [number]<class>(std::size_t index) { return index + 1 == number; });
    if (!found) fail(reader_.ok() ? Fault::kUnknownKind : Fault::kMalformed);
  }
  template <class... Values>
  void nested(Values&... values) {
    if (++depth_ > kTxnDepthMax) return fail(Fault::kTooDeep);
    (read(values), ...);
    --depth_;
  }

 private:
  /// The most elements for which memory is reserved in advance, because the count may be damaged.
  static constexpr std::uint64_t kReserveMax = 128;

  template <class T>
  void read(T& value) {
    if constexpr (std::is_same_v<T, std::string>) {
      value = reader_.bytes();
    } else if constexpr (std::is_same_v<T, std::int64_t>) {
      const std::uint64_t zigzag = reader_.varint();
      value = static_cast<std::int64_t>((zigzag >> 1U) ^ ((zigzag & 1U) != 0 ? ~0ULL : 0ULL));
    } else if constexpr (std::is_same_v<T, std::uint64_t>) {
      value = reader_.varint();
    } else if constexpr (std::is_same_v<T, std::uint32_t>) {
      value = reader_.u32();
    } else if constexpr (std::is_enum_v<T> || std::is_same_v<T, std::uint8_t>) {
      value = static_cast<T>(reader_.u8());
    } else if constexpr (StrongNumber<T>) {
      value = T(reader_.u64());
    } else {
      fields(*this, value);
    }
  }
  template <class... Types>
  void read(std::variant<Types...>& variant) {
    if (good()) std::visit([this](auto& value) { this->read(value); }, variant);
  }
  template <class T>
  void read(std::vector<T>& items) {
    const std::uint64_t count = reader_.varint();
    items.reserve(static_cast<std::size_t>(std::min(count, kReserveMax)));
    for (std::uint64_t i = 0; i < count && good(); ++i) {
      if (++elements_ > kCommandElementsMax) return fail(Fault::kTooMany);
      read(items.emplace_back());
    }
  }
  template <std::size_t kSize>
  void read(std::array<std::uint8_t, kSize>& bytes) {
    for (std::uint8_t& byte : bytes) byte = reader_.u8();
  }

  [[nodiscard]] bool good() const { return fault_ == Fault::kNone && reader_.ok(); }
  void fail(Fault fault) {
    if (fault_ == Fault::kNone) fault_ = fault;
  }

  raft::ByteReader reader_;
  Fault fault_ = Fault::kNone;
  std::size_t depth_ = 0;
  std::size_t elements_ = 0;
};

}  // namespace kv
