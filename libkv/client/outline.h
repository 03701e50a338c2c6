// Reads the parts of a large response, without the cost of parsing all of it.
#pragma once

#include <google/protobuf/io/coded_stream.h>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace kv::client {

/// Calls `visit(number, whole, content)` for each field of a serialized message, as long as it returns true.
/// `whole` includes the tag; `content` is set for strings and messages. Returns whether it has reached the
/// end.
template <class Visit>
bool for_each_field(std::string_view bytes, const Visit& visit) {
  enum WireType : std::uint8_t { kVarint = 0, kFixed64 = 1, kDelimited = 2, kFixed32 = 5 };
  const auto size = static_cast<int>(bytes.size());
  google::protobuf::io::CodedInputStream input(reinterpret_cast<const std::uint8_t*>(bytes.data()), size);
  for (int begin = 0; begin < size; begin = input.CurrentPosition()) {
    const std::uint32_t tag = input.ReadTag();
    const std::uint32_t type = tag & 7U;
    std::uint64_t number = 0;
    int length = 0;
    const bool is_valid = (type == kVarint && input.ReadVarint64(&number)) ||
                          (type == kDelimited && input.ReadVarintSizeAsInt(&length) && input.Skip(length)) ||
                          (type == kFixed64 && input.Skip(8)) || (type == kFixed32 && input.Skip(4));
    if (tag == 0 || !is_valid) return false;
    const std::string_view whole(bytes.begin() + begin, bytes.begin() + input.CurrentPosition());
    std::optional<std::string_view> content;
    if (type == kDelimited) content = std::string_view(whole.end() - length, whole.end());
    if (!visit(static_cast<int>(tag >> 3U), whole, content)) return false;
  }
  return true;
}

/// Parses `bytes` into `outline`, but of the repeated message with the number `field` only the last element.
/// Returns the number of its elements, or nothing if the bytes are invalid.
template <class Message>
std::optional<std::int64_t> parse_outline(std::string_view bytes, int field, Message& outline) {
  std::string kept;
  std::string_view last;
  std::int64_t count = 0;
  const auto keep = [&](int number, std::string_view whole, std::optional<std::string_view> content) {
    if (number == field && content) {
      last = whole;
      ++count;
    } else {
      kept += whole;
    }
    return true;
  };
  if (!for_each_field(bytes, keep) || !outline.ParseFromString(kept.append(last))) return std::nullopt;
  return count;
}

}  // namespace kv::client
