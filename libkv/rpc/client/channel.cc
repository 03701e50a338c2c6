// Establishes connections to a server, and implements Channel.
#include <future>
#include <utility>

#include "libkv/rpc/client/client_connection.h"
#include "libkv/rpc/client/client_socket.h"
#include "libkv/rpc/client/connect.h"
#include "libkv/rpc/local/local_connection.h"
#include "libkv/rpc/loop/transport.h"
#include "libraft/socket/stream.h"

namespace kv::rpc {
namespace {

constexpr const char* kClientProtocols = "\x02h2";  // in ALPN's format

/// Thread-safe.
class ChannelImpl final : public Channel {
 public:
  explicit ChannelImpl(std::shared_ptr<ClientConnection> connection) : connection_(std::move(connection)) {}
  ~ChannelImpl() override {
    connection_->inbox()->post([connection = connection_] { connection->release(); });
  }

  void unary(std::string_view path, std::string request, CallOptions options,
             std::function<void(UnaryResult)> done) override {
    start({std::string(path), std::move(options), std::move(request), std::move(done), std::nullopt});
  }
  UnaryResult call(std::string_view path, std::string request, CallOptions options) override {
    return cancellable_call(path, std::move(request), std::move(options), {});
  }

  UnaryResult cancellable_call(std::string_view path, std::string request, CallOptions options,
                               const std::stop_token& stop) override {
    std::promise<UnaryResult> promise;
    auto result = promise.get_future();
    const auto done = [&promise](UnaryResult outcome) { promise.set_value(std::move(outcome)); };
    const auto started =
        start({std::string(path), std::move(options), std::move(request), done, std::nullopt});
    const std::stop_callback cancel(stop, [&started] { started->cancel(); });
    return result.get();
  }

  std::function<void()> start_call(std::string_view path, std::string request, CallOptions options,
                                   const std::function<void(UnaryResult)>& done) override {
    auto started = start({std::string(path), std::move(options), std::move(request), done, std::nullopt});
    return [started = std::move(started)] { started->cancel(); };
  }

  std::shared_ptr<ClientStream> stream(std::string_view path, CallOptions options,
                                       StreamEvents events) override {
    return start({std::string(path), std::move(options), {}, nullptr, std::move(events)});
  }
  [[nodiscard]] bool connected() const override { return connection_->connected(); }

 private:
  std::shared_ptr<ClientCall> start(ClientRequest request) {
    auto call = std::make_shared<ClientCall>(connection_, std::move(request));
    call->start();
    return call;
  }

  std::shared_ptr<ClientConnection> connection_;  // shared with the event loop and with calls
};

raft::Result<std::shared_ptr<Channel>> connect_to(ClientLoopImpl& client_loop, const ChannelOptions& options,
                                                  const std::optional<raft::TlsContext>& tls,
                                                  raft::StreamSocket socket, SteadyClock::time_point limit,
                                                  const std::stop_token& stop) {
  const std::string where = name_of(options);
  auto stream = std::make_unique<raft::Stream>(std::move(socket));
  if (tls) stream->use_tls(*tls, host_of(options));
  auto transport = std::make_shared<SocketTransport>(client_loop.loop(), std::move(stream));
  auto connection = std::make_shared<ClientConnection>(client_loop, options, std::move(transport));
  std::future<Status> ready = connection->ready();
  const auto start = [&client_loop, connection] {
    client_loop.add(connection) ? connection->start() : connection->disconnect(loop_ended());
  };
  if (!client_loop.loop().inbox()->post(start)) {
    return raft::fail(raft::ErrorCode::kCancelled, where, "the client loop has ended");
  }
  const auto give_up = [&connection] {
    return connection->inbox()->post([connection] { connection->end_handshake(); });
  };
  const std::stop_callback cancel(stop, give_up);
  if (ready.wait_until(limit) != std::future_status::ready && !give_up())
    return raft::fail(raft::ErrorCode::kUnavailable, where, "the client loop has ended");
  const Status status = ready.get();
  if (!status.ok())
    return raft::fail(raft::ErrorCode::kUnavailable, where, status.message, connection->cause());
  return std::make_shared<ChannelImpl>(connection);  // not moved, because `cancel` may still use it
}

}  // namespace

std::unique_ptr<ClientLoop> ClientLoop::create() {
  return std::make_unique<ClientLoopImpl>();
}

raft::Result<std::shared_ptr<Channel>> Channel::connect(ClientLoop& loop, ChannelOptions options) {
  return connect_channel(loop, options, {});
}

raft::Result<std::shared_ptr<Channel>> connect_channel(ClientLoop& loop, const ChannelOptions& options,
                                                       const ConnectControl& control) {
  const auto connect_limit = SteadyClock::now() + options.connect_timeout;
  auto& client_loop = static_cast<ClientLoopImpl&>(loop);
  RETURN_IF_ERROR(client_loop.loop().prepare());
  client_loop.loop().start();
  if (options.connect_locally) {
    ASSIGN_OR_RETURN(auto connection, options.connect_locally());
    return make_local_channel(client_loop, options, std::move(connection));
  }
  auto& context = client_loop.loop().context();
  ASSIGN_OR_RETURN(const auto tls, client_loop.certificates().load(options, kClientProtocols));
  std::shared_ptr<Channel> channel;
  const auto attempt = [&](const ServerAddress& address,
                           SteadyClock::time_point limit) -> raft::Result<void> {
    control.step();
    ASSIGN_OR_RETURN(auto socket, connect_socket(context, address, name_of(options), limit, control.stop));
    control.step();
    ASSIGN_OR_RETURN(channel, connect_to(client_loop, options, tls, std::move(socket), limit, control.stop));
    return {};
  };
  control.step();
  RETURN_IF_ERROR(try_addresses(options, connect_limit, attempt, control.stop));
  return channel;
}

}  // namespace kv::rpc
