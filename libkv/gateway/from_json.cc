#include "libkv/gateway/from_json.h"

#include <array>
#include <optional>
#include <utility>

#include "libraft/base/base64.h"
#include "libraft/base/check.h"
#include "libraft/base/units.h"

namespace kv::gateway {
namespace {

using google::protobuf::FieldDescriptor;
using google::protobuf::Reflection;

bool is_digits(std::string_view text) {
  return !text.empty() && text.find_first_not_of("0123456789") == std::string_view::npos;
}

/// Also accepts a fraction and an exponent if the value is an integer. It is never rounded.
template <class Number>
std::optional<Number> exact_integer(std::string_view text) {
  if (const auto plain = raft::parse_number<Number>(text)) return plain;
  const std::string sign = text.starts_with('-') ? "-" : "";
  text.remove_prefix(sign.size());
  const auto cut = [&text](std::string_view separators) -> std::string_view {
    const std::size_t at = text.find_first_of(separators);
    return at == std::string_view::npos ? "0" : std::exchange(text, text.substr(0, at)).substr(at + 1);
  };
  std::string_view exponent = cut("eE");
  const std::string_view fraction = cut(".");
  const bool divides = exponent.starts_with('-');
  if (divides || exponent.starts_with('+')) exponent.remove_prefix(1);
  if (!is_digits(text) || !is_digits(fraction) || !is_digits(exponent)) return std::nullopt;

  std::string digits = std::string(text).append(fraction);
  digits.erase(digits.find_last_not_of('0') + 1);
  if (digits.empty()) return Number{0};
  const auto shift = raft::parse_number<std::int32_t>(exponent);
  if (!shift) return std::nullopt;
  const std::int64_t zeros = std::ssize(text) + (divides ? -*shift : *shift) - std::ssize(digits);
  constexpr std::int64_t kZerosMax = 19;  // in a number of 64 bits
  if (zeros < 0 || zeros > kZerosMax) return std::nullopt;
  return raft::parse_number<Number>(sign + digits.append(static_cast<std::size_t>(zeros), '0'));
}

const FieldDescriptor* find_field(const google::protobuf::Descriptor& type, const std::string& name) {
  for (int i = 0; i < type.field_count(); ++i) {
    if (type.field(i)->name() == name || type.field(i)->json_name() == name) return type.field(i);
  }
  return nullptr;
}

/// Go joins the names of nested types with an underscore: "etcdserverpb.RangeRequest_SortOrder".
std::string go_enum_name(const google::protobuf::EnumDescriptor& type) {
  if (type.containing_type() == nullptr) return std::string(type.full_name());
  return std::string(type.containing_type()->full_name()) + "_" + std::string(type.name());
}

/// Returns the member of the field's oneof that is set, if any.
const FieldDescriptor* chosen_in_oneof(const google::protobuf::Message& message,
                                       const FieldDescriptor& field) {
  const auto* const oneof = field.real_containing_oneof();
  return oneof == nullptr ? nullptr : message.GetReflection()->GetOneofFieldDescriptor(message, oneof);
}

/// In a comparison, an operand that is zero or empty means the same as none.
bool is_empty_operand(const google::protobuf::Message& message, const FieldDescriptor& field) {
  const Reflection& reflection = *message.GetReflection();
  if (field.cpp_type() == FieldDescriptor::CPPTYPE_INT64) return reflection.GetInt64(message, &field) == 0;
  return field.cpp_type() == FieldDescriptor::CPPTYPE_STRING && reflection.GetString(message, &field).empty();
}

}  // namespace

MessageBuilder::MessageBuilder(const google::protobuf::Descriptor& type)
    : message_(google::protobuf::MessageFactory::generated_factory()->GetPrototype(&type)->New()) {}

std::string MessageBuilder::take() {
  std::string bytes = message_->SerializeAsString();
  discard();
  return bytes;
}

void MessageBuilder::discard() {
  levels_.clear();
  message_.reset(message_->New());  // Clear() would keep the memory for as long as the call lasts
  std::string().swap(text_);
  std::string().swap(bytes_);
}

bool MessageBuilder::append(Text part) {
  if (!is_skipping_) text_.append(part.data(), part.size());
  return true;
}

bool MessageBuilder::on_key(Text rest, std::size_t, Error&) {
  if (is_skipping_) return true;
  append(rest);
  if (ignored_depth_ == 0) levels_.back().field = find_field(*levels_.back().message->GetDescriptor(), text_);
  text_.clear();
  return true;
}

bool MessageBuilder::on_value(Kind kind, Text rest, Error& error) {
  if (is_skipping_) return true;
  append(rest);
  const bool is_accepted = read_value(kind);
  text_.clear();
  return result(is_accepted, error);
}

bool MessageBuilder::result(bool is_accepted, Error& error) {
  if (!is_accepted) error = boost::json::error::syntax;
  return is_accepted;
}

bool MessageBuilder::read_value(Kind kind) {
  if (levels_.empty()) return kind == Kind::kNull || open(kind);
  Level& level = levels_.back();
  if (level.field == nullptr) {
    if (kind == Kind::kArray || kind == Kind::kObject) ++ignored_depth_;
    return true;
  }
  const FieldDescriptor& field = *level.field;
  if (level.is_in_array && field.is_repeated()) return read_single(kind);
  if (level.is_in_array) {
    const auto byte = kind == Kind::kNumber ? exact_integer<std::uint8_t>(text_) : std::nullopt;
    if (byte) bytes_ += static_cast<char>(*byte);
    return byte || fail_type(kind, "uint8");
  }
  RAFT_CHECK(field.index() < 64);
  const std::uint64_t bit = std::uint64_t{1} << static_cast<unsigned>(field.index());
  level.is_duplicate = (level.given & bit) != 0;
  if (level.is_duplicate && (kind == Kind::kNull || field.is_repeated() || field.message_type() != nullptr))
    return fail_duplicate();
  if (kind == Kind::kNull) return true;
  level.given |= bit;
  level.is_in_array =
      kind == Kind::kArray && (field.is_repeated() || field.type() == FieldDescriptor::TYPE_BYTES);
  if (level.is_in_array) return true;
  return field.is_repeated() ? fail_type(kind, "[]json.RawMessage") : read_single(kind);
}

template <class Value>
bool MessageBuilder::store(Value value, auto get, auto set, auto add) {
  const Level& level = levels_.back();
  const Reflection& reflection = *level.message->GetReflection();
  if (level.is_duplicate) return (reflection.*get)(*level.message, level.field) == value || fail_duplicate();
  if (!check_oneof()) return false;
  (reflection.*(level.field->is_repeated() ? add : set))(level.message, level.field, std::move(value));
  return true;
}

template <class Number>
bool MessageBuilder::read_number(Kind kind, std::string_view type, auto get, auto set, auto add) {
  const auto number = exact_integer<Number>(text_);
  return number ? store(*number, get, set, add) : fail_type(kind, type);
}

bool MessageBuilder::read_single(Kind kind) {
  using R = Reflection;
  switch (levels_.back().field->cpp_type()) {
    case FieldDescriptor::CPPTYPE_MESSAGE:
      return check_oneof() && open(kind);
    case FieldDescriptor::CPPTYPE_STRING:
      return read_text(kind);
    case FieldDescriptor::CPPTYPE_INT64:
      return read_number<std::int64_t>(kind, "int64", &R::GetInt64, &R::SetInt64, &R::AddInt64);
    case FieldDescriptor::CPPTYPE_UINT64:
      return read_number<std::uint64_t>(kind, "uint64", &R::GetUInt64, &R::SetUInt64, &R::AddUInt64);
    case FieldDescriptor::CPPTYPE_INT32:
      return read_number<std::int32_t>(kind, "int32", &R::GetInt32, &R::SetInt32, &R::AddInt32);
    case FieldDescriptor::CPPTYPE_UINT32:
      return read_number<std::uint32_t>(kind, "uint32", &R::GetUInt32, &R::SetUInt32, &R::AddUInt32);
    case FieldDescriptor::CPPTYPE_ENUM:
      return read_enum(kind);
    case FieldDescriptor::CPPTYPE_BOOL:
      if (kind != Kind::kBool) return fail_type(kind, "bool");
      return store(text_ == "true", &R::GetBool, &R::SetBool, &R::AddBool);
    case FieldDescriptor::CPPTYPE_DOUBLE:
    case FieldDescriptor::CPPTYPE_FLOAT:
      break;  // the API has no fields of these types
  }
  return fail_type(kind, "float64");
}

bool MessageBuilder::open(Kind kind) {
  if (kind != Kind::kObject) return fail_type(kind, "map[string]json.RawMessage");
  google::protobuf::Message* message = message_.get();
  if (!levels_.empty()) {
    const Level& outer = levels_.back();
    const Reflection& reflection = *outer.message->GetReflection();
    message = outer.is_in_array ? reflection.AddMessage(outer.message, outer.field)
                                : reflection.MutableMessage(outer.message, outer.field);
  }
  levels_.push_back({.message = message});
  return true;
}

bool MessageBuilder::close() {
  if (is_skipping_) return true;
  if (ignored_depth_ > 0) {
    --ignored_depth_;
  } else if (!std::exchange(levels_.back().is_in_array, false)) {
    levels_.pop_back();
  } else if (!levels_.back().field->is_repeated()) {
    return store_text(std::exchange(bytes_, {}));
  }
  return true;
}

bool MessageBuilder::read_text(Kind kind) {
  const bool is_bytes = levels_.back().field->type() == FieldDescriptor::TYPE_BYTES;
  if (kind != Kind::kString) return fail_type(kind, is_bytes ? "[]uint8" : "string");
  if (!is_bytes) return store_text(text_);
  auto decoded = raft::base64_decode_lenient(text_);
  if (!decoded) return fail("illegal base64 data at input byte " + std::to_string(decoded.error()));
  return store_text(std::move(*decoded));
}

bool MessageBuilder::store_text(std::string text) {
  // The type selects one of several overloads.
  const decltype(&Reflection::AddString) set = &Reflection::SetString;
  return store(std::move(text), &Reflection::GetString, set, &Reflection::AddString);
}

bool MessageBuilder::read_enum(Kind kind) {
  using R = Reflection;
  if (kind != Kind::kString)
    return read_number<int>(kind, "int32", &R::GetEnumValue, &R::SetEnumValue, &R::AddEnumValue);
  const auto& type = *levels_.back().field->enum_type();
  const auto* const known = type.FindValueByName(text_);
  if (known == nullptr) return fail("unknown value \"" + text_ + "\" for enum " + go_enum_name(type));
  return store(known->number(), &R::GetEnumValue, &R::SetEnumValue, &R::AddEnumValue);
}

bool MessageBuilder::check_oneof() {
  const Level& level = levels_.back();
  const FieldDescriptor* const chosen = chosen_in_oneof(*level.message, *level.field);
  if (chosen == nullptr || is_empty_operand(*level.message, *chosen)) return true;
  return fail("proto: \"" + std::string(chosen->name()) + "\" and \"" + std::string(level.field->name()) +
              "\" cannot be in the same object; use one object for each");
}

bool MessageBuilder::fail_duplicate() {
  return fail("proto: duplicate field \"" + std::string(levels_.back().field->name()) + "\"");
}

/// Uses the error texts of Go's encoding/json, as etcd 3.4 does.
bool MessageBuilder::fail_type(Kind kind, std::string_view type) {
  static constexpr std::array kNames = {"null", "bool", "number", "string", "array", "object"};
  const bool is_bad_number = (kind == Kind::kNumber || kind == Kind::kString) &&
                             (type.starts_with("int") || type.starts_with("uint"));
  const std::string what = is_bad_number ? "number " + text_ : kNames.at(static_cast<std::size_t>(kind));
  return fail("json: cannot unmarshal " + what + " into Go value of type " + std::string(type));
}

bool MessageBuilder::fail(std::string why) {
  error_ = std::move(why);
  return false;
}

}  // namespace kv::gateway
