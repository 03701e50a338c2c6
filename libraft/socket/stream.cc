#include "libraft/socket/stream.h"

#include <netinet/tcp.h>
#include <openssl/bio.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <sys/socket.h>

#include <algorithm>
#include <boost/asio/error.hpp>
#include <boost/asio/ssl/error.hpp>
#include <cerrno>
#include <new>

#include "libraft/socket/certificate_rules.h"

namespace raft {
namespace {

namespace asio = boost::asio;
using boost::system::error_code;

constexpr int kKeepaliveProbes = 4;

/// The first byte of a TLS connection: the type of a record with handshake messages.
constexpr char kTlsHandshakeRecord = 0x16;

/// After so many bytes, write_some() returns, so that other connections are served as well.
constexpr std::size_t kTlsWriteBytesMax = 256 * 1024;

/// A flag of our BIO. The kernel then collects the records of one write, instead of sending a packet for
/// each.
constexpr int kMoreRecordsFollow = 1 << 20;

int send_without_signal(BIO* bio, const char* data, int size) {
  BIO_clear_retry_flags(bio);
  const auto socket = static_cast<int>(BIO_get_fd(BIO_next(bio), nullptr));
  const int flags = MSG_NOSIGNAL | (BIO_test_flags(bio, kMoreRecordsFollow) != 0 ? MSG_MORE : 0);
  const auto sent = static_cast<int>(::send(socket, data, static_cast<std::size_t>(size), flags));
  if (sent < 0 && BIO_sock_should_retry(sent) != 0) BIO_set_retry_write(bio);
  return sent;
}

/// A filter in front of OpenSSL's own access to sockets, which ends the process with SIGPIPE if it writes to
/// a lost connection.
const BIO_METHOD* socket_without_signal() {
  static const BIO_METHOD* const method = [] {
    BIO_METHOD* const made = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_FILTER, "socket without SIGPIPE");
    if (made == nullptr) throw std::bad_alloc();
    BIO_meth_set_ctrl(made, [](BIO* bio, int command, long number, void* pointer) {
      return BIO_next(bio) == nullptr ? 0 : BIO_ctrl(BIO_next(bio), command, number, pointer);
    });
    BIO_meth_set_read(made, [](BIO* bio, char* data, int size) {
      const int received = BIO_read(BIO_next(bio), data, size);
      BIO_clear_retry_flags(bio);
      BIO_copy_next_retry(bio);
      return received;
    });
    BIO_meth_set_write(made, send_without_signal);
    return made;
  }();
  return method;
}

/// OpenSSL reports errors through the thread's error queue and errno. Old ones must not be mistaken for new
/// ones.
void forget_errors() {
  if (ERR_peek_error() != 0) ERR_clear_error();  // which is slow even if there are none
  errno = 0;
}

/// Returns why a call has failed, with the messages that Asio has for it. If the call would have blocked,
/// returns no error, and sets `waits_for`.
error_code explain(const SSL* tls, int result, StreamSocket::wait_type& waits_for) {
  const int system_error = errno;
  switch (SSL_get_error(tls, result)) {
    case SSL_ERROR_WANT_READ:
      waits_for = StreamSocket::wait_read;
      return {};
    case SSL_ERROR_WANT_WRITE:
      waits_for = StreamSocket::wait_write;
      return {};
    case SSL_ERROR_ZERO_RETURN:
      return asio::error::eof;
    case SSL_ERROR_SYSCALL:
      if (system_error == 0) return asio::ssl::error::stream_truncated;
      return {system_error, asio::error::get_system_category()};
    default:
      break;
  }
  const unsigned long error = ERR_get_error();
  if (ERR_GET_REASON(error) == SSL_R_UNEXPECTED_EOF_WHILE_READING) {
    return asio::ssl::error::stream_truncated;
  }
  return {static_cast<int>(error), asio::error::get_ssl_category()};
}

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
    if (received < 0 && BIO_sock_should_retry(-1) != 0) {
      return continue_handshake_after(StreamSocket::wait_read, std::move(done));
    }
    tls_is_optional_ = false;
    if (received == 1 && first != kTlsHandshakeRecord) tls_context_.reset();
  }
  if (!tls_context_ && !tls_) return done({});
  if (handshakes_) return run_on_handshake_thread(std::move(done));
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
    tls_ = tls_context_->begin(host_);
    tls_context_.reset();
    BIO* const bio = BIO_new(socket_without_signal());
    if (bio == nullptr) throw std::bad_alloc();
    BIO_push(bio, BIO_new_socket(socket_.native_handle(), BIO_NOCLOSE));
    if (BIO_next(bio) == nullptr) throw std::bad_alloc();
    SSL_set_bio(tls_.get(), bio, bio);
    record_refused_certificate(tls_.get(), refused_certificate_);
  }
  forget_errors();
  HandshakeStep step;
  const int result = SSL_do_handshake(tls_.get());
  step.complete = result == 1;
  if (!step.complete) step.error = explain(tls_.get(), result, step.waits_for);
  return step;
}

void Stream::after_handshake_step(const HandshakeStep& step, HandshakeHandler done) {
  if (step.error) return done(step.error);
  if (step.complete) {
    more_input_expected_ = SSL_has_pending(tls_.get()) == 1;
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
    std::size_t more = 0;
    forget_errors();
    const int result = SSL_read_ex(tls_.get(), into.data() + count, into.size() - count, &more);
    if (result != 1) error = explain(tls_.get(), result, read_waits_for_);
    more_input_expected_ = result == 1 && SSL_has_pending(tls_.get()) == 1;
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
  std::size_t written = 0;
  BIO* const bio = SSL_get_wbio(tls_.get());
  for (const std::size_t end = std::min(bytes.size(), kTlsWriteBytesMax); written < end;) {
    const std::string_view rest = bytes.substr(written);
    std::size_t count = 0;
    forget_errors();
    if (end - written > SSL3_RT_MAX_PLAIN_LENGTH) BIO_set_flags(bio, kMoreRecordsFollow);
    const int result = SSL_write_ex(tls_.get(), rest.data(), rest.size(), &count);
    BIO_clear_flags(bio, kMoreRecordsFollow);
    if (result != 1) {
      error = explain(tls_.get(), result, write_waits_for_);
      break;
    }
    written += count;
  }
  return written;
}

std::string_view Stream::protocol() const {
  if (!tls_) return {};
  const unsigned char* name = nullptr;
  unsigned length = 0;
  SSL_get0_alpn_selected(tls_.get(), &name, &length);
  return {reinterpret_cast<const char*>(name), length};
}

/// SSL_get_verify_result() also returns X509_V_OK if no certificate was verified.
const x509_st* Stream::verified_certificate() const {
  if (!tls_ || SSL_get_verify_result(tls_.get()) != X509_V_OK) return nullptr;
  if ((SSL_get_verify_mode(tls_.get()) & SSL_VERIFY_PEER) == 0) return nullptr;
  return SSL_get0_peer_certificate(tls_.get());
}

std::string Stream::certificate_name() const {
  const x509_st* const certificate = verified_certificate();
  return certificate == nullptr ? "" : selected_name_of(tls_.get(), certificate);
}

std::string Stream::certificate_subject() const {
  const x509_st* const certificate = verified_certificate();
  return certificate == nullptr ? "" : subject_of(certificate);
}

bool Stream::certificate_is_valid_for(const std::string& host) const {
  const x509_st* const certificate = verified_certificate();
  return certificate != nullptr && is_valid_for_host(certificate, host);
}

void Stream::close() {
  error_code ignored;
  if (step_is_running_) {
    closing_ = true;
    socket_.shutdown(StreamSocket::shutdown_both, ignored);
    return;
  }
  client_has_answered();
  tls_.reset();  // it would use the number of the socket, which the next connection may get
  socket_.close(ignored);
}

bool closed_by_peer(const error_code& error) {
  // A killed process cannot send close_notify. TLS then reports a truncated stream.
  return error == asio::error::eof || error == asio::ssl::error::stream_truncated;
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
