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
#include "libkv/rpc/http2/h2_stream.h"
#include "libkv/rpc/loop/loop.h"
#include "libkv/rpc/loop/timer_wheel.h"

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
  ~ClientCall() override;

  // ClientStream: thread-safe.
  void send(std::string message) override;
  void half_close() override;
  void cancel() override;

  /// Sends the request, or finishes the call with an error.
  void start();

  // Called by the connection.
  void on_header(std::string_view name, std::string_view value);
  void on_headers_end();
  void on_data(std::string_view bytes);
  void on_peer_end();
  void on_stream_closed(std::uint32_t h2_error);
  void on_sent() { sent_ = true; }
  /// Finishes the call because the connection was lost or the event loop ends.
  void fail(Status status);

  [[nodiscard]] bool finished() const { return finished_; }

 private:
  void deliver(InboxItem&& item) override;
  void on_timer() override;
  bool submit_trailers() override { return false; }
  void on_output_taken(std::size_t) override {}

  void pass_to_loop(InboxItem&& item);
  void submit();
  void push_output(std::string message);
  void end_output();
  void abort(Status status);
  void handle_message(std::string message);
  void finish(Status status);
  [[nodiscard]] Status final_status() const;

  // Not changed after construction, except that finish() resets the callbacks.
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
