// One gRPC call of a client.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "libkv/rpc/client.h"
#include "libkv/rpc/grpc/grpc_frame.h"
#include "libkv/rpc/http2/h2_session.h"
#include "libkv/rpc/loop/loop.h"

namespace kv::rpc {

class ClientConnection;

/// The parameters of a call and its callbacks.
struct ClientRequest {
  std::string path;
  CallOptions options;
  std::string message;                        ///< of a unary call
  std::function<void(UnaryResult)> done;      ///< of a unary call
  std::optional<StreamEvents> stream_events;  ///< of a streaming call
};

/// Used on the event loop's thread, except for the methods of ClientStream, which are thread-safe.
class ClientCall final : public ClientStream,
                         public InboxReceiver,
                         public H2Stream,
                         public Timer,
                         public std::enable_shared_from_this<ClientCall> {
 public:
  ClientCall(std::shared_ptr<ClientConnection> connection, ClientRequest request,
             std::size_t message_bytes_max);

  // ClientStream: thread-safe.
  void send(std::string message) override { pass_to_loop(SendMessage{std::move(message)}); }
  void half_close() override { pass_to_loop(HalfClose{}); }
  void cancel() override { pass_to_loop(CancelCall{}); }

  /// Sends the request, or finishes the call with an error.
  void start() { pass_to_loop(StartCall{}); }

  // Called by the connection.
  void on_header(std::string_view name, std::string_view value);
  void on_headers_end();
  void on_data(std::string_view bytes) override;
  void on_peer_end() override;
  void on_stream_closed(std::uint32_t h2_error);
  void on_request_sent() override { sent_ = true; }
  /// Finishes the call without telling the server. Further calls have no effect.
  void finish(Status status);

 private:
  void deliver(InboxItem&& item) override;
  void on_timer() override { abort({Code::kDeadlineExceeded, "context deadline exceeded"}); }
  void on_output_taken(std::size_t) override {}

  void pass_to_loop(InboxItem&& item);
  void submit();
  void abort(Status status);
  void handle_message(std::string message);
  [[nodiscard]] Status final_status() const;

  // Not changed after construction, except by submit() and finish().
  std::shared_ptr<ClientConnection> connection_;  // keeps the connection open as long as there are calls
  ClientRequest request_;
  std::string timeout_text_;

  FrameReader reader_;
  std::string response_;
  std::string http_status_;
  std::string content_type_;
  std::optional<Code> code_;
  std::string message_;
  bool started_ = false;   // the HTTP/2 stream is open
  bool sent_ = false;      // the server may have received the request
  bool received_ = false;  // the response of a unary call has arrived
  bool finished_ = false;
};

}  // namespace kv::rpc
