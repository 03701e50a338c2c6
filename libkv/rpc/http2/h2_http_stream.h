// A plain HTTP request over HTTP/2 (ETCD_API.md#connections). It is served by the same handler as HTTP/1.1
// requests.
#pragma once

#include <array>
#include <memory>
#include <string>

#include "libkv/rpc/http/http_exchange.h"
#include "libkv/rpc/http/request_head.h"
#include "libkv/rpc/http2/h2_server.h"
#include "libkv/rpc/http2/server_stream.h"
#include "libkv/rpc/server.h"

namespace kv::rpc {

/// Used on the event loop's thread only. The handler may answer on any thread.
class H2HttpStream final : public ServerStream,
                           private HttpResponseWriter,
                           public std::enable_shared_from_this<H2HttpStream> {
 public:
  explicit H2HttpStream(H2Server& server) : server_(&server) {}

  void open(RequestHead& head);

 private:
  void on_data(std::string_view bytes) override;
  void on_peer_end() override;
  void on_closed() override;
  void resume_input() override;
  [[nodiscard]] bool has_more_pieces() const override { return exchange_ && share.reserved > 0; }
  void abandon() override;
  void on_shutdown() override;
  bool submit_trailers() override { return false; }
  void on_output_taken(std::size_t count) override;

  void respond(HttpResponse response) override;
  void begin(const HttpResponse& head) override;
  void stream(std::string_view piece, std::size_t counted) override;
  void finish_stream() override;
  void run(Work&& task) override { server_->run(*this, std::move(task)); }
  void run_slow(Work&& task) override { server_->run_slow(*this, std::move(task)); }
  void run_urgent(Work&& task) override { server_->run_urgent(*this, std::move(task)); }
  [[nodiscard]] bool congested() const override { return server_->congested(); }
  void report_limit(std::string_view limit) override { server_->report_limit(limit); }
  void await_reader() override { server_->reserve(*this, kPieceBytes); }
  void resume_body() override { server_->resume_input_later(*this); }
  void serve();
  void refuse_at_limit(std::string_view limit, int status);

  H2Server* server_;  // null after the stream was closed
  HttpRequest request_;
  std::shared_ptr<HttpExchangeImpl>
      exchange_;  // shared with the handler; null unless the handler is answering
  bool has_streamed_body_ = false;
  std::string unread_body_;  // of a streamed body: what the handler has not got yet
  bool has_unread_end_ = false;
  bool answered_ = false;
  std::size_t streamed_ = 0;  // queued bytes of a response that is sent in pieces
};

}  // namespace kv::rpc
