#include "libraft/socket/stream.h"

#include <netinet/tcp.h>
#include <sys/socket.h>

#include <boost/asio/error.hpp>
#include <cerrno>

namespace raft {
namespace {

namespace asio = boost::asio;
using boost::system::error_code;

constexpr int kKeepaliveProbes = 4;

/// The first byte of a TLS connection: the type of a record with handshake messages.
constexpr char kTlsHandshakeRecord = 0x16;

class TruncationCategory final : public boost::system::error_category {
 public:
  [[nodiscard]] const char* name() const noexcept override { return "raft.stream"; }
  using error_category::message;
  [[nodiscard]] std::string message(int /*value*/) const override { return "stream truncated"; }
};

}  // namespace

Stream::~Stream() {
  client_has_answered();
}

void Stream::use_tls(const TlsContext& tls, const std::string& host, bool is_optional) {
  tls_context_ = tls;
  host_ = host;
  tls_is_optional_ = is_optional;
}

void Stream::share_handshake_threads(std::shared_ptr<Handshakes> handshakes, std::string source) {
  handshakes_ = std::move(handshakes);
  source_ = std::move(source);
}

void Stream::async_handshake(std::function<void(const error_code&)> done) {
  error_code error;
  socket_.non_blocking(true, error);
  if (error) return done(error);
  const bool client_begins = handshakes_ && tls_context_;
  client_begins ? continue_handshake_after(StreamSocket::wait_read, std::move(done))
                : continue_handshake(std::move(done));
}

void Stream::continue_handshake(HandshakeHandler done) {
  if (tls_is_optional_) {
    char first = 0;
    const ssize_t received = ::recv(socket_.native_handle(), &first, 1, MSG_PEEK);
    if (received < 0 && (errno == EAGAIN || errno == EINTR)) {
      return continue_handshake_after(StreamSocket::wait_read, std::move(done));
    }
    tls_is_optional_ = false;
    if (received == 1 && first != kTlsHandshakeRecord) tls_context_.reset();
  }
  if (!tls_context_ && !tls_) return done({});
  if (handshakes_ && !(tls_ && tls_->has_done_costly_steps()))
    return run_on_handshake_thread(std::move(done));
  after_handshake_step(handshake_step(), std::move(done));
}

/// The connection may be closed meanwhile, but remains valid, because `done` keeps its owner alive.
void Stream::run_on_handshake_thread(HandshakeHandler done) {
  const bool begins = !tls_;
  step_is_running_ = true;
  auto step = [this, done = std::move(done)]() mutable {
    const HandshakeStep result = closing_ ? HandshakeStep{} : handshake_step();
    asio::post(socket_.get_executor(), [this, result, done = std::move(done)]() mutable {
      step_is_running_ = false;
      if (!closing_) return after_handshake_step(result, std::move(done));
      close();
      done(asio::error::operation_aborted);
    });
  };
  begins ? handshakes_->begin(source_, std::move(step)) : handshakes_->resume(source_, std::move(step));
}

Stream::HandshakeStep Stream::handshake_step() {
  if (tls_context_) {
    char first = 0;
    is_plain_client_ = host_.empty() && ::recv(socket_.native_handle(), &first, 1, MSG_PEEK) == 1 &&
                       first != kTlsHandshakeRecord;
    tls_ = tls_context_->sessions().open(host_, socket_.native_handle(), refused_certificate_);
    tls_context_.reset();
  }
  HandshakeStep step;
  step.complete = tls_->handshake(step.error, step.waits_for);
  return step;
}

void Stream::after_handshake_step(const HandshakeStep& step, HandshakeHandler done) {
  if (step.error) return done(step.error);
  if (step.complete) {
    more_input_expected_ = tls_->has_pending();
    return done({});
  }
  if (handshakes_) ticket_ = handshakes_->await_answer(source_, socket_.native_handle());
  continue_handshake_after(step.waits_for, std::move(done));
}

void Stream::continue_handshake_after(StreamSocket::wait_type event, HandshakeHandler done) {
  socket_.async_wait(event, [this, done = std::move(done)](const error_code& error) mutable {
    client_has_answered();
    if (error) return done(error);
    continue_handshake(std::move(done));
  });
}

void Stream::client_has_answered() {
  if (const std::uint64_t ticket = std::exchange(ticket_, 0); ticket != 0) {
    handshakes_->answered(source_, ticket);
  }
}

std::string Stream::describe_handshake_error(const error_code& error) const {
  if (is_plain_client_) return "TLS handshake failed: the client does not use TLS";
  return "TLS handshake failed: " + error.message() +
         (refused_certificate_.empty() ? "" : "; " + refused_certificate_);
}

std::size_t Stream::read_some(std::span<char> into, error_code& error) {
  std::size_t count = 0;
  if (!tls_) {
    count = socket_.read_some(asio::buffer(into.data(), into.size()), error);
    if (error == asio::error::would_block) error.clear();
    more_input_expected_ = count == into.size();
    return count;
  }
  error = std::exchange(read_error_, {});
  more_input_expected_ = !error;
  // Each call returns one record at most.
  while (more_input_expected_ && count < into.size()) {
    const std::size_t more = tls_->read(into.subspan(count), error, read_waits_for_);
    more_input_expected_ = more != 0 && tls_->has_pending();
    count += more;
  }
  if (error && count > 0) {
    read_error_ = std::exchange(error, {});
    more_input_expected_ = true;
  }
  return count;
}

std::size_t Stream::write_some(std::string_view bytes, error_code& error) {
  if (!tls_) {
    const std::size_t count = socket_.write_some(asio::buffer(bytes), error);
    if (error == asio::error::would_block) error.clear();
    return count;
  }
  error.clear();
  const std::size_t count = tls_->write(bytes, error, write_waits_for_);
  if (is_tls_error(error)) read_error_ = error;  // it may be an alert, which a read would not find again
  return count;
}

std::string_view Stream::protocol() const {
  return tls_ ? tls_->protocol() : std::string_view();
}

std::string Stream::certificate_name() const {
  return tls_ ? tls_->certificate_name() : "";
}

std::string Stream::certificate_subject() const {
  return tls_ ? tls_->certificate_subject() : "";
}

bool Stream::certificate_is_valid_for(const std::string& host) const {
  return tls_ && tls_->certificate_is_valid_for(host);
}

void Stream::end_output() {
  if (tls_) tls_->end_output();
  error_code ignored;
  socket_.shutdown(StreamSocket::shutdown_send, ignored);
}

void Stream::close() {
  error_code ignored;
  if (step_is_running_) {
    closing_ = true;
    socket_.shutdown(StreamSocket::shutdown_both, ignored);
    return;
  }
  client_has_answered();
  if (tls_ && socket_.is_open()) tls_->end_output();
  tls_.reset();  // it would use the number of the socket, which the next connection may get
  socket_.close(ignored);
}

error_code stream_truncated() {
  static const TruncationCategory category{};
  return {1, category};
}

bool closed_by_peer(const error_code& error) {
  // A killed process cannot send close_notify. TLS then reports a truncated stream.
  return error == asio::error::eof || error == stream_truncated();
}

void set_option(StreamSocket& socket, int level, int option, int value) {
  static_cast<void>(setsockopt(socket.native_handle(), level, option, &value, sizeof value));
}

void set_tcp_options(StreamSocket& socket, const TcpTimeouts& timeouts) {
  set_option(socket, IPPROTO_TCP, TCP_NODELAY, 1);
  set_option(socket, SOL_SOCKET, SO_KEEPALIVE, 1);
  set_option(socket, IPPROTO_TCP, TCP_KEEPIDLE, static_cast<int>(timeouts.keepalive_idle.count()));
  set_option(socket, IPPROTO_TCP, TCP_KEEPINTVL, static_cast<int>(timeouts.keepalive_interval.count()));
  set_option(socket, IPPROTO_TCP, TCP_KEEPCNT, kKeepaliveProbes);
  if (timeouts.unacknowledged.count() > 0) {
    set_option(socket, IPPROTO_TCP, TCP_USER_TIMEOUT, static_cast<int>(timeouts.unacknowledged.count()));
  }
}

}  // namespace raft
