#include "libkv/rpc/client/client_socket.h"

#include <sys/un.h>

#include <algorithm>
#include <boost/asio/local/stream_protocol.hpp>
#include <boost/asio/post.hpp>

#include "libkv/rpc/client/client_connection.h"
#include "libraft/base/system_error.h"
#include "libraft/socket/event_loop.h"
#include "libraft/socket/listener.h"
#include "libraft/socket/lookup.h"

namespace kv::rpc {
namespace {

using boost::system::error_code;

constexpr std::chrono::milliseconds kUnacknowledgedMax{20000};

raft::Result<raft::Addresses> resolve_host(const ChannelOptions& options, SteadyClock::time_point limit,
                                           const std::stop_token& stop) {
  const raft::Endpoint host{options.host, options.port};
  const raft::Lookup lookup = raft::Lookups::of_process().begin(host);
  bool has_ended = false;
  do {
    const auto pause_end = std::min(limit, SteadyClock::now() + raft::kLookupPollInterval);
    has_ended = lookup.wait_until(pause_end) == std::future_status::ready;
  } while (!has_ended && !stop.stop_requested() && SteadyClock::now() < limit);
  const error_code error = has_ended ? lookup.get().error : boost::asio::error::timed_out;
  if (!error) return lookup.get().addresses;
  return raft::fail(raft::ErrorCode::kUnavailable, raft::describe(host), raft::describe_lookup_error(error),
                    raft::cause_of(error));
}

}  // namespace

raft::Result<std::optional<raft::TlsContext>> ClientCertificates::load(const ChannelOptions& options,
                                                                       const char* protocols) {
  if (!options.tls) return std::nullopt;
  const raft::TlsOptions tls{.cert_file = options.tls->cert_file,
                             .key_file = options.tls->key_file,
                             .trusted_ca_file = options.tls->trusted_ca_file,
                             .skip_verification = options.tls->skip_verify,
                             .allowed_uris = options.tls->allowed_uris};
  std::unique_lock lock(mutex_);
  const auto last = last_;
  lock.unlock();
  const bool was_loaded = last && last->first == tls;
  const auto wait_max = was_loaded ? std::chrono::milliseconds()
                                   : std::min(options.connect_timeout, raft::TlsContext::kReplacementTime);
  const auto loaded = raft::TlsContext::for_client(tls, protocols, nullptr, wait_max);
  if (!loaded && was_loaded) return last->second;
  if (!loaded) return raft::fail(loaded.error());
  lock.lock();
  return last_.emplace(tls, *loaded).second;
}

raft::Result<raft::StreamSocket> connect_socket(boost::asio::io_context& context,
                                                const ServerAddress& address, const std::string& where,
                                                SteadyClock::time_point limit, const std::stop_token& stop) {
  boost::asio::io_context connecting;
  RETURN_IF_ERROR(raft::open_event_loop(connecting));
  raft::StreamSocket socket(connecting);
  error_code error;
  socket.async_connect(address, [&error](const error_code& outcome) { error = outcome; });
  const std::stop_callback cancel(stop, [&] {
    boost::asio::post(connecting, [&socket] {
      error_code ignored;
      socket.close(ignored);
    });
  });
  if (!await_operation(connecting, socket, limit)) error = boost::asio::error::timed_out;
  if (error) return raft::fail(raft::socket_error(where, error));
  raft::set_tcp_options(socket, {.unacknowledged = kUnacknowledgedMax});
  const auto handle = socket.release(error);
  raft::StreamSocket moved(context);
  if (!error) moved.assign(address.protocol(), handle, error);
  if (error) return raft::fail(raft::socket_error(where, error));
  return moved;
}

raft::Result<void> try_addresses(
    const ChannelOptions& options, SteadyClock::time_point limit,
    const std::function<raft::Result<void>(const ServerAddress&, SteadyClock::time_point)>& attempt,
    const std::stop_token& stop) {
  if (!options.unix_path.empty()) {
    if (options.unix_path.size() < sizeof(sockaddr_un::sun_path))
      return attempt(boost::asio::local::stream_protocol::endpoint(options.unix_path), limit);
    return raft::fail(raft::ErrorCode::kInvalidArgument, name_of(options),
                      "is too long for a Unix domain socket");
  }
  ASSIGN_OR_RETURN(const raft::Addresses addresses, resolve_host(options, limit, stop));
  std::string reasons;
  raft::Cause cause = raft::Cause::kOther;
  for (std::size_t i = 0; i < addresses.size(); ++i) {
    auto outcome = attempt(addresses[i], raft::next_attempt_deadline(limit, addresses.size() - i));
    if (outcome || addresses.size() == 1 || stop.stop_requested()) return outcome;
    reasons += (i == 0 ? "" : "; ") + raft::describe(addresses[i]) + ": " + outcome.error().what;
    cause = std::max(cause, outcome.error().cause);
  }
  return raft::fail(raft::ErrorCode::kUnavailable, name_of(options), reasons, cause);
}

}  // namespace kv::rpc
