#include <google/protobuf/descriptor.h>

#include <cstdint>

#include "libkv/gateway/json.h"
#include "libraft/base/base64.h"
#include "libraft/base/result.h"
#include "libraft/base/units.h"

namespace kv::gateway {
namespace {

namespace json = boost::json;
using google::protobuf::FieldDescriptor;
using google::protobuf::Message;
using google::protobuf::Reflection;
using ReadResult = std::expected<void, JsonError>;

std::string_view kind_name(const json::value& value) {
  if (value.is_number()) return "number";
  return json::to_string(value.kind());
}

/// Uses the error texts of Go's encoding/json, as etcd does.
std::unexpected<JsonError> unmarshal_error(std::string_view what, std::string_view type) {
  return std::unexpected("json: cannot unmarshal " + std::string(what) + " into Go value of type " +
                         std::string(type));
}

/// Accepts integers as JSON numbers and as strings. `type` is the name of Number in Go.
template <class Number>
std::expected<Number, JsonError> read_number(const json::value& value, std::string_view type) {
  if (value.is_string()) {
    const std::string_view text(value.get_string().data(), value.get_string().size());
    if (const auto number = raft::parse_number<Number>(text)) return *number;
    return unmarshal_error("number " + std::string(text), type);
  }
  if (value.is_int64() || value.is_uint64()) {
    boost::system::error_code error;
    const auto number = value.to_number<Number>(error);
    if (!error) return number;
    const std::string text =
        value.is_int64() ? std::to_string(value.get_int64()) : std::to_string(value.get_uint64());
    return unmarshal_error("number " + text, type);
  }
  return unmarshal_error(kind_name(value), type);
}

class Reader {
 public:
  explicit Reader(Message& message) : message_(message), reflection_(*message.GetReflection()) {}

  ReadResult object(const json::value& value) {
    if (value.is_null()) return {};
    if (!value.is_object()) return unmarshal_error(kind_name(value), "map[string]json.RawMessage");
    for (const auto& [name, field_value] : value.get_object()) {
      const FieldDescriptor* const found = find({name.data(), name.size()});
      if (found == nullptr || field_value.is_null()) continue;
      RETURN_IF_ERROR(field(*found, field_value));
    }
    return {};
  }

 private:
  [[nodiscard]] const FieldDescriptor* find(std::string_view name) const {
    const auto* const descriptor = message_.GetDescriptor();
    const std::string text(name);
    const FieldDescriptor* const by_name = descriptor->FindFieldByName(text);
    if (by_name != nullptr) return by_name;
    for (int i = 0; i < descriptor->field_count(); ++i) {
      if (descriptor->field(i)->json_name() == text) return descriptor->field(i);
    }
    return nullptr;
  }

  ReadResult field(const FieldDescriptor& field, const json::value& value) {
    if (!field.is_repeated()) return read_single(field, value);
    if (!value.is_array()) return unmarshal_error(kind_name(value), "[]json.RawMessage");
    for (const json::value& element : value.get_array()) {
      RETURN_IF_ERROR(read_single(field, element));
    }
    return {};
  }

  ReadResult read_single(const FieldDescriptor& field, const json::value& value) {
    switch (field.cpp_type()) {
      case FieldDescriptor::CPPTYPE_MESSAGE:
        return Reader(field.is_repeated() ? *reflection_.AddMessage(&message_, &field)
                                          : *reflection_.MutableMessage(&message_, &field))
            .object(value);
      case FieldDescriptor::CPPTYPE_STRING:
        return text(field, value);
      case FieldDescriptor::CPPTYPE_INT64:
        return number<std::int64_t>(field, value, &Reflection::SetInt64, &Reflection::AddInt64);
      case FieldDescriptor::CPPTYPE_UINT64:
        return number<std::uint64_t>(field, value, &Reflection::SetUInt64, &Reflection::AddUInt64);
      case FieldDescriptor::CPPTYPE_INT32:
        return number<std::int32_t>(field, value, &Reflection::SetInt32, &Reflection::AddInt32);
      case FieldDescriptor::CPPTYPE_UINT32:
        return number<std::uint32_t>(field, value, &Reflection::SetUInt32, &Reflection::AddUInt32);
      case FieldDescriptor::CPPTYPE_ENUM:
        return enumerator(field, value);
      case FieldDescriptor::CPPTYPE_BOOL:
        if (!value.is_bool()) return unmarshal_error(kind_name(value), "bool");
        reflection_.SetBool(&message_, &field, value.get_bool());
        return {};
      case FieldDescriptor::CPPTYPE_DOUBLE:
      case FieldDescriptor::CPPTYPE_FLOAT:
        break;  // the API has no fields of these types
    }
    return {};
  }

  /// Sets a field, or adds an element to a repeated one.
  template <class Setter, class Value>
  ReadResult store(const FieldDescriptor& field, Setter set, Setter add, Value value) {
    (reflection_.*(field.is_repeated() ? add : set))(&message_, &field, std::move(value));
    return {};
  }

  template <class Number, class Setter>
  ReadResult number(const FieldDescriptor& field, const json::value& value, Setter set, Setter add) {
    const char* const type = field.enum_type() != nullptr ? "int32" : field.cpp_type_name();
    ASSIGN_OR_RETURN(const Number read, read_number<Number>(value, type));
    return store(field, set, add, read);
  }

  ReadResult text(const FieldDescriptor& field, const json::value& value) {
    const bool bytes = field.type() == FieldDescriptor::TYPE_BYTES;
    if (bytes && value.is_array()) return byte_list(field, value.get_array());
    if (!value.is_string()) return unmarshal_error(kind_name(value), bytes ? "[]uint8" : "string");
    std::string read(value.get_string().data(), value.get_string().size());
    if (bytes) {
      auto decoded = raft::base64_decode_lenient(read);
      if (!decoded) {
        return std::unexpected("illegal base64 data at input byte " + std::to_string(decoded.error()));
      }
      read = std::move(*decoded);
    }
    return store(field, &Reflection::SetString, &Reflection::AddString, std::move(read));
  }

  /// Go also accepts an array of numbers for bytes.
  ReadResult byte_list(const FieldDescriptor& field, const json::array& numbers) {
    std::string read;
    for (const json::value& number : numbers) {
      boost::system::error_code error;
      const auto byte = number.is_number() ? number.to_number<std::uint8_t>(error) : std::uint8_t{0};
      if (error || !number.is_number()) return unmarshal_error(kind_name(number), "uint8");
      read += static_cast<char>(byte);
    }
    return store(field, &Reflection::SetString, &Reflection::AddString, std::move(read));
  }

  ReadResult enumerator(const FieldDescriptor& field, const json::value& value) {
    if (!value.is_string())
      return number<std::int32_t>(field, value, &Reflection::SetEnumValue, &Reflection::AddEnumValue);
    const std::string name(value.get_string().data(), value.get_string().size());
    const auto* const known = field.enum_type()->FindValueByName(name);
    if (known == nullptr) {
      return std::unexpected("unknown value \"" + name + "\" for enum " + go_enum_name(field));
    }
    return store(field, &Reflection::SetEnumValue, &Reflection::AddEnumValue, known->number());
  }

  /// Go joins the names of nested types with an underscore: "etcdserverpb.RangeRequest_SortOrder".
  static std::string go_enum_name(const FieldDescriptor& field) {
    const auto& type = *field.enum_type();
    if (type.containing_type() == nullptr) return type.full_name();
    return type.containing_type()->full_name() + "_" + type.name();
  }

  Message& message_;
  const Reflection& reflection_;
};

}  // namespace

std::expected<void, JsonError> from_json(const json::value& value, Message& message) {
  return Reader(message).object(value);
}

}  // namespace kv::gateway
