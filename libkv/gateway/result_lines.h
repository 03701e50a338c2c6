// The responses of a stream that wait for their conversion to JSON.
#pragma once

#include <cstddef>
#include <list>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "libkv/gateway/json.h"

namespace kv::gateway {

/// Each response of a stream is a line.
inline constexpr std::string_view kResultBegin = "{\"result\":";
inline constexpr std::string_view kResultEnd = "}\n";

using MessageParts = std::vector<std::shared_ptr<const std::string>>;

[[nodiscard]] std::size_t size_of(const MessageParts& parts);

/// Has no limit itself: bytes() is a part of ServerCall::queued_bytes(). Thread-safe, but only one thread at
/// a time may call convert().
class ResultLines {
 public:
  explicit ResultLines(const google::protobuf::Descriptor& type) : type_(type) {}

  /// The parts are not copied. Requires at least one.
  void add(MessageParts message);
  /// Returns the text of the next `bytes_max` bytes of the messages; nothing if one is malformed.
  [[nodiscard]] std::optional<std::string> convert(std::size_t bytes_max);

  [[nodiscard]] bool empty() const;
  /// What is left of the messages.
  [[nodiscard]] std::size_t bytes() const;

 private:
  [[nodiscard]] MessageParts* first_message();

  const google::protobuf::Descriptor& type_;
  mutable std::mutex mutex_;  // guards the list, but not its elements, and bytes_
  std::list<MessageParts> messages_;
  std::size_t bytes_ = 0;
  // How far the first message is converted.
  std::optional<JsonStream> json_;
  std::size_t part_ = 0;
  std::size_t offset_ = 0;
};

}  // namespace kv::gateway
