// The responses of a stream that wait for their conversion to JSON.
#pragma once

#include <cstddef>
#include <list>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>

#include "libkv/gateway/framing.h"
#include "libkv/gateway/json.h"

namespace kv::gateway {

/// Each response of a stream is a line.
inline constexpr std::string_view kResultBegin = "{\"result\":";
inline constexpr std::string_view kResultEnd = "}\n";

/// Converts the responses of a stream to lines, a limited amount at a time.
///
/// Clients such as etcd3gw take each HTTP chunk or WebSocket frame for one response, because etcd sends them
/// so. A chunk begins with its length, but the text of a large response must not be in memory at once. So if
/// a response does not fit into one call of write_to(), the length of its text is computed and announced
/// first.
///
/// Has no limit itself: bytes() is a part of ServerCall::queued_bytes(). Thread-safe, but only one thread at
/// a time may call write_to().
class ResultLines {
 public:
  explicit ResultLines(const google::protobuf::Descriptor& type) : type_(type) {}

  /// The parts are not copied. Requires at least one.
  void add(MessageParts message);
  /// Converts at most `bytes_max` further bytes of the messages. Returns false if one is malformed; nothing
  /// of that one has been written then.
  [[nodiscard]] bool write_to(Framing& framing, std::size_t bytes_max);

  [[nodiscard]] bool empty() const;
  /// What is left of the messages.
  [[nodiscard]] std::size_t bytes() const;

 private:
  [[nodiscard]] MessageParts* first_message();
  /// Appends the text of at most `budget` further bytes of the first message, and subtracts them.
  [[nodiscard]] bool convert(MessageParts& parts, std::size_t& budget, std::string& text);

  const google::protobuf::Descriptor& type_;
  mutable std::mutex mutex_;  // guards the list, but not its elements, and bytes_
  std::list<MessageParts> messages_;
  std::size_t bytes_ = 0;
  // How far the first message is converted.
  std::optional<JsonStream> json_;
  std::size_t part_ = 0;
  std::size_t offset_ = 0;
  std::size_t announced_bytes_ = 0;  // not written yet
};

}  // namespace kv::gateway
