// Builds a request from the events of Boost's JSON parser, by protobuf's JSON mapping
// (ETCD_API.md#json-gateway). A parsed document would have lost duplicate names and the digits of numbers.
#pragma once

#include <google/protobuf/descriptor.h>
#include <google/protobuf/message.h>

#include <boost/json/error.hpp>
#include <boost/json/string_view.hpp>
#include <boost/system/error_code.hpp>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace kv::gateway {

/// A handler for boost::json::basic_parser.
class MessageBuilder {
 public:
  explicit MessageBuilder(const google::protobuf::Descriptor& type);

  /// Returns the complete message in protobuf's binary format, and begins the next one.
  [[nodiscard]] std::string take();
  /// Frees a message that cannot be completed.
  void discard();
  /// While this is true, all events are ignored, so that the parser only finds the end of a value.
  void set_skipping(bool is_skipping) { is_skipping_ = is_skipping; }
  /// Why this handler has stopped the parser; empty if it has not.
  [[nodiscard]] const std::string& error() const { return error_; }

  // What the parser requires. The caller limits the size of the text.
  using Text = boost::json::string_view;
  using Error = boost::system::error_code;
  static constexpr std::size_t max_array_size = SIZE_MAX;
  static constexpr std::size_t max_object_size = SIZE_MAX;
  static constexpr std::size_t max_string_size = SIZE_MAX;
  static constexpr std::size_t max_key_size = SIZE_MAX;
  bool on_document_begin(Error&) { return true; }
  bool on_document_end(Error&) { return true; }
  bool on_comment_part(Text, Error&) { return true; }
  bool on_comment(Text, Error&) { return true; }
  bool on_key_part(Text part, std::size_t, Error&) { return append(part); }
  bool on_string_part(Text part, std::size_t, Error&) { return append(part); }
  bool on_number_part(Text part, Error&) { return append(part); }
  bool on_key(Text rest, std::size_t, Error&);
  bool on_string(Text rest, std::size_t, Error& error) { return on_value(Kind::kString, rest, error); }
  bool on_int64(std::int64_t, Text rest, Error& error) { return on_value(Kind::kNumber, rest, error); }
  bool on_uint64(std::uint64_t, Text rest, Error& error) { return on_value(Kind::kNumber, rest, error); }
  bool on_double(double, Text rest, Error& error) { return on_value(Kind::kNumber, rest, error); }
  bool on_bool(bool value, Error& error) { return on_value(Kind::kBool, value ? "true" : "false", error); }
  bool on_null(Error& error) { return on_value(Kind::kNull, "", error); }
  bool on_object_begin(Error& error) { return on_value(Kind::kObject, "", error); }
  bool on_array_begin(Error& error) { return on_value(Kind::kArray, "", error); }
  bool on_object_end(std::size_t, Error& error) { return result(close(), error); }
  bool on_array_end(std::size_t, Error& error) { return result(close(), error); }

 private:
  enum class Kind { kNull, kBool, kNumber, kString, kArray, kObject };

  /// An object whose end has not been read.
  struct Level {
    google::protobuf::Message* message = nullptr;
    const google::protobuf::FieldDescriptor* field = nullptr;  ///< being read; null if its name is unknown
    std::uint64_t given = 0;                                   ///< a bit for each field that had a value
    bool is_duplicate = false;                                 ///< `field` had one before
    bool is_in_array = false;
  };

  bool append(Text part);
  bool on_value(Kind kind, Text rest, Error& error);
  static bool result(bool is_accepted, Error& error);

  // These return false after they have set error_.
  bool read_value(Kind kind);
  bool read_single(Kind kind);
  bool open(Kind kind);
  bool close();
  bool read_text(Kind kind);
  bool read_enum(Kind kind);
  bool store_text(std::string text);
  template <class Number>
  bool read_number(Kind kind, std::string_view type, auto get, auto set, auto add);
  template <class Value>
  bool store(Value value, auto get, auto set, auto add);
  bool check_oneof();
  bool fail_duplicate();
  bool fail_type(Kind kind, std::string_view type);
  bool fail(std::string why);

  std::unique_ptr<google::protobuf::Message> message_;
  std::vector<Level> levels_;      // the outermost first
  std::size_t ignored_depth_ = 0;  // open arrays and objects in the value of an unknown field
  std::string text_;               // of the current name, string or number
  std::string bytes_;              // that are being given as an array of numbers
  std::string error_;
  bool is_skipping_ = false;
};

}  // namespace kv::gateway
