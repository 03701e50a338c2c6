// A plain HTTP request over HTTP/2.
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "libkv/rpc/http/http_exchange.h"
#include "libkv/rpc/http/http_text.h"
#include "libkv/rpc/http2/h2_server.h"
#include "libkv/rpc/server.h"
#include "libraft/base/text.h"

namespace kv::rpc {
namespace {

/// HTTP/2 requires header names in lower case. `texts` owns the converted ones, the status and the date.
std::vector<Header> header_list(const HttpResponse& response, std::vector<std::string>& texts) {
  texts = {std::to_string(response.status), current_http_date()};
  texts.reserve(texts.size() + response.headers.size());
  std::vector<Header> headers{
      {":status", texts[0]}, {"content-type", response.content_type}, {"date", texts[1]}};
  for (const auto& [name, value] : response.headers) {
    texts.push_back(raft::lower_case(name));
    headers.push_back({texts.back(), value, false, false});
  }
  return headers;
}

/// Used on the event loop's thread only. The handler may answer on any thread.
class H2HttpStream final : public ServerStream, private HttpResponseWriter {
 public:
  explicit H2HttpStream(H2Server& server) : server_(server) {}

  void open(RequestHead& head) override {
    request_.method = head.method();
    is_head_ = request_.method == "HEAD";
    request_.target = head.path();
    request_.headers = std::move(head.metadata());
    // First, because it has precedence over a header of this name (RFC 9113 section 8.3.1).
    if (!head.authority().empty())
      request_.headers.emplace(request_.headers.begin(), "host", head.authority());
    request_.client = server_.connection_info()->remote.address;
    request_.has_tls = server_.connection_info()->remote.has_tls;
    if (!head.content_type().empty()) request_.headers.emplace_back("content-type", head.content_type());
    if (!head.timeout_text().empty()) request_.headers.emplace_back("grpc-timeout", head.timeout_text());
    if (head.too_large()) return respond(plain_response(431));
    content_length_ = head.content_length();
    const auto is_streamed = server_.worker().options().has_streamed_body;
    has_streamed_body_ = request_.body_continues =
        is_streamed != nullptr && is_streamed(request_.target) && !content_length_;
    if (has_streamed_body_) server_.run_handler(*this, [this] { serve(); });
  }

 private:
  void on_data(std::string_view bytes) override {
    if (answered_ && !exchange_) return server_.session().consume(*this, bytes.size());
    if (has_streamed_body_) {
      unread_body_.append(bytes);
      resume_body();
    } else {
      if (content_length_ && request_.body.size() + bytes.size() > *content_length_)
        return server_.reset_malformed(*this, "a body is longer than its content-length");
      const std::size_t limit = server_.worker().options().http_body_bytes_max;
      if (request_.body.size() + bytes.size() > limit) return refuse_at_limit("body_size", 413);
      request_.body.append(bytes);
      if (request_.body.size() > kRequestWindowBytes / 2) server_.expect_request(*this, limit);
    }
    if (!server_.hold_request(*this, held_bytes + bytes.size())) refuse_at_limit("request_memory", 429);
  }

  void on_peer_end() override {
    has_request_ended_ = true;
    if (has_streamed_body_) {
      has_unread_end_ = true;
      resume_body();
    } else if (!answered_) {
      if (content_length_ && request_.body.size() < *content_length_)
        return server_.reset_malformed(*this, "a body is shorter than its content-length");
      server_.run_handler(*this, [this] { serve(); });
    }
  }

  void on_closed() override { abandon(); }

  void resume_input() override {
    const auto exchange = exchange_;
    if (!exchange || !exchange->wants_body() || (unread_body_.empty() && !has_unread_end_)) return;
    const std::string piece = std::exchange(unread_body_, {});
    server_.session().consume(*this, piece.size());
    static_cast<void>(server_.hold_request(*this, held_bytes - piece.size()));
    exchange->on_body(piece, std::exchange(has_unread_end_, false));
    server_.flush();  // sends the window update
  }

  [[nodiscard]] bool awaits_request() const override {
    if (has_request_ended_) return false;
    return !has_streamed_body_ || (kept_bytes_ > 0 && exchange_ && exchange_->wants_body());
  }
  [[nodiscard]] bool hold_request(std::size_t bytes) override {
    if (bytes > 0) server_.worker().stalls().watch(*this);
    return server_.hold_request(*this, held_bytes + bytes - std::exchange(kept_bytes_, bytes));
  }
  Holding review() override { return server_.review(*this); }
  void give_up(std::string_view limit) override { server_.give_up(*this, limit); }
  void on_source_changed() override { server_.on_source_changed(*this); }

  void abandon() override {
    answered_ = true;
    server_.drop_tasks(*this);
    if (const auto exchange = std::exchange(exchange_, nullptr)) exchange->disconnect();
  }

  void on_shutdown() override {
    if (exchange_ && exchange_->stop()) return;
    if (answered_ && exchange_) return server_.session().reset(id, H2Error::kCancel);
    respond(plain_response(503));
  }

  void on_output_taken(std::size_t count) override {
    server_.output_taken(*this, count);
    if (exchange_) exchange_->on_sent(count);
  }

  void respond(HttpResponse response) override {
    if (const auto exchange = std::exchange(exchange_, nullptr)) exchange->complete();
    if (std::exchange(answered_, true)) return;
    server_.drop_tasks(*this);
    const std::string length = std::to_string(response.body.size());
    std::vector<std::string> texts;
    std::vector<Header> headers = header_list(response, texts);
    headers.push_back({"content-length", length});
    if (is_head_ || response.body.empty()) {
      server_.session().respond_without_body(id, headers);
    } else {
      server_.output_queued(*this, response.body.size());
      output.push_raw(std::move(response.body));
      output_ended = true;
      server_.session().respond(*this, headers);
    }
    server_.flush();
  }

  void begin(const HttpResponse& head) override {
    if (std::exchange(answered_, true)) return;
    std::vector<std::string> texts;
    server_.set_kind(*this, OutputShare::Kind::kStream);
    server_.session().respond(*this, header_list(head, texts));
    stream(head.body);
  }

  void stream(std::string_view piece) override {
    if (!piece.empty()) {
      server_.output_queued(*this, piece.size());
      output.push_raw(std::string(piece));
      server_.session().resume(*this);
    }
    server_.flush();
  }

  void finish_stream() override {
    server_.drop_tasks(*this);
    output_ended = true;
    if (const auto exchange = std::exchange(exchange_, nullptr)) exchange->complete();
    server_.session().resume(*this);
    server_.flush();
  }

  void run(Work&& task) override { server_.run(*this, std::move(task)); }
  void run_slow(SlowTask&& task) override { server_.run_slow(*this, std::move(task)); }
  void run_urgent(Work&& task) override { server_.run_urgent(*this, std::move(task)); }
  [[nodiscard]] bool congested() const override { return server_.congested(); }
  void report_limit(std::string_view limit) override { server_.report_limit(limit); }
  PacedCall& call() override { return *this; }
  ServerWorker& worker() override { return server_.worker(); }
  void resume_body() override { server_.resume_input_later(*this); }

  void serve() {
    if (answered_) return;
    const HttpHandler& handler = server_.worker().shared().http;
    if (!handler) return respond(plain_response(404));
    exchange_ = std::make_shared<HttpExchangeImpl>(static_cast<HttpResponseWriter&>(*this),
                                                   server_.connection_info()->inbox,
                                                   server_.connection_info()->account);
    request_.exchange = exchange_;
    // `this` is still valid when the handler answers: the StreamTable owns the stream until it is closed, and
    // on_closed() notifies the exchange.
    handler(std::move(request_),
            [exchange = exchange_](HttpResponse response) { exchange->answer(std::move(response)); });
  }

  void refuse_at_limit(std::string_view limit, int status) {
    server_.report_limit(limit);
    if (!answered_ && !exchange_) return respond(plain_response(status));
    abandon();
    server_.session().reset(id, H2Error::kInternal);
  }

  H2Server& server_;     // not used after on_closed()
  HttpRequest request_;  // until it is moved to the handler
  std::optional<std::uint64_t> content_length_;
  bool is_head_ = false;
  std::shared_ptr<HttpExchangeImpl>
      exchange_;  // shared with the handler; null unless the handler is answering
  bool has_streamed_body_ = false;
  std::string unread_body_;     // of a streamed body: what the handler has not got yet
  std::size_t kept_bytes_ = 0;  // what it has got, and keeps
  bool has_unread_end_ = false;
  bool has_request_ended_ = false;
  bool answered_ = false;
};

}  // namespace

std::shared_ptr<ServerStream> make_h2_http_stream(H2Server& server) {
  return std::make_shared<H2HttpStream>(server);
}

}  // namespace kv::rpc
