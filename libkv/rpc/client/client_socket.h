// How clients connect to a server. This header includes Asio, so only .cc files may include it.
#pragma once

#include <boost/asio/io_context.hpp>
#include <chrono>
#include <functional>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>

#include "libkv/rpc/client.h"
#include "libraft/base/result.h"
#include "libraft/socket/stream.h"

namespace kv::rpc {

using SteadyClock = std::chrono::steady_clock;
using ServerAddress = raft::StreamSocket::endpoint_type;

/// Loads a client's certificates anew for each connection. While the files cannot be used, as when a new
/// certificate has been written but not yet its key, it returns those of the last connection. Thread-safe.
class ClientCertificates {
 public:
  /// Returns nullopt if the options do not require TLS. `protocols` are those that ALPN negotiates, in its
  /// format, and the same in each call; null: none.
  raft::Result<std::optional<raft::TlsContext>> load(const ChannelOptions& options, const char* protocols);

 private:
  std::mutex mutex_;  // guards last_
  std::optional<std::pair<raft::TlsOptions, raft::TlsContext>> last_;
};

/// Runs `context` until its only operation has ended. At `limit`, closes the socket and returns false.
template <class Socket>
bool await_operation(boost::asio::io_context& context, Socket& socket, SteadyClock::time_point limit) {
  context.restart();
  context.run_until(limit);
  if (context.stopped()) return true;
  socket.close();
  context.run();  // runs the cancelled handler
  return false;
}

/// Connects on the calling thread until `limit` or a stop. Afterwards, the socket belongs to `context`.
raft::Result<raft::StreamSocket> connect_socket(boost::asio::io_context& context,
                                                const ServerAddress& address, const std::string& where,
                                                SteadyClock::time_point limit,
                                                const std::stop_token& stop = {});

/// Resolves the host name, and calls `attempt` with each of its addresses until it succeeds. `limit` is the
/// end of connect_timeout; each attempt gets its share of the time.
raft::Result<void> try_addresses(
    const ChannelOptions& options, SteadyClock::time_point limit,
    const std::function<raft::Result<void>(const ServerAddress&, SteadyClock::time_point)>& attempt,
    const std::stop_token& stop = {});

}  // namespace kv::rpc
