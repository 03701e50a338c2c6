// A gRPC server over HTTP/2 that also serves HTTP/1.1 on the same port. It does not depend on the key-value
// store.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <expected>
#include <functional>
#include <limits>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "libkv/export.h"
#include "libkv/rpc/metadata.h"
#include "libkv/rpc/status.h"
#include "libraft/base/log_sink.h"
#include "libraft/base/result.h"
#include "libraft/socket/tls_options.h"

namespace kv::rpc {

class LocalConnection;

/// A response message that is made while it is sent. Used by one thread at a time.
class ResponsePieces {
 public:
  virtual ~ResponsePieces() = default;
  /// The size of the whole message; less than 2 GiB.
  [[nodiscard]] virtual std::size_t size() const = 0;
  /// The memory that this object keeps between two pieces.
  [[nodiscard]] virtual std::size_t memory_bytes() const = 0;
  /// Returns about `bytes` further bytes of the message; fewer or none if that would take long. Not called
  /// after size() bytes were returned.
  [[nodiscard]] virtual std::expected<std::string, Status> next(std::size_t bytes) = 0;
};

/// Long work in short steps. Each call makes one step, and returns how many bytes of memory the work needs in
/// all for the next one, or nothing if it is complete.
using Steps = std::function<std::optional<std::size_t>()>;

struct CallEnd {
  Code code = Code::kOk;
  std::chrono::nanoseconds took{0};
  std::size_t response_bytes = 0;
};

/// A gRPC call. It may outlive its connection; responses that are sent after the client disconnected are
/// dropped. Thread-safe.
class ServerCall {
 public:
  using Clock = std::chrono::steady_clock;

  virtual ~ServerCall() = default;

  /// The method, as "/package.Service/Method".
  [[nodiscard]] virtual std::string_view path() const = 0;
  [[nodiscard]] virtual const Metadata& metadata() const = 0;
  /// The deadline from grpc-timeout. When it expires, the call is finished with DeadlineExceeded
  /// automatically.
  [[nodiscard]] virtual std::optional<Clock::time_point> deadline() const = 0;
  /// The client's address, for example "127.0.0.1:40000". For unix sockets, it is the client's process, for
  /// example "unix:uid=1000,pid=4711".
  [[nodiscard]] virtual std::string_view peer() const = 0;
  /// The name in the client's verified certificate (TlsOptions::client_name). Empty if there is none, and for
  /// calls through the JSON gateway.
  [[nodiscard]] virtual std::string_view certificate_name() const = 0;
  /// Whether the client has reset the stream, the deadline has expired or the connection was lost.
  [[nodiscard]] virtual bool cancelled() const = 0;

  /// Queues a response message. Has no effect after finish().
  virtual void send(std::string message) = 0;
  /// The same for a message that consists of parts, which other calls may send too.
  virtual void send_parts(std::vector<std::shared_ptr<const std::string>> parts) {
    std::string message;
    for (auto& part : parts) message += *std::exchange(part, nullptr);
    send(std::move(message));
  }
  /// Finishes the call. Further calls have no effect.
  virtual void finish(Status status) = 0;
  /// Sends a message and finishes the call with status OK. Unary calls usually end with this.
  virtual void reply(std::string message) = 0;
  /// The same for a message in parts, which saves joining them.
  virtual void reply_parts(std::vector<std::shared_ptr<const std::string>> parts) {
    std::string message;
    for (auto& part : parts) message += *std::exchange(part, nullptr);
    reply(std::move(message));
  }
  /// The same for a large message, of which only a piece is in memory at a time.
  virtual void reply_in_pieces(const std::shared_ptr<ResponsePieces>& pieces) {
    std::string message;
    while (message.size() < pieces->size()) {
      auto piece = pieces->next(pieces->size());
      if (!piece) return finish(std::move(piece.error()));
      message += *piece;
    }
    reply(std::move(message));
  }
  /// Like finish(), if the reason is a limit of the server. Its name is counted and logged.
  virtual void finish_at_limit(std::string_view /*limit*/, Status status) { finish(std::move(status)); }
  /// Runs `work` on the thread of the call's connection. Tasks of a call run in the order in which they were
  /// posted. They are delayed while the client does not read its responses, and dropped if the call has
  /// finished.
  virtual void post(std::function<void()> work) = 0;
  /// Like post(), for work that sends little. It does not wait for large responses, nor for tasks of post().
  virtual void post_urgent(std::function<void()> work) { post(std::move(work)); }
  /// Runs `work`, which takes long, on another thread. Of the tasks of a connection, one runs at a time; like
  /// those of post(), they wait while the client does not read its responses, and are dropped if the call has
  /// finished.
  virtual void post_slow(std::function<void()> work) = 0;
  /// The size of the queued responses that HTTP/2 flow control does not allow to be sent yet.
  [[nodiscard]] virtual std::size_t queued_bytes() const = 0;
  /// Whether tasks of post() wait at present. A handler should then leave a large response to such a task.
  /// Must be called on the connection's thread.
  [[nodiscard]] virtual bool congested() const { return false; }
  /// False if the connection's thread is that of the client (ServerOptions::never_blocks). What may wait for
  /// a disk must then be left to a task of post(). Must be called on the connection's thread.
  [[nodiscard]] virtual bool may_block() const { return true; }
  /// While `paused` is true, the StreamHandler gets no messages, and flow control makes the client wait. Must
  /// be called on the connection's thread.
  virtual void pause_requests(bool /*paused*/) {}
  /// Like post_slow(), but other tasks run between the steps, and a step waits only if it needs much memory.
  virtual void post_sliced(Steps steps) {
    post_slow([steps = std::move(steps)] {
      while (steps()) continue;
    });
  }
  /// Whether clients have left so much unread that a handler should make little of its response in advance.
  [[nodiscard]] virtual bool is_memory_short() const { return false; }
  /// The handler keeps so much memory until the call finishes.
  virtual void hold_memory(std::size_t /*bytes*/) {}
  /// The handler keeps data until the response is made. Once `is_outdated` returns true, on the connection's
  /// thread, pieces and tasks no longer wait for the client. If there is no memory for that, a client that
  /// has stopped reading loses the call. A stream instead lets go of the data by itself, at the latest when
  /// it has queued `final_bytes`; other calls pass 0.
  virtual void hold_data(const std::function<bool()>& /*is_outdated*/, std::size_t /*final_bytes*/) {}
  /// This stream ends by itself, so Server::drain() waits for it as for a unary call. Must be called on the
  /// connection's thread.
  virtual void delay_stop() {}
  /// Like finish(), for a call that may be repeated. A streaming call that has had no response is reset with
  /// HTTP/2's REFUSED_STREAM instead. gRPC libraries then repeat it once by themselves, and report a second
  /// refusal as Unavailable, with a text of their own.
  virtual void finish_for_retry(Status status) { finish(std::move(status)); }
  /// Unless this call has had a response, its connection takes no further calls, and the client is told after
  /// `pause` to open a new one. Calls that are open go on.
  virtual void retire_connection(std::chrono::milliseconds /*pause*/) {}

  /// Optional. The handler can set it, and it is called when the call ends, both on the connection's thread.
  std::function<void(const ServerCall&, const CallEnd&)> on_end;
};

using CallPtr = std::shared_ptr<ServerCall>;  // shared by the connection and the code that answers the call

/// Handles a unary call. Called on the connection's thread with the whole request message, which is valid
/// until the handler returns.
using UnaryHandler = std::function<void(const CallPtr&, std::string_view request)>;

/// Handles the requests of one streaming call. Called on the connection's thread, in order.
class StreamHandler {
 public:
  virtual ~StreamHandler() = default;
  virtual void on_message(std::string_view message) = 0;
  /// The client sends no more messages.
  virtual void on_half_close() = 0;
  /// The call has ended: it was finished or reset, its deadline expired, or the connection was lost. Always
  /// the last function that is called.
  virtual void on_done() = 0;
};

/// Creates the handler of a streaming call.
using StreamFactory = std::function<std::unique_ptr<StreamHandler>(const CallPtr&)>;

/// Observes the calls of one method, for metrics. Must be thread-safe.
class MethodObserver {
 public:
  virtual ~MethodObserver() = default;
  virtual void started() {}
  /// Called for each message from the client, and for each message to the client.
  virtual void received() {}
  virtual void sent() {}
  /// The call has ended, `took` after its start.
  virtual void handled(Code /*code*/, std::chrono::nanoseconds /*took*/) {}
};

struct Method {
  std::string path;
  UnaryHandler unary;  ///< either `unary` or `stream` is set
  StreamFactory stream;
  MethodObserver* observer = nullptr;  ///< not owned; never null after the method was registered
};

struct HttpResponse {
  int status = 200;
  std::string content_type = "text/plain; charset=utf-8";
  std::string body;
  Metadata headers;
};

/// Sends the response to an HTTP request in pieces: call begin(), then write() any number of times, then
/// end(). Data that is written after the client disconnected is dropped. Thread-safe, unless stated
/// otherwise.
class HttpExchange {
 public:
  virtual ~HttpExchange() = default;

  /// Sends the status and headers. head.body is the first piece of the body.
  virtual void begin(HttpResponse head) = 0;
  virtual void write(std::string piece) = 0;
  virtual void end() = 0;
  /// The size of the pieces that were not sent yet.
  [[nodiscard]] virtual std::size_t queued_bytes() const = 0;
  /// Runs `work` on the connection's thread, after the earlier pieces of the response were queued.
  virtual void post(std::function<void()> work) = 0;
  /// See ServerCall::post_slow().
  virtual void post_slow(std::function<void()> work) = 0;
  /// Calls `closed` on the connection's thread if the client disconnects before the response is complete;
  /// immediately if it already has. Must be called on that thread.
  virtual void on_closed(std::function<void()> closed) = 0;
  /// See the functions of ServerCall.
  virtual void post_urgent(std::function<void()> work) { post(std::move(work)); }
  [[nodiscard]] virtual bool congested() const { return false; }
  virtual void report_limit(std::string_view /*limit*/) {}
  /// Runs `work`, which writes the next piece, on another thread when most of the earlier ones were sent.
  virtual void post_next_piece(std::function<void()> work) { post_slow(std::move(work)); }
  /// With HTTP/1.1, each piece is a chunk. After this call, the next pieces, which must have exactly `bytes`
  /// in total, are one chunk.
  virtual void announce_chunk(std::size_t /*bytes*/) {}

  // For requests with HttpRequest::body_continues. Must be called on the connection's thread.
  using BodyReader = std::function<void(std::string_view piece, bool is_last)>;
  /// Calls `reader` on that thread with the pieces of the body as they arrive, until the response is
  /// complete.
  virtual void read_body(const BodyReader& /*reader*/) {}
  virtual void pause_body(bool /*paused*/) {}

  /// Like post_next_piece(). `work` is told how many bytes to write, of about `unmade_bytes` that are left.
  virtual void post_piece(std::size_t unmade_bytes, std::function<void(std::size_t)> work) {
    post_next_piece(std::bind_front(std::move(work), unmade_bytes));
  }
  /// See the functions of ServerCall.
  virtual void post_sliced(Steps steps) {
    post_slow([steps = std::move(steps)] {
      while (steps()) continue;
    });
  }
  [[nodiscard]] virtual bool is_memory_short() const { return false; }
  virtual void hold_memory(std::size_t /*bytes*/) {}
  virtual void hold_data(const std::function<bool()>& /*is_outdated*/, std::size_t /*final_bytes*/) {}
  /// Calls `expired` on the connection's thread if the response is not complete at that time. Must be called
  /// on that thread.
  virtual void set_deadline(std::chrono::steady_clock::time_point /*when*/,
                            const std::function<void()>& /*expired*/) {}
  /// See ServerCall::delay_stop().
  virtual void delay_stop() {}
  /// Server::drain() calls `end` instead of cutting the response off. Both happen on the connection's thread.
  virtual void on_stop(const std::function<void()>& /*end*/) {}
  /// The reader of read_body() keeps so many bytes that it cannot serve yet. Returns false if the requests of
  /// clients use too much memory, so that this one must be refused. Must be called on the connection's
  /// thread.
  [[nodiscard]] virtual bool hold_request(std::size_t /*bytes*/) { return true; }

  /// Sent after the headers that begin() gets. A handler can set them before it passes the request on.
  Metadata added_headers;
};

struct HttpRequest {
  std::string method;
  std::string target;  ///< path and query, not decoded
  std::string body;
  Metadata headers;      ///< "host" is also set for HTTP/2
  std::string client;    ///< see ServerCall::peer
  bool has_tls = false;  ///< whether the connection uses TLS
  /// Sends the response in pieces, instead of calling `answer`. Shared by the connection and the code that
  /// answers the request.
  std::shared_ptr<HttpExchange> exchange;
  /// `body` is empty, and HttpExchange::read_body() receives it. See ServerOptions::has_streamed_body.
  bool body_continues = false;
};

/// Handles a plain HTTP request. `answer` must be called exactly once, at any time and on any thread, unless
/// the response is sent with HttpRequest::exchange.
using HttpHandler = std::function<void(HttpRequest, std::function<void(HttpResponse)> answer)>;

using raft::TlsOptions;

struct ServerOptions {
  int io_threads = 0;  ///< 0: one for each CPU, at most 4
  std::size_t receive_message_bytes_max = 2097152;
  std::uint32_t concurrent_streams_max = 4294967295U;
  std::size_t connections_max = 65536;  ///< further connections are refused
  /// The same for the connections from one address (raft::source_of()). Unix domain sockets have no such
  /// limit.
  std::size_t connections_per_address_max = std::numeric_limits<std::size_t>::max();
  /// See raft::ListenerOptions::descriptors_max.
  int descriptors_max = std::numeric_limits<int>::max();
  std::size_t http_body_bytes_max = 2097152;
  /// The memory for the unread responses and incomplete requests of all clients. Above it, large responses
  /// wait.
  std::size_t queued_bytes_max = 536870912;
  /// A client that has made no progress for this time loses its call if the memory is needed, and its
  /// connection if a new one would otherwise be refused.
  std::chrono::milliseconds slow_reader_time{10000};
  /// From accept to the first SETTINGS frame or the headers of an HTTP/1.1 request; 0: no limit.
  std::chrono::milliseconds handshake_timeout{0};
  /// Pings at this interval never count as a flood. Only intervals below 5 ms make a difference.
  std::chrono::milliseconds keepalive_min_time{5000};
  std::chrono::milliseconds keepalive_interval{
      7200000};  ///< a ping is sent after this time without data from the client
  std::chrono::milliseconds keepalive_timeout{20000};  ///< time limit for the response to a ping
  /// Returns true for the targets of HTTP requests that are handled before their body has arrived, if they
  /// do not announce its length. Such a body has no limit of size or time. May be null.
  bool (*has_streamed_body)(std::string_view target) = nullptr;
  /// Returns true for the unary methods whose handlers and urgent tasks respect ServerCall::may_block(). A
  /// client in this process runs them on its own thread. May be null.
  bool (*never_blocks)(std::string_view path) = nullptr;
};

enum class ConnectionEvent : std::uint8_t {
  kOpened,
  kClosed,
  kRefused,
  kAddressRefused,  ///< precedes kRefused if the reason is connections_per_address_max
};

/// Observers of calls, bytes and connections, for metrics. All are optional.
struct ServerObserver {
  /// Called when a method is registered. Returns the method's observer, which must outlive the server.
  std::function<MethodObserver&(std::string_view path)> method;
  /// Called with the size of received and sent messages, on the threads of the connections.
  std::function<void(std::size_t received, std::size_t sent)> bytes;
  /// Called on the threads of the connections.
  std::function<void(ConnectionEvent)> connection;
  /// Called with the name of a limit because of which a call or a connection was ended, on the same threads.
  std::function<void(std::string_view limit)> limit = nullptr;
};

/// Methods must be registered first, then listen() called, then start(). The server owns its I/O threads.
/// Each connection is assigned to one of them.
class Server {
 public:
  KV_EXPORT static std::unique_ptr<Server> create(ServerOptions options, ServerObserver observer,
                                                  raft::LogSink log);
  virtual ~Server() = default;  ///< stops immediately, without a drain

  virtual void add_unary(std::string path, UnaryHandler handler) = 0;
  virtual void add_stream(std::string path, StreamFactory factory) = 0;
  /// Returns the method with this path, for callers that do not use gRPC; null if there is none. Valid as
  /// long as the server exists.
  [[nodiscard]] virtual const Method* find(std::string_view path) const = 0;
  /// Sets the handler for requests that are not gRPC. Without one, they get the status 404.
  virtual void set_http(HttpHandler handler) = 0;

  /// Binds all addresses of `host` and returns the port. If `port` is 0, a free one is chosen. If the port is
  /// in use, the error is kUnavailable and contains the address.
  virtual raft::Result<std::uint16_t> listen(const std::string& host, std::uint16_t port,
                                             std::optional<TlsOptions> tls) = 0;
  /// The same for a unix socket. Its file is removed when the server stops.
  virtual raft::Result<void> listen_unix(const std::string& path, std::optional<TlsOptions> tls) = 0;
  /// Starts to accept connections.
  virtual void start() = 0;
  /// Stops the server gracefully: refuses new connections and requests, waits until open unary calls are
  /// answered, for at most `limit`, ends the remaining calls with Unavailable "etcdserver: server stopped",
  /// and stops the threads.
  virtual void drain(std::chrono::milliseconds limit) = 0;
  /// Returns a connection for a client in this process; see ChannelOptions::connect_locally. It needs no
  /// listener, and the limits of connections do not refuse it. Thread-safe after start().
  virtual raft::Result<std::shared_ptr<LocalConnection>> connect_locally() = 0;
};

}  // namespace kv::rpc
