// Splits the body of a request into messages.
#include <algorithm>
#include <boost/json/basic_parser_impl.hpp>
#include <memory>
#include <utility>

#include "libkv/gateway/from_json.h"
#include "libkv/gateway/json.h"
#include "libkv/rpc/grpc/grpc_frame.h"

namespace kv::gateway {

struct RequestReader::Parser : boost::json::basic_parser<MessageBuilder> {
  using basic_parser::basic_parser;
};

RequestReader::RequestReader(const google::protobuf::Descriptor& type, std::size_t bytes_max,
                             rpc::Code if_malformed)
    : bytes_max_(bytes_max),
      if_malformed_(if_malformed),
      parser_(std::make_unique<Parser>(boost::json::parse_options{.max_depth = kJsonDepthMax}, type)) {}

RequestReader::~RequestReader() = default;

void RequestReader::add(std::string_view text, bool is_last) {
  free_used_text();
  text_.append(text);
  has_ended_ = is_last;
}

void RequestReader::free_used_text() {
  if (used_ == 0) return;
  text_.erase(0, std::exchange(used_, 0));
  text_.shrink_to_fit();
}

void RequestReader::discard() {
  used_ = text_.size();
  value_bytes_ = 0;
  free_used_text();
}

std::unexpected<rpc::Status> RequestReader::malformed(std::string why) const {
  return std::unexpected(rpc::Status{if_malformed_, std::move(why)});
}

std::expected<std::optional<std::string>, rpc::Status> RequestReader::next() {
  used_ = std::min(text_.find_first_not_of(" \t\r\n", used_), text_.size());
  if (used_ < text_.size() && (has_ended_ || scan())) {
    auto message = build();
    if (!message) parser_->handler().discard();
    return message;
  }
  if (value_bytes_ > 2 * bytes_max_)
    return std::unexpected(rpc::message_too_large(value_bytes_, 2 * bytes_max_));
  free_used_text();
  return std::nullopt;
}

bool RequestReader::scan() {
  if (value_bytes_ == 0) parser_->reset();
  parser_->handler().set_skipping(true);
  const std::string_view rest = std::string_view(text_).substr(used_ + value_bytes_);
  boost::system::error_code error;
  value_bytes_ += parser_->write_some(true, rest.data(), rest.size(), error);
  return error || parser_->done();
}

std::expected<std::optional<std::string>, rpc::Status> RequestReader::build() {
  value_bytes_ = 0;
  parser_->reset();
  parser_->handler().set_skipping(false);
  boost::system::error_code error;
  const std::size_t used = parser_->write_some(true, text_.data() + used_, text_.size() - used_, error);
  used_ += used;
  if (!error && !parser_->done()) {
    if (used > 2 * bytes_max_) return std::unexpected(rpc::message_too_large(used, 2 * bytes_max_));
    parser_->write_some(false, "", 0, error);
  }
  if (!parser_->handler().error().empty()) return malformed(parser_->handler().error());
  if (error == boost::json::error::incomplete) return malformed("unexpected EOF");
  if (error) return malformed("json: " + error.message());
  std::string bytes = parser_->handler().take();
  if (bytes.size() > bytes_max_) return std::unexpected(rpc::message_too_large(bytes.size(), bytes_max_));
  return bytes;
}

}  // namespace kv::gateway
