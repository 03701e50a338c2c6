#include "tools/kvctl/transfer/json_document.h"

#include <algorithm>
#include <boost/json/basic_parser_impl.hpp>
#include <boost/json/value_stack.hpp>
#include <cstdint>
#include <limits>
#include <string>
#include <utility>

#include "tools/common/files/line_reader.h"

namespace tools::kvctl {
namespace {

/// More than a line of JSON Lines can have, so that these never need a file.
constexpr std::size_t kDocumentBytesHeld = kInputLineBytesMax + 1;
constexpr std::size_t kDocumentPieceBytes = 256U << 10U;

}  // namespace

/// Takes the events of boost::json::basic_parser. Builds either the outline of a document, or the elements of
/// its list, and skips the other.
class ListSplitter {
 public:
  using Error = boost::system::error_code;
  using Stack = boost::json::value_stack;
  using Text = boost::json::string_view;

  // NOLINTBEGIN(readability-identifier-naming): basic_parser requires these names
  static constexpr std::size_t max_object_size = std::numeric_limits<std::size_t>::max();
  static constexpr std::size_t max_array_size = max_object_size;
  static constexpr std::size_t max_key_size = max_object_size;
  static constexpr std::size_t max_string_size = max_object_size;
  // NOLINTEND(readability-identifier-naming)

  /// Builds the outline.
  ListSplitter() = default;
  /// Builds the elements. Of several members with the same name, the last one counts, so the first pass has
  /// to tell the number of `lists`.
  ListSplitter(const JsonDocument::Visit* visit, std::size_t lists) : visit_(visit), wanted_list_(lists) {}

  [[nodiscard]] const boost::json::value& outline() const { return outline_; }
  [[nodiscard]] std::size_t lists() const { return lists_; }
  [[nodiscard]] bool is_too_large() const {
    return std::max(outline_bytes_, element_bytes_) > JsonDocument::kPartBytesMax;
  }
  /// What the visitor has returned last.
  [[nodiscard]] const Outcome<bool>& visited() const { return visited_; }

  bool on_document_begin(Error& /*error*/) {
    stack_.reset();
    outline_ = nullptr;
    depth_ = list_depth_ = lists_ = outline_bytes_ = element_bytes_ = 0;
    name_.clear();
    return true;
  }
  bool on_document_end(Error& /*error*/) {
    if (visit_ == nullptr) outline_ = stack_.release();
    return true;
  }
  bool on_array_begin(Error& /*error*/) {
    const bool is_list = list_depth_ == 0 && (depth_ == 0 || (depth_ == 1 && follows_kvs_));
    ++depth_;
    if (is_list) {
      list_depth_ = depth_;
      ++lists_;
    }
    return true;
  }
  bool on_array_end(std::size_t size, Error& error) {
    const bool is_list = depth_-- == list_depth_;
    if (is_list) list_depth_ = 0;
    return add_value(0, error, [&] { stack_.push_array(is_list ? 0 : size); });
  }
  bool on_object_begin(Error& /*error*/) {
    ++depth_;
    return true;
  }
  bool on_object_end(std::size_t size, Error& error) {
    --depth_;
    return add_value(0, error, [&] { stack_.push_object(size); });
  }
  bool on_key_part(Text part, std::size_t /*total*/, Error& error) {
    note_name(part);
    return add(part.size(), error, [&] { stack_.push_chars(part); });
  }
  bool on_key(Text part, std::size_t /*total*/, Error& error) {
    note_name(part);
    follows_kvs_ = std::exchange(name_, {}) == kListName;
    return add(part.size() + JsonDocument::kValueBytes, error, [&] { stack_.push_key(part); });
  }
  bool on_string_part(Text part, std::size_t /*total*/, Error& error) {
    return add(part.size(), error, [&] { stack_.push_chars(part); });
  }
  bool on_string(Text part, std::size_t /*total*/, Error& error) {
    return add_value(part.size(), error, [&] { stack_.push_string(part); });
  }
  bool on_int64(std::int64_t number, Text /*text*/, Error& error) {
    return add_value(0, error, [&] { stack_.push_int64(number); });
  }
  bool on_uint64(std::uint64_t number, Text /*text*/, Error& error) {
    return add_value(0, error, [&] { stack_.push_uint64(number); });
  }
  bool on_double(double number, Text /*text*/, Error& error) {
    return add_value(0, error, [&] { stack_.push_double(number); });
  }
  bool on_bool(bool value, Error& error) {
    return add_value(0, error, [&] { stack_.push_bool(value); });
  }
  bool on_null(Error& error) {
    return add_value(0, error, [&] { stack_.push_null(); });
  }
  static bool on_number_part(Text /*text*/, Error& /*error*/) { return true; }
  static bool on_comment_part(Text /*text*/, Error& /*error*/) { return true; }
  static bool on_comment(Text /*text*/, Error& /*error*/) { return true; }

 private:
  static constexpr std::string_view kListName = "kvs";

  [[nodiscard]] bool builds() const {
    return visit_ == nullptr ? list_depth_ == 0 : list_depth_ != 0 && lists_ == wanted_list_;
  }

  void note_name(Text part) {
    if (depth_ == 1) name_.append(part.data(), std::min(part.size(), kListName.size() + 1 - name_.size()));
  }

  /// The parser stops if a handler returns false, which then has to set an error.
  static bool stop(Error& error) {
    error = boost::json::error::array_too_large;
    return false;
  }

  bool add(std::size_t bytes, Error& error, const auto& push) {
    (list_depth_ == 0 ? outline_bytes_ : element_bytes_) += bytes;
    if (is_too_large()) return stop(error);
    if (builds()) push();
    return true;
  }

  /// Like add(), for the last event of a value, which may complete an element.
  bool add_value(std::size_t bytes, Error& error, const auto& push) {
    if (!add(bytes + JsonDocument::kValueBytes, error, push)) return false;
    if (list_depth_ == 0 || depth_ != list_depth_) return true;
    element_bytes_ = 0;
    if (!builds()) return true;
    visited_ = (*visit_)(stack_.release());
    stack_.reset();
    return (visited_ && *visited_) || stop(error);
  }

  const JsonDocument::Visit* visit_ = nullptr;
  std::size_t wanted_list_ = 0;
  Outcome<bool> visited_ = true;
  Stack stack_;
  boost::json::value outline_;
  std::size_t depth_ = 0;       // the number of open arrays and objects
  std::size_t list_depth_ = 0;  // the depth directly inside of the list; 0: outside of it
  std::size_t lists_ = 0;       // that have begun
  std::string name_;            // the beginning of the name that is being read
  bool follows_kvs_ = false;
  std::size_t outline_bytes_ = 0;
  std::size_t element_bytes_ = 0;
};

struct JsonDocument::Parser {
  boost::json::basic_parser<ListSplitter> json{boost::json::parse_options()};
};

JsonDocument::JsonDocument() : parser_(std::make_unique<Parser>()), text_(kDocumentBytesHeld) {}

JsonDocument::~JsonDocument() = default;

void JsonDocument::write(std::string_view text, boost::system::error_code& error) {
  const std::size_t taken = parser_->json.write_some(true, text.data(), text.size(), error);
  if (!error && taken < text.size()) error = boost::json::error::extra_data;
  if (!error) text_.append(text);
}

void JsonDocument::finish(boost::system::error_code& error) {
  parser_->json.write_some(false, nullptr, 0, error);
}

bool JsonDocument::done() const {
  return parser_->json.done();
}

void JsonDocument::reset() {
  parser_->json.reset();
  text_.clear();
}

bool JsonDocument::is_too_large() const {
  return parser_->json.handler().is_too_large();
}

const boost::json::value& JsonDocument::outline() const {
  return parser_->json.handler().outline();
}

Outcome<void> JsonDocument::for_each_element(const Visit& visit) {
  boost::json::basic_parser<ListSplitter> again(boost::json::parse_options(), &visit,
                                                parser_->json.handler().lists());
  boost::system::error_code error;
  for (std::uint64_t offset = 0; offset < text_.size() && !error; offset += kDocumentPieceBytes) {
    TRY_ASSIGN(const std::string piece, text_.read(offset, kDocumentPieceBytes));
    again.write_some(true, piece.data(), piece.size(), error);
  }
  TRY_ASSIGN(const bool wants_more, again.handler().visited());
  if (error && wants_more) return refuse(kExitIo, "the temporary copy of the input is damaged");
  return {};
}

}  // namespace tools::kvctl
