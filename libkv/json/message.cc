#include "libkv/json/message.h"

#include <google/protobuf/descriptor.h>

#include <algorithm>
#include <array>

namespace kv {
namespace {

using google::protobuf::FieldDescriptor;
using google::protobuf::Message;
using google::protobuf::Reflection;

/// Fields that contain the ID of a cluster, a member or a lease.
constexpr std::array<std::string_view, 7> kIdFields = {"cluster_id", "member_id", "memberID", "ID",
                                                       "leader",     "replaces",  "lease"};

/// Converts a field name to Go's spelling: response_put becomes ResponsePut.
std::string camel_case(std::string_view name) {
  std::string out;
  bool upper = true;
  for (const char c : name) {
    if (c != '_') out += static_cast<char>(upper && c >= 'a' && c <= 'z' ? c - 32 : c);
    upper = c == '_';
  }
  return out;
}

/// `at` is the index in a repeated field.
JsonWriter& write_value(JsonWriter& json, const Message& message, const Reflection& reflection,
                        const FieldDescriptor& field, int at, JsonDialect dialect) {
  const bool is_gateway = dialect == JsonDialect::kGateway;
  const auto get = [&](auto single, auto repeated) {
    return field.is_repeated() ? (reflection.*repeated)(message, &field, at)
                               : (reflection.*single)(message, &field);
  };
  const auto write_long = [&](auto value) -> JsonWriter& {
    if (is_gateway) return json.string(std::to_string(value));
    if (std::ranges::count(kIdFields, field.name()) != 0) return json.id(value);
    return value > 0 ? json.unsigned_number(static_cast<std::uint64_t>(value))
                     : json.number(static_cast<std::int64_t>(value));
  };
  switch (field.cpp_type()) {
    case FieldDescriptor::CPPTYPE_MESSAGE:
      write_json(json,
                 field.is_repeated() ? reflection.GetRepeatedMessage(message, &field, at)
                                     : reflection.GetMessage(message, &field),
                 dialect);
      return json;
    case FieldDescriptor::CPPTYPE_STRING: {
      std::string copy;  // only if the message cannot return a reference
      const std::string& text = field.is_repeated()
                                    ? reflection.GetRepeatedStringReference(message, &field, at, &copy)
                                    : reflection.GetStringReference(message, &field, &copy);
      return field.type() == FieldDescriptor::TYPE_BYTES ? json.base64(text) : json.string(text);
    }
    case FieldDescriptor::CPPTYPE_INT64:
      return write_long(get(&Reflection::GetInt64, &Reflection::GetRepeatedInt64));
    case FieldDescriptor::CPPTYPE_UINT64:
      return write_long(get(&Reflection::GetUInt64, &Reflection::GetRepeatedUInt64));
    case FieldDescriptor::CPPTYPE_INT32:
      return json.number(get(&Reflection::GetInt32, &Reflection::GetRepeatedInt32));
    case FieldDescriptor::CPPTYPE_UINT32:
      return json.number(get(&Reflection::GetUInt32, &Reflection::GetRepeatedUInt32));
    case FieldDescriptor::CPPTYPE_BOOL:
      return json.boolean(get(&Reflection::GetBool, &Reflection::GetRepeatedBool));
    case FieldDescriptor::CPPTYPE_ENUM: {
      const int number = get(&Reflection::GetEnumValue, &Reflection::GetRepeatedEnumValue);
      const auto* const known = field.enum_type()->FindValueByNumber(number);
      return is_gateway && known != nullptr ? json.string(known->name()) : json.number(number);
    }
    case FieldDescriptor::CPPTYPE_DOUBLE:
    case FieldDescriptor::CPPTYPE_FLOAT:
      break;  // the API has no fields of these types
  }
  return json.null();
}

}  // namespace

void write_json(JsonWriter& json, const Message& message, JsonDialect dialect) {
  const Reflection& reflection = *message.GetReflection();
  const auto& descriptor = *message.GetDescriptor();
  json.begin_object();
  for (int i = 0; i < descriptor.field_count(); ++i) {
    const FieldDescriptor& field = *descriptor.field(i);
    const int count = field.is_repeated() ? reflection.FieldSize(message, &field)
                                          : int{reflection.HasField(message, &field)};
    if (count == 0) continue;
    const auto* const oneof = dialect == JsonDialect::kEtcdctl ? field.real_containing_oneof() : nullptr;
    if (oneof != nullptr) {
      json.key(camel_case(oneof->name())).begin_object().key(camel_case(field.name()));
    } else {
      json.key(field.name());
    }
    if (field.is_repeated()) json.begin_array();
    for (int at = 0; at < count; ++at) write_value(json, message, reflection, field, at, dialect);
    if (field.is_repeated()) json.end_array();
    if (oneof != nullptr) json.end_object();
  }
  json.end_object();
}

}  // namespace kv
