// Converts messages of the API to and from JSON in the format of etcd's gateway (ETCD_API.md#json-gateway).
//
// protobuf's own conversion (google/protobuf/util/json_util.h, versions 3.21 and 7.35) cannot replace this:
// - It keeps the last value of a field that is given twice, and rounds integers that have a fraction of 0.
// - If it ignores unknown fields, as it must, it also ignores unknown names of enums.
// - It refuses bytes as an array of numbers, which etcd 3.4 accepts.
// - Version 3.21 cannot write the response to a transaction with more than 32 nested levels. kvd allows 256.
#pragma once

#include <google/protobuf/descriptor.h>
#include <google/protobuf/message.h>

#include <cstddef>
#include <expected>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "libkv/json/message.h"
#include "libkv/rpc/status.h"

namespace kv::gateway {

/// Maximum nesting of JSON values. Each nested transaction takes three levels.
inline constexpr std::size_t kJsonDepthMax = 1024;

/// An error message.
using JsonError = std::string;

inline std::string to_json(const google::protobuf::Message& message) {
  JsonWriter json(JsonEscapes::kGo);
  write_json(json, message, JsonDialect::kGateway);
  return json.take();
}

/// Converts a whole message in protobuf's binary format. Returns nothing if it is malformed.
std::optional<std::string> to_json(const google::protobuf::Descriptor& type, std::string_view message);

/// The bytes of a message in protobuf's binary format. Parts may be shared with the responses to other
/// clients.
using MessageParts = std::vector<std::shared_ptr<const std::string>>;

[[nodiscard]] std::size_t size_of(const MessageParts& parts);

/// Returns the length of the text that JsonStream writes for a message; nothing if that is malformed. It
/// skips keys and values, so a client that never reads its response costs little.
std::optional<std::size_t> json_size(const google::protobuf::Descriptor& type, const MessageParts& message);

/// Converts a message to JSON while its bytes arrive, for those that are too large to be in memory at once.
/// Writes the same text as to_json(). The fields of the message must be in ascending order, and only repeated
/// ones may occur more than once.
class JsonStream {
 public:
  /// Nested messages with more than `whole_bytes_max` are converted field by field, unless they contain no
  /// further messages.
  JsonStream(const google::protobuf::Descriptor& type, std::size_t size, std::size_t whole_bytes_max = 65536);

  /// Takes the next bytes of the message, and returns the next part of the text; nothing if it is malformed.
  [[nodiscard]] std::optional<std::string> convert(std::string_view bytes);
  [[nodiscard]] bool is_complete() const { return open_.empty(); }

 private:
  struct OpenMessage {
    const google::protobuf::Descriptor* type = nullptr;
    std::size_t bytes_left = 0;
    const google::protobuf::FieldDescriptor* last_field = nullptr;
  };

  /// Returns the number of bytes that were used: 0 if more are needed, and nothing if they are malformed.
  std::optional<std::size_t> convert_field(std::string_view bytes);
  /// Writes what separates a field from the previous one. Returns false if it continues that one's array.
  bool separate(const google::protobuf::FieldDescriptor& field);
  void close_complete();

  const std::size_t whole_bytes_max_;
  std::vector<OpenMessage> open_;  // the outermost first
  std::string unused_;             // the beginning of a field
  std::string text_ = "{";
};

/// Reads the messages of a request from the JSON in its body. The body may arrive in pieces of any size.
/// A message can take over 20 times the memory of its text, so it is only built when the text is complete.
/// After an error, the reader cannot be used any more.
class RequestReader {
 public:
  /// `bytes_max` limits a message in protobuf's binary format. Its JSON may be twice as large.
  RequestReader(const google::protobuf::Descriptor& type, std::size_t bytes_max, rpc::Code if_malformed);
  ~RequestReader();

  void add(std::string_view text, bool is_last);
  /// Returns the next message in protobuf's binary format, or nothing if no further one is complete.
  [[nodiscard]] std::expected<std::optional<std::string>, rpc::Status> next();
  /// Whether all of the body was added.
  [[nodiscard]] bool has_ended() const { return has_ended_; }
  /// The size of the text that is kept for further messages.
  [[nodiscard]] std::size_t held_bytes() const { return text_.size(); }
  /// Frees that text, because no further message is wanted.
  void discard();

 private:
  /// Returns whether the end of the current value, or an error in it, has arrived.
  bool scan();
  std::expected<std::optional<std::string>, rpc::Status> build();
  void free_used_text();
  [[nodiscard]] std::unexpected<rpc::Status> malformed(std::string why) const;

  struct Parser;

  const std::size_t bytes_max_;
  const rpc::Code if_malformed_;
  const std::unique_ptr<Parser> parser_;
  std::string text_;
  std::size_t used_ = 0;         // of text_
  std::size_t value_bytes_ = 0;  // that scan() has seen of the value that begins at used_
  bool has_ended_ = false;
};

}  // namespace kv::gateway
