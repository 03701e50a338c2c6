#include "libkv/gateway/gateway.h"

#include <google/protobuf/descriptor.h>

#include <algorithm>
#include <atomic>
#include <boost/json/object.hpp>
#include <boost/json/serialize.hpp>
#include <chrono>
#include <cstdint>
#include <deque>
#include <expected>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "libkv/gateway/framing.h"
#include "libkv/gateway/json.h"
#include "libkv/gateway/result_lines.h"
#include "libkv/gateway/routes.h"
#include "libkv/gateway/websocket.h"
#include "libkv/rpc/grpc/grpc_headers.h"
#include "libkv/rpc/http/http_text.h"
#include "libkv/rpc/http/request_target.h"
#include "libkv/rpc/limits.h"
#include "libkv/rpc/server.h"
#include "libraft/base/units.h"
#include "libraft/base/utf8.h"

namespace kv::gateway {
namespace {

using google::protobuf::MethodDescriptor;
using rpc::Code;
using rpc::HttpRequest;
using HttpAnswer = std::function<void(rpc::HttpResponse)>;

constexpr std::string_view kMetadataPrefix = "grpc-metadata-";

/// A plain text error like those of Go's net/http.
rpc::HttpResponse plain_error(int status) {
  rpc::HttpResponse response = rpc::plain_response(status);
  response.body = std::string(rpc::http_reason(status)) + "\n";
  response.headers.emplace_back("X-Content-Type-Options", "nosniff");
  return response;
}

/// The metadata that a gRPC client would send.
rpc::Metadata metadata_of(const rpc::Metadata& headers) {
  rpc::Metadata metadata;
  for (const auto& [name, value] : headers) {
    if (name == "authorization") metadata.emplace_back(name, value);
    if (name.starts_with(kMetadataPrefix)) {
      metadata.emplace_back(name.substr(kMetadataPrefix.size()), value);
    }
  }
  return metadata;
}

using Deadline = std::optional<rpc::ServerCall::Clock::time_point>;

/// Unlike in gRPC, the number may have a sign and more than eight digits, and 0 means no deadline, as in
/// etcd. A malformed header is ignored, whereas etcd refuses it.
Deadline deadline_of(const rpc::Metadata& headers) {
  const std::string_view text = rpc::find(headers, "grpc-timeout").value_or("");
  if (text.empty()) return Deadline();
  const auto unit = rpc::parse_timeout(std::string{'1', text.back()});
  std::string_view number = text.substr(0, text.size() - 1);
  if (number.starts_with('+')) number.remove_prefix(1);
  const auto count = raft::parse_number<std::int64_t>(number);
  if (!unit || !count || *count == 0) return Deadline();
  return rpc::ServerCall::Clock::now() +
         *unit * std::clamp<std::int64_t>(*count, 0, rpc::kTimeoutMax / *unit);
}

/// The HTTP status for a gRPC status code.
int http_status(Code code) {
  static constexpr std::pair<Code, int> kStatuses[] = {
      {Code::kOk, 200},          {Code::kInvalidArgument, 400},   {Code::kFailedPrecondition, 400},
      {Code::kOutOfRange, 400},  {Code::kUnauthenticated, 401},   {Code::kPermissionDenied, 403},
      {Code::kNotFound, 404},    {Code::kCancelled, 408},         {Code::kAlreadyExists, 409},
      {Code::kAborted, 409},     {Code::kResourceExhausted, 429}, {Code::kUnimplemented, 501},
      {Code::kUnavailable, 503}, {Code::kDeadlineExceeded, 504},
  };
  const auto* const found = std::ranges::find(kStatuses, code, &std::pair<Code, int>::first);
  return found == std::end(kStatuses) ? 500 : found->second;
}

/// An error may quote any bytes of a request. Those that are not UTF-8 become U+FFFD, as in Go.
std::string valid_utf8(std::string_view bytes) {
  std::string text;
  while (!bytes.empty()) {
    const std::size_t length = raft::utf8_length(bytes);
    text += length == 0 ? "\xef\xbf\xbd" : bytes.substr(0, length);
    bytes.remove_prefix(std::max<std::size_t>(length, 1));
  }
  return text;
}

/// A response {"error":…,"message":…,"code":…} with the HTTP status for the code.
rpc::HttpResponse error_page(const rpc::Status& status) {
  const std::string message = valid_utf8(status.message);
  const boost::json::object body{
      {"error", message}, {"message", message}, {"code", static_cast<int>(status.code)}};
  return {.status = http_status(status.code),
          .content_type = "application/json",
          .body = boost::json::serialize(body),
          .headers = {}};
}

/// The line that ends a stream after some responses were sent.
std::string error_line(const rpc::Status& status) {
  const int http = http_status(status.code);
  const boost::json::object error{{"grpc_code", static_cast<int>(status.code)},
                                  {"http_code", http},
                                  {"message", valid_utf8(status.message)},
                                  {"http_status", rpc::http_reason(http)},
                                  {"code", static_cast<int>(status.code)}};
  return boost::json::serialize(boost::json::object{{"error", error}}) + "\n";
}

/// etcd's gateway copies this header from the gRPC response that it receives itself.
constexpr std::pair<const char*, const char*> kGrpcHeader{"Grpc-Metadata-Content-Type", "application/grpc"};

/// Larger responses are converted to JSON by the thread that produces them, which may take long. Smaller ones
/// come from threads that have no time for it, and are converted by the connection's thread.
constexpr std::size_t kSmallMessageBytes = 64U << 10U;

/// Still larger ones are converted in pieces, between which other connections have their turns.
constexpr std::size_t kConvertedBytesMax = 256U << 10U;

/// So many requests are read at a time. If one of the first ones of a whole body is malformed, none is
/// served.
constexpr std::size_t kRequestsAtOnce = 1024;

rpc::Status unconvertible() {
  return {rpc::Code::kInternal, "kvd: the request was served, but its response cannot be converted to JSON"};
}

rpc::HttpResponse success(std::string body) {
  return {.content_type = "application/json", .body = std::move(body), .headers = {kGrpcHeader}};
}

/// The pieces of a message that is complete already.
class WholeMessage final : public rpc::ResponsePieces {
 public:
  explicit WholeMessage(std::string message) : message_(std::move(message)) {}

  [[nodiscard]] std::size_t size() const override { return message_.size(); }
  [[nodiscard]] std::size_t memory_bytes() const override { return message_.size(); }
  std::expected<std::string, rpc::Status> next(std::size_t bytes) override {
    return message_.substr(std::exchange(taken_, taken_ + bytes), bytes);
  }

 private:
  const std::string message_;
  std::size_t taken_ = 0;
};

rpc::Status member_stopped() {
  return {Code::kUnavailable, "etcdserver: server stopped"};
}

class HttpFraming final : public Framing {
 public:
  HttpFraming(std::shared_ptr<rpc::HttpExchange> exchange, HttpAnswer answer)
      : exchange_(std::move(exchange)), answer_(std::move(answer)) {}

  Received receive(std::string_view bytes) override { return {.text = std::string(bytes)}; }
  void answer(rpc::HttpResponse response) override { answer_(std::move(response)); }
  void begin(rpc::HttpResponse head) override { exchange_->begin(std::move(head)); }
  void announce(std::size_t line_bytes) override { exchange_->announce_chunk(line_bytes); }
  void write(std::string text) override { exchange_->write(std::move(text)); }
  void end(bool /*has_succeeded*/) override { exchange_->end(); }

 private:
  const std::shared_ptr<rpc::HttpExchange> exchange_;  // shared with the connection
  const HttpAnswer answer_;
};

/// Runs a request as a call of the gRPC handler that is registered for the method.
/// Thread-safe like rpc::ServerCall, except that it must be created and run on the connection's thread.
class GatewayCall final : public rpc::ServerCall, public std::enable_shared_from_this<GatewayCall> {
 public:
  /// Malformed requests have the same codes as in etcd.
  /// `method` must outlive the call.
  GatewayCall(const rpc::Method& method, const MethodDescriptor& types, const HttpRequest& request,
              std::unique_ptr<Framing> framing, std::size_t message_bytes_max, Deadline deadline)
      : method_(method),
        types_(types),
        exchange_(request.exchange),
        framing_(std::move(framing)),
        metadata_(metadata_of(request.headers)),
        client_(request.client),
        deadline_(deadline),
        reader_(*types_.input_type(), message_bytes_max,
                types_.client_streaming() ? rpc::Code::kUnknown : rpc::Code::kInvalidArgument) {}

  /// Passes the client's messages to the handler, then signals their end. See rpc::HttpRequest.
  void run(std::string_view body, bool body_continues) {
    has_streamed_body_ = body_continues;
    reader_.add(body, !body_continues);
    read_requests();
    if (body_continues) exchange_->read_body(std::bind_front(&GatewayCall::receive, shared_from_this()));
    if (!body_continues || types_.client_streaming()) return start();
    exchange_->on_stop([this, self = shared_from_this()] {
      if (is_started_) return finish(member_stopped());
      refusal_ = member_stopped();
      start();
    });
  }

  [[nodiscard]] std::string_view path() const override { return method_.path; }
  [[nodiscard]] const rpc::Metadata& metadata() const override { return metadata_; }
  [[nodiscard]] std::optional<Clock::time_point> deadline() const override { return deadline_; }
  [[nodiscard]] std::string_view peer() const override { return client_; }
  /// Certificates do not identify the user of the gateway, as in etcd.
  [[nodiscard]] std::string_view certificate_name() const override { return {}; }
  [[nodiscard]] bool cancelled() const override { return cancelled_.load(std::memory_order_acquire); }

  void send(std::string message) override {
    send_parts({std::make_shared<const std::string>(std::move(message))});
  }

  void send_parts(MessageParts parts) override {
    if (finished_.load(std::memory_order_acquire)) return;
    const std::size_t bytes = size_of(parts);
    posted_bytes_ += bytes;
    post_urgent([self = shared_from_this(), parts = std::move(parts), bytes]() mutable {
      self->write(std::move(parts));
      self->posted_bytes_ -= bytes;
    });
  }

  void finish(rpc::Status status) override {
    if (finished_.exchange(true)) return;
    post_urgent([self = shared_from_this(), status = std::move(status)] { self->end(status); });
  }

  void reply(std::string message) override {
    if (types_.server_streaming()) {
      send(std::move(message));
      return finish({});
    }
    if (message.size() > kConvertedBytesMax)
      return reply_in_pieces(std::make_shared<WholeMessage>(std::move(message)));
    if (finished_.exchange(true)) return;
    response_bytes_ = message.size();
    if (message.size() > kSmallMessageBytes) {
      // Shared because a posted task must be copyable.
      const auto json = std::make_shared<std::expected<std::string, rpc::Status>>(response_json(message));
      return post_urgent([self = shared_from_this(), json] { self->send_whole_response(std::move(*json)); });
    }
    post_urgent([self = shared_from_this(), message = std::move(message)] {
      self->send_whole_response(self->response_json(message));
    });
  }

  void reply_in_pieces(const std::shared_ptr<rpc::ResponsePieces>& pieces) override {
    if (finished_.exchange(true)) return;
    response_bytes_ = pieces->size();
    exchange_->hold_memory(pieces->memory_bytes());
    post_urgent([this, self = shared_from_this(), pieces] {
      if (ended_) return;
      method_.observer->sent();
      begin();
      write_next_piece(pieces, std::make_shared<JsonStream>(*types_.output_type(), pieces->size()),
                       pieces->size());
    });
  }

  void finish_at_limit(std::string_view limit, rpc::Status status) override {
    exchange_->report_limit(limit);
    finish(std::move(status));
  }

  void post_urgent(std::function<void()> work) override { exchange_->post_urgent(std::move(work)); }
  [[nodiscard]] bool congested() const override { return exchange_->congested(); }

  void pause_requests(bool paused) override {
    if (std::exchange(is_paused_, paused) && !paused)
      post_urgent([self = shared_from_this()] { self->pass_requests(); });
  }

  void delay_stop() override { exchange_->delay_stop(); }
  void post(std::function<void()> work) override { exchange_->post(std::move(work)); }
  void post_slow(std::function<void()> work) override { exchange_->post_slow(std::move(work)); }
  void post_sliced(rpc::Steps steps) override { exchange_->post_sliced(std::move(steps)); }
  [[nodiscard]] bool is_memory_short() const override { return exchange_->is_memory_short(); }
  void hold_memory(std::size_t bytes) override {
    handler_bytes_ = bytes;
    count_memory();
  }
  void hold_data(const std::function<bool()>& is_outdated, std::size_t final_bytes) override {
    exchange_->hold_data(is_outdated, final_bytes);
  }
  [[nodiscard]] std::size_t queued_bytes() const override {
    return posted_bytes_.load(std::memory_order_relaxed) + lines_.bytes() + exchange_->queued_bytes();
  }

 private:
  void count_memory() { exchange_->hold_memory(handler_bytes_ + lines_.bytes()); }

  /// After an error, the text is incomplete, so that no client takes it for a response.
  void write_next_piece(const std::shared_ptr<rpc::ResponsePieces>& pieces,
                        const std::shared_ptr<JsonStream>& json, std::size_t left) {
    const std::size_t text_left = left + left / 2;  // base64, and the names of the fields
    exchange_->post_piece(text_left,
                          [this, self = shared_from_this(), pieces, json, left](std::size_t bytes) {
                            const auto piece = pieces->next(std::min(bytes, kConvertedBytesMax));
                            auto text = piece ? json->convert(*piece) : std::nullopt;
                            rpc::Status status;
                            if (text) {
                              framing_->write(std::move(*text));
                              exchange_->hold_memory(pieces->memory_bytes());
                              if (!json->is_complete())
                                return write_next_piece(pieces, json, left - piece->size());
                            } else {
                              status = piece ? unconvertible() : piece.error();
                            }
                            post_urgent([self, status] { self->end(status); });
                          });
  }

  [[nodiscard]] std::expected<std::string, rpc::Status> response_json(const std::string& message) const {
    auto json = to_json(*types_.output_type(), message);
    if (!json) return std::unexpected(unconvertible());
    return std::move(*json);
  }

  // The following functions run on the connection's thread.
  void start() {
    is_started_ = true;
    if (refusal_) {
      ended_ = true;
      return framing_->answer(error_page(*refusal_));
    }
    const auto self = shared_from_this();
    began_ = Clock::now();
    method_.observer->started();
    exchange_->on_closed([self] { self->cancel(); });
    exchange_->on_stop([self] { self->finish(member_stopped()); });
    if (deadline_ && *deadline_ <= began_) return expire();
    if (deadline_) exchange_->set_deadline(*deadline_, [self] { self->expire(); });
    if (!types_.client_streaming() && requests_.empty()) requests_.emplace_back();  // the body is empty
    if (method_.unary) {
      delay_stop();
      method_.observer->received();
      const auto requests = std::exchange(requests_, {});
      count_requests();
      return method_.unary(self, requests.front());
    }
    handler_ = method_.stream(self);
    pass_requests();
  }

  /// A method with one request starts as soon as that is complete: a WebSocket cannot end its body.
  void receive(std::string_view bytes, bool is_last) {
    if (ended_) return;
    const Framing::Received received = framing_->receive(bytes);
    if (types_.client_streaming()) {
      add_text(received.text, is_last);
      pass_requests();
    } else if (!is_started_) {
      add_text(received.text, is_last);
      read_requests();
      count_requests();
      if (refusal_ || !requests_.empty() || is_last) start();
    }
    if (received.has_client_left && is_started_) cancel();
  }

  void add_text(std::string_view text, bool is_last) {
    reader_.add(text, is_last);
    is_drained_ = false;
  }

  void cancel() {
    cancelled_.store(true, std::memory_order_release);
    end_call(Code::kCancelled);
  }

  /// Methods with one request ignore the text after it.
  void read_requests() {
    while (!is_drained_ && !refusal_ && requests_.size() < kRequestsAtOnce) {
      auto request = reader_.next();
      if (!request) {
        if (request.error().code == rpc::Code::kResourceExhausted) {
          exchange_->report_limit("message_size");
          framing_->on_request_too_large();
        }
        return refuse(std::move(request.error()));
      }
      is_drained_ = !*request || !types_.client_streaming();
      if (*request) requests_.push_back(std::move(**request));
      if (*request && is_drained_) reader_.discard();
    }
  }

  void refuse(rpc::Status status) {
    refusal_ = std::move(status);
    reader_.discard();
  }

  /// The connection counts a body only until it has passed it on.
  void count_requests() {
    if (!has_streamed_body_) return;
    std::size_t bytes = reader_.held_bytes();
    for (const std::string& request : requests_) bytes += request.size();
    if (exchange_->hold_request(bytes) || refusal_) return;
    exchange_->report_limit("request_memory");
    refuse({Code::kResourceExhausted, "etcdserver: too many requests"});
  }

  void pass_requests() {
    const auto may_pass = [this] {
      return handler_ && !is_paused_ && lines_.bytes() <= rpc::kStreamQueueBytesMax &&
             !finished_.load(std::memory_order_acquire);
    };
    if (requests_.empty()) read_requests();
    for (; may_pass() && !requests_.empty(); requests_.pop_front()) {
      method_.observer->received();
      handler_->on_message(requests_.front());
    }
    count_requests();
    exchange_->pause_body(!may_pass() || !is_drained_);
    if (!may_pass()) return;
    if (refusal_) return finish(*refusal_);
    if (!is_drained_) return post_urgent([self = shared_from_this()] { self->pass_requests(); });
    if (reader_.has_ended() && !std::exchange(is_half_closed_, true)) handler_->on_half_close();
  }

  /// A large response is converted as the client reads it, and the later ones wait behind it.
  void write(MessageParts parts) {
    if (ended_ || last_status_) return;
    method_.observer->sent();
    begin();
    if (is_converting_ || size_of(parts) > kSmallMessageBytes) {
      lines_.add(std::move(parts));
      return is_converting_ ? count_memory() : write_lines();
    }
    std::string message;
    for (const auto& part : parts) message += *part;
    const auto json = response_json(message);
    if (!json) return end(json.error());
    framing_->write(std::string(kResultBegin).append(*json).append(kResultEnd));
  }

  void write_lines() {
    count_memory();
    is_converting_ = !lines_.empty();
    if (!is_converting_) return last_status_ ? end(*last_status_) : void();
    exchange_->post_piece(lines_.bytes(), [this, self = shared_from_this()](std::size_t bytes) {
      const bool is_converted = lines_.write_to(*framing_, std::min(bytes, kConvertedBytesMax));
      post_urgent([this, self, is_converted] {
        is_converting_ = false;
        if (!is_converted) return end(unconvertible());
        write_lines();
        pass_requests();
      });
    });
  }

  void expire() {
    if (ended_) return;
    cancelled_.store(true, std::memory_order_release);
    finished_.store(true, std::memory_order_release);
    end({Code::kDeadlineExceeded, "context deadline exceeded"});
  }

  void end(const rpc::Status& status) {
    if (ended_) return;
    if (is_converting_) {
      if (!last_status_) last_status_ = status;
      return;
    }
    if (!status.ok() && !begun_) {
      framing_->answer(error_page(status));
    } else {
      begin();
      if (!status.ok()) framing_->write(error_line(status));
      framing_->end(status.ok());
    }
    end_call(status.code);
  }

  void send_whole_response(std::expected<std::string, rpc::Status> json) {
    if (ended_) return;
    if (!json) return end(json.error());
    method_.observer->sent();
    framing_->answer(success(std::move(*json)));
    end_call(rpc::Code::kOk);
  }

  void begin() {
    if (std::exchange(begun_, true)) return;
    rpc::HttpResponse head = success({});
    // Otherwise nginx keeps the events of a watch until its buffer is full.
    if (types_.server_streaming()) head.headers.emplace_back("X-Accel-Buffering", "no");
    framing_->begin(std::move(head));
  }

  void end_call(rpc::Code code) {
    if (std::exchange(ended_, true)) return;
    const auto took = Clock::now() - began_;
    method_.observer->handled(code, took);
    if (on_end) on_end(*this, {code, took, response_bytes_});
    // The handler and this call refer to each other; resetting handler_ ends that.
    if (const auto handler = std::exchange(handler_, nullptr)) handler->on_done();
  }

  const rpc::Method& method_;
  const MethodDescriptor& types_;
  const std::shared_ptr<rpc::HttpExchange> exchange_;  // shared with the connection
  const std::unique_ptr<Framing> framing_;
  const rpc::Metadata metadata_;
  const std::string client_;
  const Deadline deadline_;
  std::atomic<bool> cancelled_ = false;
  std::atomic<bool> finished_ = false;
  std::atomic<std::size_t> response_bytes_ = 0;  // of a unary call, before it becomes JSON
  std::atomic<std::size_t> posted_bytes_ =
      0;  ///< bytes of messages that are posted to the connection's thread
  std::atomic<std::size_t> handler_bytes_ = 0;  // of hold_memory()
  ResultLines lines_{*types_.output_type()};
  // The following members are used on the connection's thread only.
  Clock::time_point began_;
  std::unique_ptr<rpc::StreamHandler> handler_;
  RequestReader reader_;
  std::deque<std::string> requests_;        // read, but not passed to the handler yet
  std::optional<rpc::Status> refusal_;      // why the request after them cannot be read
  bool is_drained_ = false;                 // reader_ has no further complete request
  std::optional<rpc::Status> last_status_;  // ends the call after lines_
  bool is_converting_ = false;              // the text of lines_ is not completely written
  bool has_streamed_body_ = false;
  bool is_started_ = false;
  bool is_paused_ = false;
  bool is_half_closed_ = false;
  bool begun_ = false;
  bool ended_ = false;
};

void serve(const rpc::Server& server, const GatewayOptions& options, std::string_view route,
           const HttpRequest& request, std::unique_ptr<Framing> framing) {
  const MethodDescriptor* const found = find_route(route);
  if (found == nullptr) return framing->answer(plain_error(404));
  if (request.method != "POST") return framing->answer(plain_error(405));
  const MethodDescriptor& types = *found;
  const std::string path = "/" + std::string(types.service()->full_name()) + "/" + std::string(types.name());
  const rpc::Method* const method = server.find(path);
  if (method == nullptr) {
    return framing->answer(
        error_page({Code::kUnimplemented, "unknown method " + std::string(types.name()) + " for service " +
                                              std::string(types.service()->full_name())}));
  }
  const auto call = std::make_shared<GatewayCall>(*method, types, request, std::move(framing),
                                                  options.message_bytes_max, deadline_of(request.headers));
  call->run(request.body, request.body_continues);
}

}  // namespace

bool has_streamed_body(std::string_view target) {
  const MethodDescriptor* const types =
      find_route(rpc::decode_unreserved(target.substr(0, target.find('?'))));
  return types != nullptr && types->client_streaming();
}

rpc::HttpHandler with_gateway(const rpc::Server& server, GatewayOptions options, rpc::HttpHandler fallback) {
  return [&server, options, fallback = std::move(fallback)](HttpRequest request, const HttpAnswer& answer) {
    const std::string path = request.target.substr(0, request.target.find('?'));
    if (!is_gateway_path(path)) return fallback(std::move(request), answer);
    if (!asks_for_websocket(request))
      return serve(server, options, path, request, std::make_unique<HttpFraming>(request.exchange, answer));
    auto websocket = accept_websocket(request);
    if (!websocket) return answer(std::move(websocket.error()));
    serve(server, options, path, request, std::move(*websocket));
  };
}

}  // namespace kv::gateway
