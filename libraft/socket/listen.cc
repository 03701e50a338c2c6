#include "libraft/socket/listen.h"

#include <algorithm>
#include <boost/asio/error.hpp>
#include <boost/asio/ip/v6_only.hpp>
#include <utility>

namespace raft {
namespace {

namespace asio = boost::asio;
using asio::ip::tcp;
using boost::system::error_code;

error_code open(tcp::acceptor& acceptor, const tcp::endpoint& address, bool only_ipv6 = false) {
  error_code error;
  acceptor.open(address.protocol(), error);
  if (!error && address.address().is_v6()) acceptor.set_option(asio::ip::v6_only(only_ipv6), error);
  if (!error) acceptor.set_option(tcp::acceptor::reuse_address(true), error);
  if (!error) acceptor.bind(address, error);
  if (!error) acceptor.listen(asio::socket_base::max_listen_connections, error);
  return error;
}

bool is_not_local(const error_code& error) {
  return error == boost::system::errc::address_not_available ||
         error == boost::system::errc::address_family_not_supported;
}

}  // namespace

std::string describe(const tcp::endpoint& address) {
  return describe(Endpoint{address.address().to_string(), address.port()});
}

Result<Addresses> resolve(const Endpoint& endpoint) {
  return Lookups::of_process().resolve(endpoint, std::chrono::steady_clock::time_point::max());
}

std::chrono::steady_clock::time_point next_attempt_deadline(std::chrono::steady_clock::time_point limit,
                                                            std::size_t left) {
  const auto now = std::chrono::steady_clock::now();
  return now + (limit - now) / static_cast<std::int64_t>(left);
}

Result<std::vector<tcp::acceptor>> listen(asio::io_context& io, Addresses addresses, const LogSink& log) {
  std::vector<tcp::acceptor> acceptors;
  for (std::size_t i = 0; i < addresses.size(); ++i) {
    tcp::acceptor acceptor(io);
    error_code error = open(acceptor, addresses[i]);
    if (addresses[i].address().is_unspecified() && is_not_local(error)) {  // :: on a machine without IPv6
      acceptor = tcp::acceptor(io);
      error = open(acceptor, {tcp::v4(), addresses[i].port()});
    }
    const bool has_alternatives = !acceptors.empty() || i + 1 < addresses.size();
    if (error && is_not_local(error) && has_alternatives) {
      log_event(log, LogLevel::kInfo, "listen-address-skipped",
                {{"address", describe(addresses[i])}, {"reason", error.message()}});
      continue;
    }
    if (error) {
      return fail(ErrorCode::kUnavailable, describe(addresses[i]), "cannot listen: " + error.message());
    }
    if (acceptors.empty()) {
      error_code ignored;  // cannot fail for a socket that has just been bound
      const std::uint16_t port = acceptor.local_endpoint(ignored).port();
      for (tcp::endpoint& address : addresses) address.port(port);
    }
    acceptors.push_back(std::move(acceptor));
  }
  // As in Go, 0.0.0.0 includes IPv6, if the machine has it and the port is free there.
  if (addresses.size() == 1 && addresses[0].address() == asio::ip::address(asio::ip::address_v4::any())) {
    const tcp::endpoint address(tcp::v6(), addresses[0].port());
    tcp::acceptor acceptor(io);
    if (const error_code error = open(acceptor, address, true); !error) {
      acceptors.push_back(std::move(acceptor));
    } else {
      log_event(log, LogLevel::kInfo, "listen-address-skipped",
                {{"address", describe(address)}, {"reason", error.message()}});
    }
  }
  return acceptors;
}

}  // namespace raft
