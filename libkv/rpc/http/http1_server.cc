// HTTP/1.1 on the same port as gRPC. A handler switches to another protocol by beginning a response with the
// status 101. From then on, the bodies of the request and the response are the bytes of the connection.
#include <algorithm>
#include <boost/asio/buffer.hpp>
#include <boost/beast/http/parser.hpp>
#include <boost/beast/http/string_body.hpp>
#include <optional>
#include <utility>

#include "libkv/rpc/http/http_exchange.h"
#include "libkv/rpc/http/http_text.h"
#include "libkv/rpc/http/request_target.h"
#include "libkv/rpc/http2/send_queue.h"
#include "libkv/rpc/limits.h"
#include "libkv/rpc/server.h"
#include "libkv/rpc/server/server_connection.h"
#include "libkv/rpc/server/server_worker.h"
#include "libraft/base/check.h"
#include "libraft/base/text.h"
#include "libraft/base/units.h"

namespace kv::rpc {
namespace {

namespace http = boost::beast::http;
using boost::system::error_code;
using Parser = http::request_parser<http::string_body>;

std::size_t memory_of_headers(const Parser& parser) {
  constexpr std::size_t kFieldNodeBytes = 64;
  std::size_t bytes = parser.get().target().size();
  for (const auto& field : parser.get())
    bytes += kFieldNodeBytes + field.name_string().size() + field.value().size();
  return bytes;
}

class Http1Server final : public Protocol, private HttpResponseWriter, private PacedCall {
 public:
  Http1Server(ServerWorker& worker, ServerConnection& connection)
      : worker_(worker),
        connection_(connection),
        remote_(connection.remote()),
        account_(std::make_shared<SlowTasks::Account>(worker.shared().memory, worker.loop().inbox())) {
    next_request();
  }
  ~Http1Server() override { on_connection_lost(); }

  void receive(std::string_view bytes) override;
  void produce(std::string& out, std::size_t bytes_max) override;
  [[nodiscard]] bool wants_write() const override { return output_.size() > 0; }
  [[nodiscard]] Loss::Kind loss() const override;
  [[nodiscard]] bool wants_input() const override { return input_.size() < kReadBytesMax; }
  [[nodiscard]] bool finished() const override { return closing_ && !exchange_ && output_.size() == 0; }
  [[nodiscard]] bool client_closes() const override { return is_upgraded_; }
  void on_connection_lost() override;
  void drain() override { closing_ = true; }
  void end() override;

 private:
  void respond(HttpResponse response) override;
  void begin(const HttpResponse& head) override;
  void announce_chunk(std::size_t bytes) override;
  void stream(std::string_view piece) override;
  void finish_stream() override;
  void run(Work&& task) override;
  void run_slow(SlowTask&& task) override {
    task.continues = sent_bytes > kPieceBytes;
    worker_.shared().slow_tasks->add(account_, std::move(task));
  }
  void run_urgent(Work&& task) override { task(); }
  [[nodiscard]] bool congested() const override { return false; }
  void report_limit(std::string_view limit) override {
    worker_.shared().report_limit(remote_.address, limit);
  }
  [[nodiscard]] bool hold_request(std::size_t bytes) override;
  PacedCall& call() override { return *this; }
  ServerWorker& worker() override { return worker_; }
  void resume_body() override { worker_.loop().flush_next_turn(connection_); }
  Holding review() override;
  void give_up(std::string_view limit) override { connection_.close_at_limit(limit); }
  void on_source_changed() override;
  [[nodiscard]] bool awaits_request() const {
    return exchange_ ? kept_bytes_ > 0 && exchange_->wants_body() : !input_.empty() || parser_->got_some();
  }
  [[nodiscard]] bool has_streamed_body() const;
  void parse_streamed_body();
  void count_memory();
  void drop_source();
  void write_head(const HttpResponse& response, const std::string& framing, bool keep);
  void end_response();
  void next_request();
  void parse();
  bool advance();
  void dispatch();
  void refuse(const error_code& error);
  void send_continue_if_expected();

  ServerWorker& worker_;
  ServerConnection& connection_;
  const Remote remote_;
  const std::shared_ptr<SlowTasks::Account> account_;  // shared with the exchanges
  std::size_t served_bytes_ = 0;                       // of the body that the handler has
  std::optional<Parser> parser_;
  std::shared_ptr<HttpExchangeImpl> exchange_;  // of the current request; shared with its handler
  std::string input_;                           // received, but not parsed yet
  SendQueue output_;
  // What is counted for the worker.
  std::size_t response_bytes_ = 0;
  std::size_t request_bytes_ = 0;
  std::size_t kept_bytes_ = 0;  // by the handler; before it runs, by the parser for the headers
  bool keep_alive_ = true;
  bool head_only_ = false;
  bool expect_checked_ = false;  // the Expect header of this request was checked
  bool closing_ = false;         // the connection is closed after the current response
  bool body_continues_ = false;  // the request is being handled, and its body has not ended
  bool is_upgraded_ = false;     // the response has the status 101
  bool lost_ = false;
  // State of a response that is sent in pieces.
  bool streaming_ = false;
  bool chunked_ = false;  // HTTP/1.0 has no chunks: the end of the connection ends the response
  std::size_t chunk_bytes_left_ = 0;
};

void Http1Server::next_request() {
  parser_.emplace();
  expect_checked_ = false;
  head_only_ = false;
  parser_->header_limit(kHttp1HeaderBytesMax);
  parser_->body_limit(worker_.options().http_body_bytes_max);
  parser_->eager(true);
}

void Http1Server::receive(std::string_view bytes) {
  if (closing_ && !exchange_) return;
  input_.append(bytes);
  progress.add(bytes.size(), worker_.loop().now());
  parse();
  count_memory();
  if (request_bytes_ > kAllowanceBytes && worker_.request_bytes > kThreadRequestBytesMax && !exchange_ &&
      !closing_) {
    closing_ = true;
    report_limit("request_memory");
    respond(plain_response(429));
  }
}

bool Http1Server::hold_request(std::size_t bytes) {
  const std::size_t before = std::exchange(kept_bytes_, bytes);
  if (bytes != before) count_memory();
  return bytes <= std::max(before, kAllowanceBytes) || worker_.request_bytes <= kThreadRequestBytesMax;
}

void Http1Server::run(Work&& task) {
  must_park(output_.size(), *account_) ? parked_tasks.push_back(std::move(task)) : task();
}

void Http1Server::on_source_changed() {
  count_memory();
  for (const Work& task : proceed(output_.size(), *worker_.shared().slow_tasks, account_)) task();
}

void Http1Server::drop_source() {
  served_bytes_ = 0;
  source = {};
  sent_bytes = 0;
  kept_bytes_ = 0;
  parked_tasks.clear();
  count_memory();
}

Holding Http1Server::review() {
  const auto now = worker_.loop().now();
  if (output_.size() == 0 && !awaits_request()) progress.restart(now);
  return {.connection = this,
          .response_bytes = output_.size(),
          .request_bytes = request_bytes_,
          .stalled = progress.stalled(now)};
}

/// While so many requests wait for the current one that the connection is not read, the server would not
/// notice that the client has disconnected.
Loss::Kind Http1Server::loss() const {
  if (output_.size() > 0 || awaits_request() || !wants_input()) return Loss::Kind::kStalled;
  return exchange_ ? Loss::Kind::kBusy : Loss::Kind::kIdle;
}

/// Must be called after the input, the output or the source has changed.
void Http1Server::count_memory() {
  const std::size_t responses = output_.size() + source.reserved_bytes();
  const std::size_t requests = input_.size() + kept_bytes_ + parser_->get().body().size() + served_bytes_;
  worker_.stalls().count_responses(std::exchange(response_bytes_, responses), responses);
  worker_.request_bytes += requests - std::exchange(request_bytes_, requests);
  if (responses + requests > 0 || source.is_outdated) worker_.stalls().watch(*this);
}

/// Afterwards, continues with the next requests.
void Http1Server::produce(std::string& out, std::size_t bytes_max) {
  const std::size_t count = std::min(output_.size(), bytes_max - std::min(bytes_max, out.size()));
  output_.take(count, out);
  sent_bytes += count;
  progress.add(count, worker_.loop().now());
  if (exchange_) exchange_->on_sent(count);
  on_source_changed();
  parse();
  count_memory();
}

/// Serves the requests in input_, until one of them is not answered at once, or the client has to read first.
void Http1Server::parse() {
  parse_streamed_body();
  while (!exchange_ && !closing_ && !input_.empty() && output_.size() < kHttp1QueueBytesMax) {
    Loop& loop = worker_.loop();
    if (Loop::Clock::now() - loop.now() >= kTimeSlice) return loop.flush_next_turn(connection_);
    const bool has_advanced = advance();
    if (!has_advanced && (closing_ || !has_streamed_body())) return;
    if (parser_->is_done()) {
      dispatch();
    } else {
      send_continue_if_expected();
      if (has_streamed_body()) dispatch();
    }
  }
}

bool Http1Server::has_streamed_body() const {
  const auto is_streamed = worker_.options().has_streamed_body;
  if (is_streamed == nullptr || !parser_->is_header_done() || !parser_->chunked()) return false;
  const auto target = parser_->get().target();
  const std::string_view text(target.data(), target.size());
  const auto absolute = split_absolute_target(text);
  return is_streamed(absolute ? std::string_view(absolute->target) : text);
}

/// Passes on what has arrived of the body, unless the handler or the client has to catch up.
void Http1Server::parse_streamed_body() {
  const auto exchange = exchange_;
  if (!body_continues_ || !exchange || !exchange->wants_body() || exchange->queued_bytes() > kPieceBytes)
    return;
  if (is_upgraded_) return input_.empty() ? void() : exchange->on_body(std::exchange(input_, {}), false);
  while (!input_.empty() && !parser_->is_done() && advance()) continue;
  if (!exchange_) return;  // the body is malformed
  if (!parser_->is_done() && !wants_input()) return refuse(http::error::bad_chunk_extension);
  const std::string piece = std::exchange(parser_->get().body(), {});
  body_continues_ = !parser_->is_done();
  if (!piece.empty() || !body_continues_) exchange->on_body(piece, !body_continues_);
}

/// Passes input to the parser. Returns false if it needs more input or has found an error.
bool Http1Server::advance() {
  error_code error;
  const bool had_headers = parser_->is_header_done();
  const std::size_t used = parser_->put(boost::asio::buffer(input_), error);
  input_.erase(0, used);
  if (!had_headers && parser_->is_header_done()) {
    connection_.on_established();
    connection_.on_call();
    if (!parser_->is_done()) kept_bytes_ = memory_of_headers(*parser_);
  }
  // A streamed body is passed on in pieces, and each may have the full size.
  if (body_continues_) parser_->body_limit(worker_.options().http_body_bytes_max);
  if (error == http::error::need_more) return false;
  if (error) {
    refuse(error);
    return false;
  }
  return used > 0 || parser_->is_done();
}

/// Clients that send "Expect: 100-continue" wait for this response before they send the body.
void Http1Server::send_continue_if_expected() {
  if (!parser_->is_header_done() || expect_checked_) return;
  expect_checked_ = true;
  if (parser_->get()[http::field::expect] == "100-continue")
    output_.push_raw("HTTP/1.1 100 Continue\r\n\r\n");
}

void Http1Server::refuse(const error_code& error) {
  closing_ = true;
  keep_alive_ = false;
  int status = 400;
  if (error == http::error::body_limit) status = 413;
  if (error == http::error::header_limit) status = 431;
  if (status != 400) report_limit(status == 413 ? "body_size" : "header_size");
  worker_.shared().debug("invalid-http-request", {{"error", error.message()}});
  if (const auto exchange = std::exchange(exchange_, nullptr)) exchange->disconnect();
  drop_source();
  if (std::exchange(streaming_, false)) return worker_.loop().flush_soon(connection_);
  respond(plain_response(status));
}

void Http1Server::dispatch() {
  kept_bytes_ = 0;
  progress.restart(worker_.loop().now());
  auto& message = parser_->get();
  HttpRequest request;
  request.body_continues = body_continues_ = !parser_->is_done();
  request.method = message.method_string();
  request.target = message.target();
  request.client = remote_.address;
  request.has_tls = remote_.has_tls;
  for (const auto& field : message) {
    request.headers.emplace_back(raft::lower_case(std::string(field.name_string())), field.value());
  }
  if (auto absolute = split_absolute_target(request.target)) {
    request.target = std::move(absolute->target);
    // First, so that it has precedence over the header.
    request.headers.emplace(request.headers.begin(), "host", std::move(absolute->host));
  }
  keep_alive_ = message.keep_alive() && !closing_;
  head_only_ = message.method() == http::verb::head;
  chunked_ = message.version() >= 11;
  if (!body_continues_) request.body = std::move(message.body());
  const HttpHandler& handler = worker_.shared().http;
  exchange_ = std::make_shared<HttpExchangeImpl>(static_cast<HttpResponseWriter&>(*this),
                                                 worker_.loop().inbox(), account_);
  request.exchange = exchange_;
  if (!handler) return exchange_->answer(plain_response(404));
  served_bytes_ = request.body.size();
  handler(std::move(request),
          [exchange = exchange_](HttpResponse response) { exchange->answer(std::move(response)); });
}

void Http1Server::respond(HttpResponse response) {
  const bool keep = keep_alive_ && !closing_ && !body_continues_;
  write_head(response, "Content-Length: " + std::to_string(response.body.size()) + "\r\n", keep);
  if (!head_only_) output_.push_raw(std::move(response.body));
  end_response();
}

void Http1Server::end_response() {
  if (exchange_) exchange_->complete();
  exchange_.reset();
  drop_source();
  connection_.on_call();
  worker_.loop().flush_soon(connection_);
  closing_ = closing_ || !keep_alive_ || body_continues_;
  if (!closing_) next_request();
}

/// `framing` is the header line that tells how the body ends; empty if the end of the connection ends it.
void Http1Server::write_head(const HttpResponse& response, const std::string& framing, bool keep) {
  std::string head = "HTTP/1.1 " + std::to_string(response.status) + ' ' +
                     std::string(http_reason(response.status)) + "\r\n";
  if (!response.content_type.empty()) head += "Content-Type: " + response.content_type + "\r\n";
  head += "Date: " + current_http_date() + "\r\n" + framing;
  for (const auto& [name, value] : response.headers) head += name + ": " + value + "\r\n";
  if (!keep) head += "Connection: close\r\n";
  output_.push_raw(head + "\r\n");
}

void Http1Server::begin(const HttpResponse& head) {
  served_bytes_ = 0;
  streaming_ = true;
  if (head.status == 101) {
    is_upgraded_ = body_continues_ = true;
    chunked_ = false;
  }
  keep_alive_ = keep_alive_ && chunked_;
  write_head(head, chunked_ ? "Transfer-Encoding: chunked\r\n" : "", keep_alive_ || is_upgraded_);
  stream(head.body);
}

void Http1Server::announce_chunk(std::size_t bytes) {
  RAFT_CHECK(chunk_bytes_left_ == 0);
  if (!chunked_ || head_only_ || bytes == 0) return;
  output_.push_raw(raft::format_hex(bytes) + "\r\n");
  chunk_bytes_left_ = bytes;
}

void Http1Server::stream(std::string_view piece) {
  if (!piece.empty() && !head_only_) {
    if (chunk_bytes_left_ == 0) announce_chunk(piece.size());
    output_.push_raw(std::string(piece));
    if (chunked_) {
      RAFT_CHECK(piece.size() <= chunk_bytes_left_);
      chunk_bytes_left_ -= piece.size();
      if (chunk_bytes_left_ == 0) output_.push_raw("\r\n");
    }
  }
  count_memory();
  worker_.loop().flush_soon(connection_);
}

void Http1Server::finish_stream() {
  RAFT_CHECK(chunk_bytes_left_ == 0);
  if (chunked_ && !head_only_) output_.push_raw("0\r\n\r\n");
  streaming_ = false;
  end_response();
}

void Http1Server::on_connection_lost() {
  if (std::exchange(lost_, true)) return;
  if (const auto exchange = std::exchange(exchange_, nullptr)) exchange->disconnect();
  closing_ = true;
  output_.clear();
  input_.clear();
  parser_.emplace();
  drop_source();
  unlink();
}

void Http1Server::end() {
  closing_ = true;
  if (exchange_ && exchange_->stop()) return;
  if (streaming_) {
    // Without the last chunk, the client notices that the response is incomplete.
    streaming_ = false;
    if (const auto exchange = std::exchange(exchange_, nullptr)) exchange->disconnect();
    worker_.loop().flush_soon(connection_);
  } else if (const auto exchange = exchange_) {
    respond(plain_response(503));
  }
}

}  // namespace

std::unique_ptr<Protocol> make_http1_server(ServerWorker& worker, ServerConnection& connection) {
  return std::make_unique<Http1Server>(worker, connection);
}

}  // namespace kv::rpc
