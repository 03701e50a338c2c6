// Parses a JSON document whose list of keys may be too large for memory.
#pragma once

#include <boost/json/value.hpp>
#include <boost/system/error_code.hpp>
#include <cstddef>
#include <functional>
#include <memory>
#include <string_view>

#include "tools/common/cli/outcome.h"
#include "tools/common/files/spool.h"

namespace tools::kvctl {

/// The list of a document is the document itself if that is an array, or else its member "kvs", as in the
/// output of etcdctl. Only one element of the list is in memory at a time.
///
/// No key must be written from a document that turns out to be truncated or malformed. So the text is parsed
/// twice. The first pass checks it, and keeps it in a Spool. The second one builds the elements.
/// Not thread-safe.
class JsonDocument {
 public:
  /// The limit for each element, and for all that is outside of the list. Each value and name counts with
  /// the bytes of its text, if it is a string, plus kValueBytes.
  static constexpr std::size_t kPartBytesMax = 128U << 20U;
  static constexpr std::size_t kValueBytes = 32;

  JsonDocument();
  ~JsonDocument();
  JsonDocument(const JsonDocument&) = delete;
  JsonDocument& operator=(const JsonDocument&) = delete;

  /// These four are like those of boost::json::stream_parser.
  void write(std::string_view text, boost::system::error_code& error);
  void finish(boost::system::error_code& error);
  [[nodiscard]] bool done() const;
  void reset();
  /// Whether the reason for an error is kPartBytesMax.
  [[nodiscard]] bool is_too_large() const;

  // Call these once done() is true:

  /// The document with an empty list.
  [[nodiscard]] const boost::json::value& outline() const;
  /// Passes the elements of the list to `visit`, until it fails or returns false. Can be repeated.
  using Visit = std::function<Outcome<bool>(const boost::json::value& element)>;
  Outcome<void> for_each_element(const Visit& visit);

 private:
  struct Parser;

  const std::unique_ptr<Parser> parser_;
  Spool text_;
};

}  // namespace tools::kvctl
