// Converts responses to JSON.
#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/message.h>

#include <algorithm>
#include <cstdint>
#include <memory>
#include <utility>

#include "libkv/gateway/json.h"

namespace kv::gateway {
namespace {

using google::protobuf::Descriptor;
using google::protobuf::FieldDescriptor;
using google::protobuf::io::CodedInputStream;

/// A tag, and a number or a size.
constexpr std::size_t kFieldHeadBytesMax = 5 + 10;

CodedInputStream input_of(std::string_view bytes) {
  return CodedInputStream(reinterpret_cast<const std::uint8_t*>(bytes.data()),
                          static_cast<int>(bytes.size()));
}

bool contains_messages(const Descriptor& type) {
  for (int i = 0; i < type.field_count(); ++i) {
    if (type.field(i)->message_type() != nullptr) return true;
  }
  return false;
}

/// Reads the fields of a message, and adds up the lengths of what write_json() writes for them.
class JsonMeasure {
 public:
  explicit JsonMeasure(const MessageParts& parts) : parts_(parts) {}

  /// Of the message in the next `bytes`.
  std::optional<std::size_t> message(const Descriptor& type, std::size_t bytes) {
    const std::size_t end = position_ + bytes;
    std::size_t size = 1;  // the opening brace; a comma or the closing one follows each value
    const FieldDescriptor* last = nullptr;
    while (position_ < end) {
      const auto tag = varint();
      const auto number = varint();
      if (!tag || !number || position_ > end) return std::nullopt;
      const FieldDescriptor* const field = type.FindFieldByNumber(static_cast<int>(*tag >> 3U));
      const bool has_size = field != nullptr && !FieldDescriptor::IsTypePackable(field->type());
      if (field == nullptr || (*tag & 7U) != (has_size ? 2U : 0U) || (has_size && *number > end - position_))
        return std::nullopt;
      if (*number == 0 && !field->is_repeated() && !field->has_presence()) continue;
      const auto text = value(*field, *number);
      if (!text) return std::nullopt;
      size += *text + 1;
      if (std::exchange(last, field) != field || !field->is_repeated())
        size += field->name().size() + std::string_view(field->is_repeated() ? R"("":[])" : R"("":)").size();
    }
    return std::max<std::size_t>(size, 2);
  }

 private:
  /// `number` is the value, or the number of its bytes.
  std::optional<std::size_t> value(const FieldDescriptor& field, std::uint64_t number) {
    constexpr std::size_t kQuotes = 2;
    switch (field.type()) {
      case FieldDescriptor::TYPE_MESSAGE:
        return message(*field.message_type(), number);
      case FieldDescriptor::TYPE_BYTES:
        position_ += number;
        return (number + 2) / 3 * 4 + kQuotes;
      case FieldDescriptor::TYPE_STRING: {
        std::string text;
        while (text.size() < number) text += next_byte();
        return JsonWriter(JsonEscapes::kGo).string(text).text().size();
      }
      case FieldDescriptor::TYPE_INT64:
        return std::to_string(static_cast<std::int64_t>(number)).size() + kQuotes;
      case FieldDescriptor::TYPE_UINT64:
        return std::to_string(number).size() + kQuotes;
      case FieldDescriptor::TYPE_BOOL:
        return std::string_view(number != 0 ? "true" : "false").size();
      case FieldDescriptor::TYPE_ENUM: {
        const auto* const known = field.enum_type()->FindValueByNumber(static_cast<int>(number));
        return known != nullptr ? known->name().size() + kQuotes
                                : std::to_string(static_cast<int>(number)).size();
      }
      default:
        return std::nullopt;  // the responses of streams have no other types
    }
  }

  std::optional<std::uint64_t> varint() {
    std::uint64_t number = 0;
    for (unsigned shift = 0; shift < 64; shift += 7) {
      const auto byte = static_cast<std::uint8_t>(next_byte());
      number |= std::uint64_t{byte & 0x7FU} << shift;
      if (byte < 0x80) return number;
    }
    return std::nullopt;
  }

  /// Zeros follow the end.
  char next_byte() {
    while (position_ >= part_end_ && next_part_ < parts_.size()) {
      part_ = *parts_[next_part_++];
      part_end_ += part_.size();
    }
    const std::size_t at = position_++;
    return at < part_end_ ? part_[part_.size() - (part_end_ - at)] : '\0';
  }

  const MessageParts& parts_;
  std::size_t position_ = 0;  // in the whole message
  std::string_view part_;     // the last one that was read
  std::size_t part_end_ = 0;  // its end in the whole message
  std::size_t next_part_ = 0;
};

}  // namespace

std::size_t size_of(const MessageParts& parts) {
  std::size_t bytes = 0;
  for (const auto& part : parts) bytes += part->size();
  return bytes;
}

std::optional<std::size_t> json_size(const Descriptor& type, const MessageParts& message) {
  return JsonMeasure(message).message(type, size_of(message));
}

std::optional<std::string> to_json(const Descriptor& type, std::string_view message) {
  const std::unique_ptr<google::protobuf::Message> parsed(
      google::protobuf::MessageFactory::generated_factory()->GetPrototype(&type)->New());
  CodedInputStream input = input_of(message);
  input.SetRecursionLimit(static_cast<int>(kJsonDepthMax));
  if (!parsed->ParseFromCodedStream(&input) || !input.ConsumedEntireMessage()) return std::nullopt;
  return to_json(*parsed);
}

JsonStream::JsonStream(const Descriptor& type, std::size_t size, std::size_t whole_bytes_max)
    : whole_bytes_max_(whole_bytes_max), open_{{.type = &type, .bytes_left = size}} {
  close_complete();
}

std::optional<std::string> JsonStream::convert(std::string_view bytes) {
  unused_.append(bytes);
  std::string_view rest = unused_;
  while (!rest.empty()) {
    if (open_.empty()) return std::nullopt;
    const auto used = convert_field(rest.substr(0, open_.back().bytes_left));
    if (!used) return std::nullopt;
    if (*used == 0) break;
    rest.remove_prefix(*used);
    close_complete();
  }
  if (rest.size() < unused_.size()) unused_ = std::string(rest);
  return std::exchange(text_, {});
}

std::optional<std::size_t> JsonStream::convert_field(std::string_view bytes) {
  OpenMessage& message = open_.back();
  CodedInputStream input = input_of(bytes);
  std::uint32_t tag = 0;
  std::uint64_t number = 0;
  if (!input.ReadVarint32(&tag) || !input.ReadVarint64(&number)) {
    const bool may_continue = bytes.size() < std::min(kFieldHeadBytesMax, message.bytes_left);
    return may_continue ? std::optional<std::size_t>(0) : std::nullopt;
  }
  const auto head = static_cast<std::size_t>(input.CurrentPosition());
  const bool has_size = (tag & 7U) == 2;
  const auto* const field = message.type->FindFieldByNumber(static_cast<int>(tag >> 3U));
  if (field == nullptr || (has_size && number > message.bytes_left - head)) return std::nullopt;
  const std::size_t size = head + (has_size ? number : 0);
  const Descriptor* const nested = field->message_type();
  const bool is_opened = nested != nullptr && size - head > whole_bytes_max_ && contains_messages(*nested);
  if (!is_opened && bytes.size() < size) return 0;
  message.bytes_left -= size;
  if (nested == nullptr) {
    const auto alone = to_json(*message.type, bytes.substr(0, size));
    if (!alone) return std::nullopt;
    if (*alone == "{}") return size;
    // Of {"name":value} or {"name":[value]}, the name is written once, and the array stays open.
    const std::size_t begin = separate(*field) ? 1 : alone->find('[') + 1;
    text_.append(*alone, begin, alone->size() - begin - (field->is_repeated() ? 2 : 1));
    return size;
  }
  if (separate(*field)) text_ += '"' + std::string(field->name()) + (field->is_repeated() ? "\":[" : "\":");
  if (is_opened) {
    if (open_.size() >= kJsonDepthMax) return std::nullopt;
    text_ += '{';
    open_.push_back({.type = nested, .bytes_left = size - head});
    return head;
  }
  const auto whole = to_json(*nested, bytes.substr(head, size - head));
  if (!whole) return std::nullopt;
  text_ += *whole;
  return size;
}

bool JsonStream::separate(const google::protobuf::FieldDescriptor& field) {
  const auto* const last = std::exchange(open_.back().last_field, &field);
  const bool continues = last == &field && field.is_repeated();
  if (last != nullptr) text_ += last->is_repeated() && !continues ? "]," : ",";
  return !continues;
}

void JsonStream::close_complete() {
  for (; !open_.empty() && open_.back().bytes_left == 0; open_.pop_back()) {
    const auto* const last = open_.back().last_field;
    text_ += last != nullptr && last->is_repeated() ? "]}" : "}";
  }
}

}  // namespace kv::gateway
