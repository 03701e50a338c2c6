#include "libraft/socket/listener.h"

#include <sys/socket.h>

#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/post.hpp>
#include <cstring>
#include <utility>

#include "libraft/base/source_address.h"
#include "libraft/socket/listen.h"

namespace raft {
namespace {

using boost::asio::ip::tcp;
using boost::system::error_code;

/// Delay after a failed accept. The process has probably run out of file descriptors, and retrying
/// immediately would only use CPU time. New connections wait in the kernel's queue.
constexpr std::chrono::milliseconds kAcceptRetryDelay{100};
/// Minimum time between two log messages about failed accepts, and between two about refused connections.
constexpr std::chrono::seconds kReportInterval{10};
/// Maximum number of TLS handshakes that wait for the other side. Each needs about 50 KiB.
constexpr std::size_t kUnansweredHandshakesMax = 2048;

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

}  // namespace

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

Result<std::uint16_t> Listener::listen(const Endpoint& endpoint) {
  ASSIGN_OR_RETURN(Addresses addresses, resolve(endpoint));
  ASSIGN_OR_RETURN(auto acceptors, raft::listen(io_, std::move(addresses), options_.log));
  error_code ignored;  // cannot fail for a socket that has just been bound
  const std::uint16_t port = acceptors.front().local_endpoint(ignored).port();
  for (tcp::acceptor& acceptor : acceptors) {
    accept_loops_.push_back(std::make_unique<AcceptLoop>(io_, std::move(acceptor)));
  }
  return port;
}

Result<void> Listener::listen_unix(const std::string& path) {
  ASSIGN_OR_RETURN(UnixListener bound, raft::listen_unix(io_, path));
  accept_loops_.push_back(std::make_unique<AcceptLoop>(io_, std::move(bound.acceptor)));
  files_.push_back(std::move(bound.file));
  return {};
}

void Listener::start(ChooseContext choose_context, AcceptHandler on_accepted) {
  choose_context_ = std::move(choose_context);
  on_accepted_ = std::move(on_accepted);
  for (const auto& loop : accept_loops_) accept(*loop);
}

void Listener::stop() {
  files_.clear();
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
  if (const std::string reason = reason_to_refuse(socket.native_handle(), remote); !reason.empty()) {
    report_refused(remote, reason);
    error_code ignored;
    // The buffer of a new socket has room, so this does not block.
    if (options_.refusal != nullptr && !options_.tls)
      socket.send(boost::asio::buffer(options_.refusal(reason)), 0, ignored);
    socket.close(ignored);
  } else if (!remote.empty()) {
    set_tcp_options(socket, options_.timeouts);
    auto stream = std::make_unique<Stream>(std::move(socket));
    if (handshakes_) stream->share_handshake_threads(handshakes_, source_of(remote));
    if (options_.tls && options_.tls_is_optional) {
      stream->use_tls_if_offered(*options_.tls);
    } else if (options_.tls) {
      stream->use_tls(*options_.tls, "");
    }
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
