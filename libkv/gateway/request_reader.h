// Reads the messages of a request from the JSON in its body.
#pragma once

#include <google/protobuf/descriptor.h>

#include <boost/json/stream_parser.hpp>
#include <cstddef>
#include <expected>
#include <optional>
#include <string>
#include <string_view>

#include "libkv/rpc/status.h"

namespace kv::gateway {

/// The body may arrive in pieces of any size. After an error, the reader cannot be used any more.
class RequestReader {
 public:
  /// `bytes_max` limits a message in protobuf's binary format. Its JSON may be twice as large.
  RequestReader(const google::protobuf::Descriptor& type, std::size_t bytes_max, rpc::Code if_malformed);

  void add(std::string_view text, bool is_last);
  /// Returns the next message in protobuf's binary format, or nothing if no further one is complete.
  [[nodiscard]] std::expected<std::optional<std::string>, rpc::Status> next();
  /// Whether all of the body was added.
  [[nodiscard]] bool has_ended() const { return has_ended_; }

 private:
  [[nodiscard]] std::unexpected<rpc::Status> malformed(std::string why) const;

  const google::protobuf::Descriptor& type_;
  const std::size_t bytes_max_;
  const rpc::Code if_malformed_;
  boost::json::stream_parser parser_;
  std::string text_;
  std::size_t used_ = 0;         // of text_
  std::size_t value_bytes_ = 0;  // that the parser has got of the current value
  bool has_ended_ = false;
};

}  // namespace kv::gateway
