#include "libraft/socket/openssl_session.h"

#include <openssl/bio.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <boost/asio/error.hpp>
#include <boost/asio/ssl/error.hpp>
#include <cerrno>
#include <new>
#include <utility>

#include "libraft/socket/certificate_rules.h"
#include "libraft/socket/resumption.h"
#include "libraft/socket/revocations.h"

namespace raft {
namespace {

namespace asio = boost::asio;
using boost::system::error_code;

/// After so many bytes, write() returns, so that other connections are served as well.
constexpr std::size_t kTlsWriteBytesMax = 256U << 10U;
/// OpenSSL copies each record to its own buffer. If the size were a multiple of the page size, the source
/// and the target of each copy could be at almost the same offset in their pages, which makes memcpy 20 times
/// slower on some CPUs of AMD.
constexpr std::size_t kTlsRecordBytes = SSL3_RT_MAX_PLAIN_LENGTH - 64;

/// The data of our BIO while write() passes a record to OpenSSL.
///
/// OpenSSL allows no further call once it has seen an error of the socket, but the input of a lost connection
/// may still hold a response or an alert. So the BIO drops a record that the socket refuses, as the kernel
/// does before it learns of the loss, and leaves the error here.
struct Sending {
  bool more_follows = false;  ///< the kernel then collects the records, instead of sending a packet for each
  error_code error;
};

int send_without_signal(BIO* bio, const char* data, int size) {
  BIO_clear_retry_flags(bio);
  auto* const sending = static_cast<Sending*>(BIO_get_data(bio));
  const auto socket = static_cast<int>(BIO_get_fd(BIO_next(bio), nullptr));
  const int flags = MSG_NOSIGNAL | (sending != nullptr && sending->more_follows ? MSG_MORE : 0);
  const auto sent = static_cast<int>(::send(socket, data, static_cast<std::size_t>(size), flags));
  if (sent >= 0) return sent;
  if (BIO_sock_should_retry(sent) != 0) {
    BIO_set_retry_write(bio);
  } else if (sending != nullptr) {
    sending->error.assign(errno, asio::error::get_system_category());
    return size;
  }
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
error_code explain(const SSL* tls, int result, TlsSession::Wait& waits_for) {
  const int system_error = errno;
  switch (SSL_get_error(tls, result)) {
    case SSL_ERROR_WANT_READ:
      waits_for = asio::socket_base::wait_read;
      return {};
    case SSL_ERROR_WANT_WRITE:
      waits_for = asio::socket_base::wait_write;
      return {};
    case SSL_ERROR_ZERO_RETURN:
      return asio::error::eof;
    case SSL_ERROR_SYSCALL:
      if (system_error == 0) return stream_truncated();
      return {system_error, asio::error::get_system_category()};
    default:
      break;
  }
  const unsigned long error = ERR_get_error();
  if (ERR_GET_REASON(error) == SSL_R_UNEXPECTED_EOF_WHILE_READING) {
    return stream_truncated();
  }
  return {static_cast<int>(error), asio::error::get_ssl_category()};
}

class OpensslSession final : public TlsSession {
 public:
  explicit OpensslSession(TlsConnection connection) : tls_(std::move(connection)) {}

  bool handshake(error_code& error, Wait& waits_for) override {
    forget_errors();
    const int result = SSL_do_handshake(tls_.get());
    if (result != 1) error = explain(tls_.get(), result, waits_for);
    return result == 1;
  }

  /// In a resumed handshake, the key exchange precedes the server's message Finished, and no certificate
  /// follows it.
  [[nodiscard]] bool has_done_costly_steps() const override {
    char byte = 0;
    return SSL_session_reused(tls_.get()) == 1 && SSL_get_finished(tls_.get(), &byte, 0) > 0;
  }

  std::size_t read(std::span<char> into, error_code& error, Wait& waits_for) override {
    if (is_revoked(error)) return 0;
    std::size_t count = 0;
    forget_errors();
    const int result = SSL_read_ex(tls_.get(), into.data(), into.size(), &count);
    if (result != 1) error = explain(tls_.get(), result, waits_for);
    return count;
  }

  std::size_t write(std::string_view bytes, error_code& error, Wait& waits_for) override {
    if (is_revoked(error)) return 0;
    error = write_error_;
    if (error) return 0;
    std::size_t written = 0;
    BIO* const bio = SSL_get_wbio(tls_.get());
    for (const std::size_t end = std::min(bytes.size(), kTlsWriteBytesMax); written < end;) {
      const std::string_view record = bytes.substr(written, kTlsRecordBytes);
      std::size_t count = 0;
      forget_errors();
      Sending sending{.more_follows = end - written > kTlsRecordBytes, .error = {}};
      BIO_set_data(bio, &sending);
      const int result = SSL_write_ex(tls_.get(), record.data(), record.size(), &count);
      BIO_set_data(bio, nullptr);
      if (result != 1) {
        error = explain(tls_.get(), result, waits_for);
        break;
      }
      if (sending.error) {
        error = write_error_ = alert_or(sending.error);
        break;
      }
      written += count;
    }
    return written;
  }

  void end_output() override {
    // A second call of SSL_shutdown() would read, to find the other side's close_notify.
    if (write_error_ || SSL_is_init_finished(tls_.get()) != 1 ||
        (SSL_get_shutdown(tls_.get()) & SSL_SENT_SHUTDOWN) != 0)
      return;
    SSL_shutdown(tls_.get());
    forget_errors();
  }

  [[nodiscard]] bool has_pending() const override { return SSL_has_pending(tls_.get()) == 1; }

  [[nodiscard]] bool is_tls_error(const error_code& error) const override {
    return error.category() == asio::error::get_ssl_category();
  }

  [[nodiscard]] bool is_mismatch(const error_code& error) const override {
    constexpr std::array kReasons{
        SSL_R_CERTIFICATE_VERIFY_FAILED,       SSL_R_WRONG_VERSION_NUMBER,
        SSL_R_SSLV3_ALERT_BAD_CERTIFICATE,     SSL_R_SSLV3_ALERT_UNSUPPORTED_CERTIFICATE,
        SSL_R_SSLV3_ALERT_CERTIFICATE_REVOKED, SSL_R_SSLV3_ALERT_CERTIFICATE_EXPIRED,
        SSL_R_SSLV3_ALERT_CERTIFICATE_UNKNOWN, SSL_R_TLSV13_ALERT_CERTIFICATE_REQUIRED};
    return std::ranges::find(kReasons, ERR_GET_REASON(static_cast<unsigned>(error.value()))) !=
           kReasons.end();
  }

  [[nodiscard]] std::string_view protocol() const override {
    const unsigned char* name = nullptr;
    unsigned length = 0;
    SSL_get0_alpn_selected(tls_.get(), &name, &length);
    return {reinterpret_cast<const char*>(name), length};
  }

  [[nodiscard]] std::string certificate_name() const override {
    const x509_st* const certificate = verified_certificate();
    return certificate == nullptr ? "" : selected_name_of(tls_.get(), certificate);
  }

  [[nodiscard]] std::string certificate_subject() const override {
    const x509_st* const certificate = verified_certificate();
    return certificate == nullptr ? "" : subject_of(certificate);
  }

  [[nodiscard]] bool certificate_is_valid_for(const std::string& host) const override {
    const x509_st* const certificate = verified_certificate();
    return certificate != nullptr && is_valid_for_host(certificate, host);
  }

 private:
  /// With TLS 1.3, a client's handshake ends before the server has checked its certificate. A server that
  /// refuses it sends an alert and closes the connection, perhaps before the client's first write. That write
  /// then only fails with a reset, while the reason waits in the input. Returns that reason, or `error`.
  error_code alert_or(const error_code& error) {
    char byte = 0;
    std::size_t count = 0;
    Wait ignored{};
    forget_errors();
    const int result = SSL_peek_ex(tls_.get(), &byte, 1, &count);
    if (result == 1) return error;
    const error_code found = explain(tls_.get(), result, ignored);
    return is_tls_error(found) ? found : error;
  }

  /// Sets `error` if the other side's certificate has been revoked since the handshake.
  bool is_revoked(error_code& error) {
    const std::uint64_t version = revocations_.version();
    if (version == checked_version_) return false;
    if (verified_certificate() == nullptr || !revocations_.has_any_of(verified_chain_of(tls_.get()))) {
      checked_version_ = version;
      return false;
    }
    error.assign(static_cast<int>(ERR_PACK(ERR_LIB_SSL, 0, SSL_R_CERTIFICATE_VERIFY_FAILED)),
                 asio::error::get_ssl_category());
    return true;
  }

  /// SSL_get_verify_result() also returns X509_V_OK if no certificate was verified.
  [[nodiscard]] const x509_st* verified_certificate() const {
    if (SSL_get_verify_result(tls_.get()) != X509_V_OK) return nullptr;
    if ((SSL_get_verify_mode(tls_.get()) & SSL_VERIFY_PEER) == 0) return nullptr;
    return SSL_get0_peer_certificate(tls_.get());
  }

  TlsConnection tls_;
  const Revocations& revocations_ = revocations_of(tls_.get());
  std::uint64_t checked_version_ = 0;
  error_code write_error_;  // a record was dropped, so the other side could decrypt no later one
};

}  // namespace

std::unique_ptr<TlsSession> make_openssl_session(TlsConnection connection, int socket, std::string& refusal) {
  BIO* const bio = BIO_new(socket_without_signal());
  if (bio == nullptr) throw std::bad_alloc();
  BIO_push(bio, BIO_new_socket(socket, BIO_NOCLOSE));
  if (BIO_next(bio) == nullptr) throw std::bad_alloc();
  SSL_set_bio(connection.get(), bio, bio);
  record_refused_certificate(connection.get(), refusal);
  return std::make_unique<OpensslSession>(std::move(connection));
}

}  // namespace raft
