#include "libkv/gateway/gateway_call.h"

#include <utility>

#include "libkv/gateway/errors.h"
#include "libkv/rpc/limits.h"

namespace kv::gateway {
namespace {

/// etcd's gateway copies this header from the gRPC response that it receives itself.
constexpr std::pair<const char*, const char*> kGrpcHeader{"Grpc-Metadata-Content-Type", "application/grpc"};

/// Larger responses are converted to JSON by the thread that produces them, which may take long. Smaller ones
/// come from threads that have no time for it, and are converted by the connection's thread.
constexpr std::size_t kSmallMessageBytes = 64U << 10U;

/// So many requests are read at a time. If one of the first ones of a whole body is malformed, none is
/// served.
constexpr std::size_t kRequestsAtOnce = 1024;

rpc::Status unconvertible() {
  return {rpc::Code::kInternal, "kvd: the request was served, but its response cannot be converted to JSON"};
}

rpc::HttpResponse success(std::string body) {
  return {.content_type = "application/json", .body = std::move(body), .headers = {kGrpcHeader}};
}

}  // namespace

/// Malformed requests have the same codes as in etcd.
GatewayCall::GatewayCall(Parts parts)
    : parts_(std::move(parts)),
      reader_(*parts_.types->input_type(), parts_.message_bytes_max,
              parts_.types->client_streaming() ? rpc::Code::kUnknown : rpc::Code::kInvalidArgument) {}

void GatewayCall::run(std::string_view body, bool body_continues) {
  reader_.add(body, !body_continues);
  read_requests();
  if (refusal_) return parts_.answer(error_page(*refusal_));
  const auto self = shared_from_this();
  began_ = Clock::now();
  parts_.method->observer->started();
  parts_.exchange->on_closed([this, self] {
    cancelled_.store(true, std::memory_order_release);
    end_call(rpc::Code::kCancelled);
  });
  if (!parts_.types->client_streaming() && requests_.empty()) requests_.emplace_back();  // the body is empty
  if (parts_.method->unary) {
    parts_.method->observer->received();
    return parts_.method->unary(self, std::exchange(requests_, {}).front());
  }
  handler_ = parts_.method->stream(self);
  if (body_continues) {
    parts_.exchange->read_body([this, self](std::string_view piece, bool is_last) {
      reader_.add(piece, is_last);
      is_drained_ = false;
      pass_requests();
    });
  }
  pass_requests();
}

/// Methods with one request ignore the text after it.
void GatewayCall::read_requests() {
  while (!is_drained_ && !refusal_ && requests_.size() < kRequestsAtOnce) {
    auto request = reader_.next();
    if (!request) {
      if (request.error().code == rpc::Code::kResourceExhausted)
        parts_.exchange->report_limit("message_size");
      refusal_ = std::move(request.error());
      return;
    }
    is_drained_ = !*request || !parts_.types->client_streaming();
    if (*request) requests_.push_back(std::move(**request));
  }
}

void GatewayCall::pass_requests() {
  const auto may_pass = [this] {
    return handler_ && !is_paused_ && !finished_.load(std::memory_order_acquire);
  };
  if (requests_.empty()) read_requests();
  for (; may_pass() && !requests_.empty(); requests_.pop_front()) {
    parts_.method->observer->received();
    handler_->on_message(requests_.front());
  }
  parts_.exchange->pause_body(!may_pass() || !is_drained_);
  if (!may_pass()) return;
  if (refusal_) return finish(*refusal_);
  if (!is_drained_) return post_urgent([self = shared_from_this()] { self->pass_requests(); });
  if (reader_.has_ended() && !std::exchange(is_half_closed_, true)) handler_->on_half_close();
}

void GatewayCall::pause_requests(bool paused) {
  if (std::exchange(is_paused_, paused) && !paused)
    post_urgent([self = shared_from_this()] { self->pass_requests(); });
}

void GatewayCall::send(std::string message) {
  if (finished_.load(std::memory_order_acquire)) return;
  posted_bytes_ += message.size();
  post_urgent([self = shared_from_this(), message = std::move(message)] {
    self->posted_bytes_ -= message.size();
    self->write(message);
  });
}

void GatewayCall::reply(std::string message) {
  if (finished_.exchange(true)) return;
  response_bytes_ = message.size();
  if (message.size() > kSmallMessageBytes && !parts_.types->server_streaming()) {
    // Shared because a posted task must be copyable.
    const auto json = std::make_shared<std::expected<std::string, rpc::Status>>(response_json(message));
    return post_urgent([self = shared_from_this(), json] { self->send_whole_response(std::move(*json)); });
  }
  post_urgent([self = shared_from_this(), message = std::move(message)] {
    if (self->parts_.types->server_streaming()) {
      self->write(message);
      self->end({});
    } else {
      self->send_whole_response(self->response_json(message));
    }
  });
}

void GatewayCall::reply_in_pieces(const std::shared_ptr<rpc::ResponsePieces>& pieces) {
  if (finished_.exchange(true)) return;
  response_bytes_ = pieces->size();
  post_urgent([this, self = shared_from_this(), pieces] {
    if (ended_) return;
    parts_.method->observer->sent();
    begin();
    write_next_piece(pieces, std::make_shared<JsonStream>(*parts_.types->output_type(), pieces->size()));
  });
}

/// After an error, the text is incomplete, so that no client takes it for a response.
void GatewayCall::write_next_piece(const std::shared_ptr<rpc::ResponsePieces>& pieces,
                                   const std::shared_ptr<JsonStream>& json) {
  parts_.exchange->post_next_piece([this, self = shared_from_this(), pieces, json] {
    const auto piece = pieces->next(rpc::kPieceBytes);
    auto text = piece ? json->convert(*piece) : std::nullopt;
    rpc::Status status;
    if (text) {
      parts_.exchange->write(std::move(*text));
      if (!json->is_complete()) return write_next_piece(pieces, json);
    } else {
      status = piece ? unconvertible() : piece.error();
    }
    post_urgent([self, status] { self->end(status); });
  });
}

void GatewayCall::finish_at_limit(std::string_view limit, rpc::Status status) {
  parts_.exchange->report_limit(limit);
  finish(std::move(status));
}

void GatewayCall::finish(rpc::Status status) {
  if (finished_.exchange(true)) return;
  post_urgent([self = shared_from_this(), status = std::move(status)] { self->end(status); });
}

void GatewayCall::send_whole_response(std::expected<std::string, rpc::Status> json) {
  if (ended_) return;
  if (!json) return end(json.error());
  parts_.method->observer->sent();
  parts_.answer(success(std::move(*json)));
  end_call(rpc::Code::kOk);
}

void GatewayCall::begin() {
  if (std::exchange(begun_, true)) return;
  parts_.exchange->begin(success({}));
}

void GatewayCall::write(const std::string& message) {
  if (ended_) return;
  const auto json = response_json(message);
  if (!json) return end(json.error());
  parts_.method->observer->sent();
  begin();
  parts_.exchange->write("{\"result\":" + *json + "}\n");
}

void GatewayCall::end(const rpc::Status& status) {
  if (ended_) return;
  if (!status.ok() && !begun_) {
    parts_.answer(error_page(status));
  } else {
    begin();
    if (!status.ok()) parts_.exchange->write(error_line(status));
    parts_.exchange->end();
  }
  end_call(status.code);
}

void GatewayCall::end_call(rpc::Code code) {
  if (std::exchange(ended_, true)) return;
  const auto took = Clock::now() - began_;
  parts_.method->observer->handled(code, took);
  if (on_end) on_end(*this, {code, took, response_bytes_});
  // The handler and this call refer to each other; resetting handler_ ends that.
  if (const auto handler = std::exchange(handler_, nullptr)) handler->on_done();
}

std::expected<std::string, rpc::Status> GatewayCall::response_json(const std::string& message) const {
  auto json = to_json(*parts_.types->output_type(), message);
  if (!json) return std::unexpected(unconvertible());
  return std::move(*json);
}

}  // namespace kv::gateway
