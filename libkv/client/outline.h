// Reads where a large response ends, without the cost of parsing all of it.
#pragma once

#include <google/protobuf/io/coded_stream.h>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace kv::client {

/// Parses `bytes` into `outline`, but of the repeated message with the number `field` only the last element.
/// Returns the number of its elements, or nothing if the bytes are invalid.
template <class Message>
std::optional<std::int64_t> parse_outline(std::string_view bytes, int field, Message& outline) {
  enum WireType : std::uint8_t { kVarint = 0, kFixed64 = 1, kDelimited = 2, kFixed32 = 5 };
  const auto size = static_cast<int>(bytes.size());
  google::protobuf::io::CodedInputStream input(reinterpret_cast<const std::uint8_t*>(bytes.data()), size);
  std::string kept;
  std::string_view last;
  std::int64_t count = 0;
  for (int begin = 0; begin < size; begin = input.CurrentPosition()) {
    const std::uint32_t tag = input.ReadTag();
    const std::uint32_t type = tag & 7U;
    std::uint64_t number = 0;
    int length = 0;
    const bool is_valid = (type == kVarint && input.ReadVarint64(&number)) ||
                          (type == kDelimited && input.ReadVarintSizeAsInt(&length) && input.Skip(length)) ||
                          (type == kFixed64 && input.Skip(8)) || (type == kFixed32 && input.Skip(4));
    if (tag == 0 || !is_valid) return std::nullopt;
    const std::string_view whole(bytes.begin() + begin, bytes.begin() + input.CurrentPosition());
    if (static_cast<int>(tag >> 3U) == field && type == kDelimited) {
      last = whole;
      ++count;
    } else {
      kept += whole;
    }
  }
  if (!outline.ParseFromString(kept.append(last))) return std::nullopt;
  return count;
}

}  // namespace kv::client
