// A gRPC client. Each channel is one HTTP/2 connection to one endpoint, or one to a server in this process,
// and carries any number of concurrent calls.
#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "libkv/export.h"
#include "libkv/rpc/metadata.h"
#include "libkv/rpc/status.h"
#include "libraft/base/result.h"

namespace kv::rpc {

class LocalConnection;

struct ClientTlsOptions {
  std::string trusted_ca_file;  ///< empty: the system's certificate authorities
  std::string cert_file;        ///< the client's certificate; empty: none
  std::string key_file;
  bool skip_verify = false;
  /// If there are any, the server's certificate must have one of these URIs instead of the host. See
  /// raft::TlsOptions::allowed_uris.
  std::vector<std::string> allowed_uris = {};
};

struct ChannelOptions {
  std::string host;
  std::uint16_t port = 0;
  std::string unix_path;  ///< path of a unix socket, instead of host and port
  std::optional<ClientTlsOptions> tls;
  std::chrono::milliseconds connect_timeout{2000};
  std::size_t receive_message_bytes_max = 2147483647;
  /// While calls are open, the client sends a ping if it has received nothing for keepalive_interval, and
  /// closes the connection if it then receives nothing for twice keepalive_timeout. By default, etcd servers
  /// disconnect clients that ping more often than every 5 seconds.
  std::chrono::milliseconds keepalive_interval{10000};
  std::chrono::milliseconds keepalive_timeout{6000};
  /// If set, it is called instead of connecting to an address, and TLS is not used. See
  /// Server::connect_locally().
  std::function<raft::Result<std::shared_ptr<LocalConnection>>()> connect_locally = nullptr;
};

struct CallOptions {
  std::optional<std::chrono::milliseconds>
      timeout;  ///< sent to the server as grpc-timeout, and enforced by the client too
  Metadata metadata;
  /// Optional. Called on the event loop's thread whenever a part of a message is sent or received.
  std::function<void()> on_progress = nullptr;
  /// The same only for parts that are received. Sending succeeds even if the server has vanished.
  std::function<void()> on_received = nullptr;
  /// Lowers ChannelOptions::receive_message_bytes_max for this call.
  std::optional<std::size_t> receive_message_bytes_max = std::nullopt;
};

struct UnaryResult {
  Status status;
  std::string response;
  /// False if the server has certainly not processed the request: there was no connection, or the server
  /// refused the request.
  bool sent = false;
};

/// The client's side of a streaming call. The methods are thread-safe. Callbacks run on the event loop's
/// thread.
class ClientStream {
 public:
  virtual ~ClientStream() = default;
  virtual void send(std::string message) = 0;
  virtual void half_close() = 0;
  virtual void cancel() = 0;
};

struct StreamEvents {
  std::function<void(std::string message)> on_message;
  std::function<void(Status status)> on_done;
};

/// A thread that serves any number of channels.
class ClientLoop {
 public:
  KV_EXPORT static std::unique_ptr<ClientLoop> create();
  virtual ~ClientLoop() = default;  ///< cancels all calls and joins the thread
};

class Channel {
 public:
  /// Connects and waits until the connection is ready, for at most connect_timeout. The host name is resolved
  /// anew each time, and its addresses are tried in order until a server answers. If none does, the error is
  /// kUnavailable and contains the reasons.
  KV_EXPORT static raft::Result<std::shared_ptr<Channel>> connect(ClientLoop& loop, ChannelOptions options);
  virtual ~Channel() = default;

  /// Starts a unary call. `done` is called exactly once, on the event loop's thread.
  virtual void unary(std::string_view path, std::string request, CallOptions options,
                     std::function<void(UnaryResult)> done) = 0;
  /// Makes a unary call and waits for the response. Must not be called on the event loop's thread. A server
  /// in this process may serve the call on the calling thread.
  virtual UnaryResult call(std::string_view path, std::string request, CallOptions options) = 0;
  virtual std::shared_ptr<ClientStream> stream(std::string_view path, CallOptions options,
                                               StreamEvents events) = 0;
  /// False once the connection is lost, or accepts no more calls. Channels do not reconnect.
  [[nodiscard]] virtual bool connected() const = 0;
  /// Like call(), but cancels the call when `stop` is requested.
  virtual UnaryResult cancellable_call(std::string_view path, std::string request, CallOptions options,
                                       const std::stop_token& /*stop*/) {
    return call(path, std::move(request), std::move(options));
  }
  /// Like unary(), but returns a function that cancels the call.
  virtual std::function<void()> start_call(std::string_view path, std::string request, CallOptions options,
                                           const std::function<void(UnaryResult)>& done) = 0;
};

}  // namespace kv::rpc
