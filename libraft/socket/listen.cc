#include "libraft/socket/listen.h"

#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <boost/asio/error.hpp>
#include <boost/asio/ip/v6_only.hpp>
#include <utility>

namespace raft {
namespace {

namespace asio = boost::asio;
using asio::ip::tcp;
using asio::local::stream_protocol;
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

constexpr std::size_t kPathBytesMax = sizeof(sockaddr_un::sun_path) - 1;

bool is_socket(const std::string& path) {
  struct stat found{};
  return ::lstat(path.c_str(), &found) == 0 && S_ISSOCK(found.st_mode);
}

/// Returns true if no process listens on the socket any more: only then is a connection refused. Connects
/// without blocking, because a server that hangs and has a full backlog would block the attempt.
bool is_stale(asio::io_context& io, const stream_protocol::endpoint& address) {
  stream_protocol::socket socket(io, stream_protocol());
  error_code error;
  socket.native_non_blocking(true, error);
  if (!error) socket.connect(address, error);
  return error == asio::error::connection_refused;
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

UnixSocketFile::UnixSocketFile(std::string path) : path_(std::move(path)) {
  struct stat made{};
  if (::lstat(path_.c_str(), &made) != 0) return;
  device_ = made.st_dev;
  inode_ = made.st_ino;
}

UnixSocketFile::~UnixSocketFile() {
  struct stat found{};
  if (::lstat(path_.c_str(), &found) != 0) return;
  if (found.st_dev == device_ && found.st_ino == inode_) ::unlink(path_.c_str());
}

Result<UnixListener> listen_unix(asio::io_context& io, const std::string& path) {
  const auto refuse = [&path](const std::string& why) { return fail(ErrorCode::kUnavailable, path, why); };
  if (path.size() > kPathBytesMax) {
    return refuse("is too long for the path of a unix socket; the limit is " + std::to_string(kPathBytesMax) +
                  " bytes");
  }
  const stream_protocol::endpoint address(path);
  stream_protocol::acceptor acceptor(io);
  error_code error;
  acceptor.open(stream_protocol(), error);
  if (!error) acceptor.bind(address, error);
  if (error == asio::error::address_in_use) {
    if (!is_socket(path)) return refuse("cannot listen: the file exists and is not a socket");
    if (!is_stale(io, address)) return refuse("cannot listen: another process is listening on it");
    ::unlink(path.c_str());
    acceptor.bind(address, error);
  }
  if (error) return refuse("cannot listen: " + error.message());
  auto file = std::make_unique<UnixSocketFile>(path);
  acceptor.listen(asio::socket_base::max_listen_connections, error);
  if (error) return refuse("cannot listen: " + error.message());
  return UnixListener{std::move(acceptor), std::move(file)};
}

}  // namespace raft
