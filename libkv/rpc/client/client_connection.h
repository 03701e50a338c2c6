// The client's side of an HTTP/2 connection, and the gRPC calls on it.
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <future>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "libkv/rpc/client.h"
#include "libkv/rpc/client/client_socket.h"
#include "libkv/rpc/grpc/grpc_frame.h"
#include "libkv/rpc/http2/h2_session.h"
#include "libkv/rpc/http2/keepalive.h"
#include "libkv/rpc/loop/loop.h"
#include "libkv/rpc/loop/transport.h"

namespace kv::rpc {

class ClientConnection;
class ClientLoopImpl;

/// What a ClientLoop owns, and ends when it is destroyed.
class LoopUser {
 public:
  virtual ~LoopUser() = default;
  /// Finishes all calls with `status`, and removes this object from the event loop.
  virtual void disconnect(Status status) = 0;
};

inline Status loop_ended() {
  return {Code::kCancelled, "the client loop has ended"};
}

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
  ClientCall(std::shared_ptr<ClientConnection> connection, ClientRequest request);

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
  void on_output_taken(std::size_t) override { report_progress(); }
  void report_progress() const {
    if (!finished_ && request_.options.on_progress) request_.options.on_progress();
  }

  void pass_to_loop(InboxItem&& item);
  void submit();
  void abort(Status status);
  void handle_message(std::string message);
  [[nodiscard]] Status final_status() const;
  [[nodiscard]] std::size_t message_bytes_max() const;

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
  bool sent_ = false;      // the server may have received the request
  bool received_ = false;  // the response of a unary call has arrived
  bool finished_ = false;
};

/// The server's host name, for requests and for the verification of certificates; "localhost" for unix
/// sockets.
std::string host_of(const ChannelOptions& options);
/// The server's address in error messages.
std::string name_of(const ChannelOptions& options);

/// The event loop owns a connection until it is lost. Used on the event loop's thread, except for inbox(),
/// connected() and receive_message_bytes_max(), which are thread-safe.
class ClientConnection final : public Flushable, public LoopUser, private TransportEvents, private H2Events {
 public:
  ClientConnection(ClientLoopImpl& client_loop, ChannelOptions options,
                   std::shared_ptr<SocketTransport> transport);

  /// The result is OK when the server's SETTINGS frame arrives, or says why the connection has failed before
  /// that. Called once, on any thread, before start().
  std::future<Status> ready() { return ready_->get_future(); }
  /// The cause of a failure that ready() has reported. Any thread may call it after that.
  [[nodiscard]] raft::Cause cause() const { return cause_; }
  /// Closes the connection unless that frame has arrived.
  void end_handshake() {
    if (ready_) disconnect({Code::kUnavailable, "the server did not respond in time"});
  }
  /// False if the connection was lost, has no more stream IDs, or if the server announced that it will close
  /// it.
  [[nodiscard]] bool connected() const { return connected_.load(std::memory_order_acquire); }

  void start();
  /// No further calls will be started. The connection is closed when all open calls have finished.
  void release();
  void disconnect(Status status) override;
  void flush() override;

  // Used by calls.
  [[nodiscard]] const std::shared_ptr<Inbox>& inbox() const { return inbox_; }
  [[nodiscard]] Loop& loop() { return loop_; }
  [[nodiscard]] std::size_t receive_message_bytes_max() const { return options_.receive_message_bytes_max; }
  /// Returns the headers that all requests have; the caller may append others. `path` must outlive the
  /// stream. The result is valid until the next call of this function.
  std::vector<Header>& common_headers(std::string_view path);
  /// Returns false if the connection accepts no more requests.
  bool submit(const std::shared_ptr<ClientCall>& call, std::span<const Header> headers);
  void resume(ClientCall& call);
  void consume(ClientCall& call, std::size_t bytes) { session_.consume(call, bytes); }
  void reset(std::int32_t id);
  /// Why submit() has failed.
  [[nodiscard]] const Status& lost_status() const { return lost_status_; }

 private:
  // TransportEvents
  void on_ready() override;
  void on_bytes(std::string_view bytes) override;
  void on_writable() override { loop_.flush_soon(*this); }
  void on_closed(std::string_view reason) override;
  // H2Events
  void on_header(H2Stream* stream, std::string_view name, std::string_view value) override;
  void on_headers_end(std::int32_t id, H2Stream* stream, bool trailers) override;
  void on_stream_closed(H2Stream& stream, std::uint32_t error) override;
  void on_settings() override { notify_ready({}); }
  void on_goaway(std::uint32_t error, std::string_view text) override;
  void on_violation(std::string_view what) override { violation_ = what; }

  [[nodiscard]] Status unavailable(const std::string& why) const {
    return {Code::kUnavailable, name_ + ": " + why};
  }
  void notify_ready(const Status& status);
  void check_keepalive();

  ClientLoopImpl& client_loop_;
  Loop& loop_;
  const std::shared_ptr<Inbox> inbox_;  // outlives the event loop
  const ChannelOptions options_;
  const std::string name_;  // the server's address in error messages
  const std::string authority_;
  std::atomic<bool> connected_ = true;

  std::shared_ptr<SocketTransport>
      transport_;  // shared with pending I/O operations; null after the connection was lost
  std::optional<std::promise<Status>> ready_{std::in_place};  // until it has its value
  raft::Cause cause_ = raft::Cause::kOther;
  H2Session session_;
  std::vector<Header> headers_;  // of the current request; a member to reuse its memory
  StreamTable<ClientCall> calls_;
  Keepalive keepalive_;
  CallbackTimer keepalive_timer_;
  bool ping_overdue_ = false;  // the response to a ping has not arrived in time
  std::string violation_;      // the last protocol error, for the status of open calls
  Status lost_status_ = unavailable("the server no longer accepts requests on this connection");
  bool lost_ = false;
  bool released_ = false;
};

/// The client's I/O thread and its connections. loop() and certificates() are thread-safe. All other
/// functions must be called on the event loop's thread.
class ClientLoopImpl final : public ClientLoop {
 public:
  ClientLoopImpl() : loop_("kv-rpc-client") {}

  ~ClientLoopImpl() override {
    loop_.stop([this] {
      has_ended_ = true;
      for (const auto& [address, user] : Users(users_)) user->disconnect(loop_ended());
    });
  }

  [[nodiscard]] Loop& loop() { return loop_; }
  [[nodiscard]] ClientCertificates& certificates() { return certificates_; }
  /// Returns false if the event loop is ending.
  bool add(const std::shared_ptr<LoopUser>& user) {
    return !has_ended_ && users_.emplace(user.get(), user).second;
  }
  void remove(LoopUser& user) {
    if (auto held = users_.extract(&user)) loop_.retire(std::move(held.mapped()));
  }

 private:
  using Users = std::unordered_map<LoopUser*, std::shared_ptr<LoopUser>>;  // shared with channels and calls

  ClientCertificates certificates_;
  Loop loop_;
  Users users_;
  bool has_ended_ = false;
};

}  // namespace kv::rpc
