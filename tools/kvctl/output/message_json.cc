#include "tools/kvctl/output/message_json.h"

#include <google/protobuf/descriptor.h>

#include <algorithm>
#include <array>
#include <concepts>

#include "libraft/base/base64.h"

namespace tools::kvctl {
namespace {

using google::protobuf::FieldDescriptor;
using google::protobuf::Message;
using google::protobuf::Reflection;

/// Converts a field name to Go's spelling: response_put becomes ResponsePut.
std::string camel_case(std::string_view name) {
  std::string out;
  bool upper = true;
  for (const char c : name) {
    if (c == '_') {
      upper = true;
      continue;
    }
    out += static_cast<char>(upper && c >= 'a' && c <= 'z' ? c - 32 : c);
    upper = false;
  }
  return out;
}

/// Fields that contain the ID of a cluster, a member or a lease.
constexpr std::array<std::string_view, 7> kIdFields = {"cluster_id", "member_id", "memberID", "ID",
                                                       "leader",     "replaces",  "lease"};

bool is_id(const FieldDescriptor& field) {
  return std::ranges::find(kIdFields, field.name()) != kIdFields.end();
}

void write_text(JsonWriter& json, const FieldDescriptor& field, const std::string& text) {
  json.string(field.type() == FieldDescriptor::TYPE_BYTES ? raft::base64_encode(text) : text);
}

void write_number(JsonWriter& json, const FieldDescriptor& field, std::integral auto value) {
  if (is_id(field)) {
    json.id(static_cast<std::uint64_t>(value));
  } else if constexpr (std::is_signed_v<decltype(value)>) {
    json.number(value);
  } else {
    json.unsigned_number(value);
  }
}

void write_single(JsonWriter& json, const Message& message, const FieldDescriptor& field) {
  const Reflection& reflection = *message.GetReflection();
  std::string scratch;
  switch (field.cpp_type()) {
    case FieldDescriptor::CPPTYPE_INT32:
      json.number(reflection.GetInt32(message, &field));
      return;
    case FieldDescriptor::CPPTYPE_INT64:
      write_number(json, field, reflection.GetInt64(message, &field));
      return;
    case FieldDescriptor::CPPTYPE_UINT32:
      json.unsigned_number(reflection.GetUInt32(message, &field));
      return;
    case FieldDescriptor::CPPTYPE_UINT64:
      write_number(json, field, reflection.GetUInt64(message, &field));
      return;
    case FieldDescriptor::CPPTYPE_BOOL:
      json.boolean(reflection.GetBool(message, &field));
      return;
    case FieldDescriptor::CPPTYPE_ENUM:
      json.number(reflection.GetEnumValue(message, &field));
      return;
    case FieldDescriptor::CPPTYPE_STRING:
      write_text(json, field, reflection.GetStringReference(message, &field, &scratch));
      return;
    case FieldDescriptor::CPPTYPE_MESSAGE:
      write_json(json, reflection.GetMessage(message, &field));
      return;
    case FieldDescriptor::CPPTYPE_FLOAT:
    case FieldDescriptor::CPPTYPE_DOUBLE:
      json.real(0, 0);  // does not occur in the API
      return;
  }
}

/// In the API, only messages, strings and bytes are repeated.
void write_repeated(JsonWriter& json, const Message& message, const FieldDescriptor& field) {
  const Reflection& reflection = *message.GetReflection();
  std::string scratch;
  json.begin_array();
  for (int i = 0; i < reflection.FieldSize(message, &field); ++i) {
    if (field.cpp_type() == FieldDescriptor::CPPTYPE_MESSAGE) {
      write_json(json, reflection.GetRepeatedMessage(message, &field, i));
    } else if (field.cpp_type() == FieldDescriptor::CPPTYPE_STRING) {
      write_text(json, field, reflection.GetRepeatedStringReference(message, &field, i, &scratch));
    }
  }
  json.end_array();
}

void write_field(JsonWriter& json, const Message& message, const FieldDescriptor& field) {
  const Reflection& reflection = *message.GetReflection();
  if (field.is_repeated()) {
    if (reflection.FieldSize(message, &field) == 0) return;
    json.key(field.name());
    write_repeated(json, message, field);
    return;
  }
  if (!reflection.HasField(message, &field)) return;
  if (field.real_containing_oneof() == nullptr) {
    json.key(field.name());
    write_single(json, message, field);
    return;
  }
  json.key(camel_case(field.real_containing_oneof()->name())).begin_object();
  json.key(camel_case(field.name()));
  write_single(json, message, field);
  json.end_object();
}

}  // namespace

void write_json(JsonWriter& json, const Message& message) {
  const auto& descriptor = *message.GetDescriptor();
  json.begin_object();
  for (int i = 0; i < descriptor.field_count(); ++i) write_field(json, message, *descriptor.field(i));
  json.end_object();
}

std::string to_json(const Message& message, bool hex_ids) {
  JsonWriter json(JsonEscapes::kGo, hex_ids);
  write_json(json, message);
  return json.take();
}

}  // namespace tools::kvctl
