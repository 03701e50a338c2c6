// Converts a message to JSON while its bytes arrive, for those that are too large to be in memory at once.
#pragma once

#include <google/protobuf/descriptor.h>

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace kv::gateway {

/// Converts a whole message in protobuf's binary format. Returns nothing if it is malformed.
std::optional<std::string> to_json(const google::protobuf::Descriptor& type, std::string_view message);

/// Writes the same text as to_json(). The fields of the message must be in ascending order, and only repeated
/// messages may occur more than once.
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

}  // namespace kv::gateway
