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

}  // namespace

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
  unused_ = std::string(rest);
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
    if (!alone || field->is_repeated()) return std::nullopt;
    if (*alone != "{}" && separate(*field)) text_.append(*alone, 1, alone->size() - 2);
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
