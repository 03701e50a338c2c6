#include "libraft/socket/listener.h"

#include <fcntl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <boost/asio/ip/v6_only.hpp>
#include <boost/asio/post.hpp>
#include <cstring>
#include <utility>

#include "libraft/base/check.h"
#include "libraft/base/descriptor.h"
#include "libraft/base/source_address.h"
#include "libraft/base/system_error.h"

namespace raft {
namespace {

namespace asio = boost::asio;
using asio::ip::tcp;
using asio::local::stream_protocol;
using boost::system::error_code;

/// Delay after a failed accept. The process has probably run out of file descriptors, and retrying
/// immediately would only use CPU time. New connections wait in the kernel's queue.
constexpr std::chrono::milliseconds kAcceptRetryDelay{100};
/// Minimum time between two log messages about failed accepts, and between two about refused connections.
constexpr std::chrono::seconds kReportInterval{10};
/// Maximum number of TLS handshakes that wait for the other side. Each needs about 50 KiB.
constexpr std::size_t kUnansweredHandshakesMax = 2048;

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

/// Tries to connect to a socket. This is refused only if no process listens on it any more. Connects
/// without blocking, because a server that hangs and has a full backlog would block the attempt.
error_code try_to_connect(asio::io_context& io, const stream_protocol::endpoint& address) {
  stream_protocol::socket socket(io);
  error_code error;
  socket.open(stream_protocol(), error);
  if (!error) socket.native_non_blocking(true, error);
  if (!error) socket.connect(address, error);
  return error;
}

/// Returns the address of the other side or, for Unix domain sockets, its user and process. Returns an empty
/// string if it has already disconnected.
std::string name_of_remote(StreamSocket& socket) {
  error_code error;
  const StreamSocket::endpoint_type remote = socket.remote_endpoint(error);
  if (error) return {};
  if (remote.data()->sa_family != AF_UNIX) {
    tcp::endpoint address;
    std::memcpy(address.data(), remote.data(), remote.size());
    return describe(address);
  }
  ucred process{};
  socklen_t size = sizeof process;
  if (getsockopt(socket.native_handle(), SOL_SOCKET, SO_PEERCRED, &process, &size) != 0) return "unix";
  return "unix:uid=" + std::to_string(process.uid) + ",pid=" + std::to_string(process.pid);
}

/// Gives the socket the lowest free descriptor, if that is below its own.
void renumber(StreamSocket& socket) {
  error_code error;
  const auto protocol = socket.local_endpoint(error).protocol();
  Descriptor lowest(error ? -1 : ::fcntl(socket.native_handle(), F_DUPFD_CLOEXEC, 0));
  if (!lowest) return;
  StreamSocket renumbered(socket.get_executor());
  if (*lowest < socket.native_handle()) renumbered.assign(protocol, *lowest, error);
  if (!renumbered.is_open()) return;
  lowest.release();
  // Unlike closing the socket, releasing it ends Asio's interest in a duplicated descriptor.
  const Descriptor old(socket.release(error));
  socket = std::move(renumbered);
}

std::unexpected<Error> cannot_listen(const std::string& where, const error_code& error) {
  return fail(socket_error(where, error, "cannot listen: "));
}

}  // namespace

std::string describe(const tcp::endpoint& address) {
  return describe(Endpoint{address.address().to_string(), address.port()});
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
      return cannot_listen(describe(addresses[i]), error);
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
    } else if (cause_of(error) == Cause::kNoDescriptor) {
      return cannot_listen(describe(address), error);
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
    error = try_to_connect(io, address);
    if (cause_of(error) == Cause::kNoDescriptor) return cannot_listen(path, error);
    if (error != asio::error::connection_refused)
      return refuse("cannot listen: another process is listening on it");
    ::unlink(path.c_str());
    acceptor.bind(address, error);
  }
  if (error) return cannot_listen(path, error);
  auto file = std::make_unique<UnixSocketFile>(path);
  acceptor.listen(asio::socket_base::max_listen_connections, error);
  if (error) return cannot_listen(path, error);
  return UnixListener{std::move(acceptor), std::move(file)};
}

Listener::Listener(boost::asio::io_context& io, ListenerOptions options)
    : io_(io), options_(std::move(options)) {
  if (!options_.tls) return;
  handshakes_ = std::make_shared<Handshakes>(
      options_.handshake_threads, kUnansweredHandshakesMax, [this](const std::string& source) {
        boost::asio::post(io_, [this, source] {
          report_refused(source, "too many TLS handshakes were not completed by the other side");
        });
      });
}

Listener::~Listener() {
  if (handshakes_) handshakes_->stop();
}

TlsUse Listener::usual_tls_use() const {
  if (!options_.tls) return TlsUse::kNone;
  return options_.tls_is_optional ? TlsUse::kOptional : TlsUse::kRequired;
}

Result<std::uint16_t> Listener::listen(const Endpoint& endpoint, TlsUse tls) {
  RAFT_CHECK(tls == TlsUse::kNone || options_.tls.has_value());
  if (handshakes_) RETURN_IF_ERROR(handshakes_->start());
  ASSIGN_OR_RETURN(Addresses addresses, resolve(endpoint));
  ASSIGN_OR_RETURN(auto acceptors, raft::listen(io_, std::move(addresses), options_.log));
  error_code ignored;  // cannot fail for a socket that has just been bound
  const std::uint16_t port = acceptors.front().local_endpoint(ignored).port();
  for (tcp::acceptor& acceptor : acceptors) {
    accept_loops_.push_back(std::make_unique<AcceptLoop>(io_, std::move(acceptor), tls));
  }
  return port;
}

Result<void> Listener::listen_unix(const std::string& path) {
  if (handshakes_) RETURN_IF_ERROR(handshakes_->start());
  ASSIGN_OR_RETURN(UnixListener bound, raft::listen_unix(io_, path));
  accept_loops_.push_back(std::make_unique<AcceptLoop>(io_, std::move(bound.acceptor), usual_tls_use()));
  files_.push_back(std::move(bound.file));
  return {};
}

void Listener::start(ChooseContext choose_context, AcceptHandler on_accepted) {
  choose_context_ = std::move(choose_context);
  on_accepted_ = std::move(on_accepted);
  for (const auto& loop : accept_loops_) accept(*loop);
  if (!options_.tls) return;
  refresh_timer_.emplace(io_);
  refresh_certificates();
}

/// A connection that arrives while the files are being replaced gets those that were loaded last. After hours
/// without a connection, these would have expired.
void Listener::refresh_certificates() {
  refresh_timer_->expires_after(TlsContext::kCheckInterval);
  refresh_timer_->async_wait([this](const error_code& cancelled) {
    if (cancelled || !refresh_timer_) return;
    options_.tls->refresh();
    refresh_certificates();
  });
}

void Listener::stop() {
  files_.clear();
  refresh_timer_.reset();
  for (const auto& loop : accept_loops_) {
    error_code ignored;
    loop->acceptor.close(ignored);
    loop->retry_timer.cancel();
  }
}

void Listener::accept(AcceptLoop& loop) {
  loop.acceptor.async_accept(choose_context_(), [this, &loop](const error_code& error, StreamSocket socket) {
    if (loop.acceptor.is_open()) on_accept(loop, error, std::move(socket));
  });
}

void Listener::on_accept(AcceptLoop& loop, const error_code& error, StreamSocket socket) {
  if (error) {
    report(error);
    loop.retry_timer.expires_after(kAcceptRetryDelay);
    loop.retry_timer.async_wait([this, &loop](const error_code& cancelled) {
      if (!cancelled && loop.acceptor.is_open()) accept(loop);
    });
    return;
  }
  std::string remote = name_of_remote(socket);
  const int descriptor = loop.accepted.emplace(std::move(socket)).native_handle();
  const auto after_room = [this, &loop, remote] {
    if (!loop.acceptor.is_open()) return loop.accepted.reset();
    renumber(*loop.accepted);
    admit_or_refuse(loop, remote);
  };
  if (options_.make_room && !remote.empty() && options_.make_room(descriptor, remote, after_room)) return;
  admit_or_refuse(loop, std::move(remote));
}

void Listener::admit_or_refuse(AcceptLoop& loop, std::string remote) {
  StreamSocket socket = *std::exchange(loop.accepted, std::nullopt);
  if (const std::string reason = reason_to_refuse(socket.native_handle(), remote); !reason.empty()) {
    report_refused(remote, reason);
    error_code ignored;
    // The buffer of a new socket has room, so this does not block.
    if (options_.refusal != nullptr && loop.tls == TlsUse::kNone)
      socket.send(boost::asio::buffer(options_.refusal(reason)), 0, ignored);
    socket.close(ignored);
  } else if (!remote.empty()) {
    set_tcp_options(socket, options_.timeouts);
    auto stream = std::make_unique<Stream>(std::move(socket));
    if (handshakes_) stream->share_handshake_threads(handshakes_, source_of(remote));
    if (loop.tls != TlsUse::kNone) stream->use_tls(*options_.tls, "", loop.tls == TlsUse::kOptional);
    on_accepted_(std::move(stream), std::move(remote));
  }
  accept(loop);
}

/// Returns an empty text if a connection can be served whose socket has this descriptor.
std::string Listener::reason_to_refuse(int descriptor, const std::string& remote) const {
  if (descriptor >= options_.descriptors_max) {
    return "too many open files: the rest is reserved; raise the limit (ulimit -n, LimitNOFILE)";
  }
  return options_.is_full ? options_.is_full(remote) : std::string();
}

void Listener::report_refused(const std::string& remote, const std::string& reason) {
  ++refused_;
  if (options_.on_refused) options_.on_refused();
  const auto now = std::chrono::steady_clock::now();
  if (!options_.log || now < next_refusal_report_) return;
  next_refusal_report_ = now + kReportInterval;
  log_event(options_.log, LogLevel::kWarning, "connections-refused",
            {{"address", remote}, {"count", std::to_string(std::exchange(refused_, 0))}, {"reason", reason}});
}

void Listener::report(const error_code& error) {
  const auto now = std::chrono::steady_clock::now();
  if (!options_.log || now < next_report_) return;
  next_report_ = now + kReportInterval;
  log_event(options_.log, LogLevel::kError, "accept-failed",
            {{"error", error.message()}, {"action", options_.clients + " wait; accepting is retried"}});
}

}  // namespace raft
