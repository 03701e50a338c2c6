// Parses the headers of an HTTP/2 request.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "libkv/rpc/limits.h"
#include "libkv/rpc/metadata.h"
#include "libkv/rpc/status.h"

namespace kv::rpc {

/// Headers are added one by one. Header blocks are never interleaved, so each connection needs only one
/// object for all its requests.
class RequestHead {
 public:
  void reset() { *this = RequestHead(); }  // the strings keep their memory
  void add(std::string_view name, std::string_view value);

  /// Whether the headers violate HTTP/2 (RFC 9113 section 8), so that the stream must be reset. nghttp2 does
  /// not check this.
  [[nodiscard]] bool malformed() const {
    return malformed_ || (pseudo_seen_ & kRequired) != kRequired || (has_bad_length_ && !is_grpc_);
  }
  [[nodiscard]] bool malformed_as_trailers() const { return malformed_ || pseudo_seen_ != 0; }
  /// The first error in gRPC's headers; OK if there is none.
  [[nodiscard]] Status fault() const;
  /// The same for a call that has only metadata, and no other headers.
  [[nodiscard]] static Status fault_of(const Metadata& metadata);
  [[nodiscard]] bool is_grpc() const { return is_grpc_; }
  [[nodiscard]] bool is_post() const { return method() == "POST"; }
  /// Not used for gRPC, whose messages have their own lengths.
  [[nodiscard]] std::optional<std::uint64_t> content_length() const { return content_length_; }
  [[nodiscard]] bool too_large() const { return bytes_ > kHeaderListBytesMax; }
  /// The size of all headers, as HTTP/2 defines it.
  [[nodiscard]] std::size_t bytes() const { return bytes_; }

  [[nodiscard]] std::string_view path() const { return path_; }
  [[nodiscard]] std::string_view method() const { return method_; }
  /// The host and port that the request is addressed to; empty if the client has not sent them.
  [[nodiscard]] std::string_view authority() const { return authority_; }
  /// Empty for gRPC requests.
  [[nodiscard]] std::string_view content_type() const { return content_type_; }
  [[nodiscard]] std::string_view encoding() const { return encoding_; }
  [[nodiscard]] std::optional<std::chrono::nanoseconds> timeout() const { return timeout_; }
  [[nodiscard]] std::string_view timeout_text() const { return timeout_text_; }
  Metadata& metadata() { return metadata_; }

 private:
  enum Pseudo : unsigned { kMethod = 1, kScheme = 2, kPath = 4, kRequired = 7, kAuthority = 8 };

  void add_pseudo(std::string_view name, std::string_view value);
  void mark_seen(Pseudo pseudo);
  void add_metadata(std::string_view name, std::string_view value);
  bool add_reserved(std::string_view name, std::string_view value);
  void add_binary(std::string_view name, std::string_view value);

  std::string path_;
  std::string method_;
  std::string authority_;
  std::string content_type_;
  std::string encoding_;
  std::string timeout_text_;
  std::optional<std::chrono::nanoseconds> timeout_;
  std::optional<std::uint64_t> content_length_;
  Metadata metadata_;
  std::string fault_;
  std::size_t bytes_ = 0;
  unsigned pseudo_seen_ = 0;  // set of Pseudo values
  bool regular_seen_ = false;
  bool is_grpc_ = false;
  bool has_bad_length_ = false;
  bool malformed_ = false;
};

}  // namespace kv::rpc
