// A connected socket, with or without TLS. This header includes Asio, so it may only be included by .cc files
// and by headers that only .cc files include.
#pragma once

#include <atomic>
#include <boost/asio/buffer.hpp>
#include <boost/asio/generic/stream_protocol.hpp>
#include <boost/asio/post.hpp>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "libraft/export.h"
#include "libraft/socket/handshakes.h"
#include "libraft/socket/tls_context.h"
#include "libraft/socket/tls_session.h"

namespace raft {

/// A TCP or Unix domain socket.
using StreamSocket = boost::asio::generic::stream_protocol::socket;

/// A stream of bytes to another process. Used by one thread at a time. All handlers are
/// called once, after close() with an error, and must keep the owner of the stream alive until then. At most
/// one handler may wait to read, and one to write.
///
/// There are two ways to read. Either wait until data has arrived and then call read_some(), so that idle
/// connections need no buffer, or pass a buffer to async_read_some(). The same applies to writing.
class RAFT_EXPORT Stream {
 public:
  using error_code = boost::system::error_code;

  explicit Stream(StreamSocket socket) : socket_(std::move(socket)) {}
  Stream(const Stream&) = delete;
  Stream& operator=(const Stream&) = delete;
  ~Stream();

  /// Encrypts the connection. `host` is the name or address that the certificate of the server must contain;
  /// empty for servers. With `is_optional`, the client chooses: the connection is only encrypted if it begins
  /// with a TLS handshake.
  void use_tls(const TlsContext& tls, const std::string& host, bool is_optional = false);
  /// Makes the server's part of the handshake on the threads of `handshakes`. `source` is the source_of() the
  /// client.
  void share_handshake_threads(std::shared_ptr<Handshakes> handshakes, std::string source);
  /// Must be called on the connected socket before data is transferred. Without TLS, `done` is called
  /// immediately.
  void async_handshake(std::function<void(const error_code&)> done);
  /// Whether an error of this stream comes from TLS, and not from the network.
  [[nodiscard]] bool is_tls_error(const error_code& error) const { return tls_ && tls_->is_tls_error(error); }
  /// Whether it says that a certificate is unfit or missing, or that the other side speaks no TLS. A server
  /// that only does not know the client's CA may be about to get it, so that is no mismatch.
  [[nodiscard]] bool is_tls_mismatch(const error_code& error) const {
    return is_tls_error(error) && tls_->is_mismatch(error);
  }
  /// Returns why the handshake has failed, with the subject of the certificate if that was refused.
  [[nodiscard]] std::string describe_handshake_error(const error_code& error) const;

  /// Reads what has arrived, without blocking. Returns 0 without an error if there is nothing yet.
  std::size_t read_some(std::span<char> into, error_code& error);
  /// Writes as much as possible without blocking, and returns how much that is. The remaining bytes must be
  /// the first that are written next.
  std::size_t write_some(std::string_view bytes, error_code& error);

  /// Calls `handler(error)` when it is worth calling read_some() again.
  template <typename Handler>
  void async_wait_readable(Handler handler) {
    if (!more_input_expected_) return socket_.async_wait(read_waits_for_, std::move(handler));
    boost::asio::post(socket_.get_executor(),
                      [handler = std::move(handler)]() mutable { handler(error_code()); });
  }
  /// Calls `handler(error)` when it is worth calling write_some() again.
  template <typename Handler>
  void async_wait_writable(Handler handler) {
    socket_.async_wait(write_waits_for_, std::move(handler));
  }

  /// Calls `handler(error, count)` when some bytes have been read. `into` must remain valid until then.
  template <typename Handler>
  void async_read_some(std::span<char> into, Handler handler) {
    if (!tls_) {
      return socket_.async_read_some(boost::asio::buffer(into.data(), into.size()), std::move(handler));
    }
    async_wait_readable([this, into, handler = std::move(handler)](error_code error) mutable {
      const std::size_t count = error ? 0 : read_some(into, error);
      if (!error && count == 0) return async_read_some(into, std::move(handler));
      handler(error, count);
    });
  }
  /// Calls `handler(error, count)` when some of `bytes` have been written. They must remain valid until then.
  template <typename Handler>
  void async_write_some(std::string_view bytes, Handler handler) {
    if (!tls_) return socket_.async_write_some(boost::asio::buffer(bytes), std::move(handler));
    async_wait_writable([this, bytes, handler = std::move(handler)](error_code error) mutable {
      const std::size_t count = error ? 0 : write_some(bytes, error);
      if (!error && count == 0) return async_write_some(bytes, std::move(handler));
      handler(error, count);
    });
  }
  /// Calls `handler(error)` when all of `bytes` have been written.
  template <typename Handler>
  void async_write(std::string_view bytes, Handler handler) {
    async_write_some(bytes, [this, bytes, handler = std::move(handler)](const error_code& error,
                                                                        std::size_t count) mutable {
      if (error || count == bytes.size()) return handler(error);
      async_write(bytes.substr(count), std::move(handler));
    });
  }

  /// Whether the connection is encrypted. Known after the handshake.
  [[nodiscard]] bool has_tls() const { return tls_ != nullptr; }
  /// The protocol that ALPN has chosen in the handshake; empty if there is none.
  [[nodiscard]] std::string_view protocol() const;
  /// The name in the other side's verified certificate (TlsOptions::client_name); empty if there is none.
  [[nodiscard]] std::string certificate_name() const;
  /// The whole subject of this certificate, for the log.
  [[nodiscard]] std::string certificate_subject() const;
  /// Whether the other side has a verified certificate with this host name or IP address as a subject
  /// alternative name.
  [[nodiscard]] bool certificate_is_valid_for(const std::string& host) const;

  /// The socket, to connect it and to set options.
  [[nodiscard]] StreamSocket& socket() { return socket_; }
  /// Ends the output, and leaves the input open. Never waits: TLS sends close_notify only if the socket has
  /// room for it. Must not be called during the handshake.
  void end_output();
  /// Closes the connection in both directions immediately, with close_notify like end_output().
  void close();

 private:
  using HandshakeHandler = std::function<void(const error_code&)>;
  /// What a call of TlsSession::handshake() has returned.
  struct HandshakeStep {
    bool complete = false;
    error_code error;
    StreamSocket::wait_type waits_for{};  // if there is no error, and the handshake is not complete
  };

  void continue_handshake(HandshakeHandler done);
  void continue_handshake_after(StreamSocket::wait_type event, HandshakeHandler done);
  void run_on_handshake_thread(HandshakeHandler done);
  HandshakeStep handshake_step();
  void after_handshake_step(const HandshakeStep& step, HandshakeHandler done);
  void client_has_answered();

  StreamSocket socket_;
  std::string refused_certificate_;        // see record_refused_certificate()
  std::optional<TlsContext> tls_context_;  // until the handshake begins
  std::string host_;                       // see use_tls()
  std::unique_ptr<TlsSession> tls_;        // null for plain connections, and after close()
  bool tls_is_optional_ = false;           // until the first byte has arrived
  bool is_plain_client_ = false;           // TLS is required, but the first byte is not that of a handshake

  std::shared_ptr<Handshakes> handshakes_;  // shared with the listener and its other connections; may be null
  std::string source_;                      // see share_handshake_threads()
  std::uint64_t ticket_ = 0;           // of Handshakes::await_answer(); 0: the client is not due to answer
  bool step_is_running_ = false;       // or waiting, on a handshake thread, which then uses tls_
  std::atomic<bool> closing_ = false;  // the connection is to be closed after this step

  // TLS may have to write before it can read, and the other way round.
  StreamSocket::wait_type read_waits_for_ = StreamSocket::wait_read;
  StreamSocket::wait_type write_waits_for_ = StreamSocket::wait_write;
  bool more_input_expected_ = false;  // the last read has not returned everything that had arrived
  error_code read_error_;             // followed the bytes that the last read has returned
};

/// Returns true if a read failed because the other side closed the connection, with or without a TLS
/// shutdown.
RAFT_EXPORT bool closed_by_peer(const boost::system::error_code& error);

/// The options are optimisations, so errors are ignored. TCP options always fail on Unix domain sockets.
RAFT_EXPORT void set_option(StreamSocket& socket, int level, int option, int value);

/// When the kernel closes a TCP connection because the other machine does not respond.
struct TcpTimeouts {
  /// Maximum time for which sent data may remain unacknowledged (TCP_USER_TIMEOUT). 0: the kernel's default
  /// of about 15 minutes.
  std::chrono::milliseconds unacknowledged{0};
  /// Time without data after which the kernel sends keepalive probes, and the time between two of them. The
  /// connection is closed if none of four is answered.
  std::chrono::seconds keepalive_idle{15};
  std::chrono::seconds keepalive_interval{15};
};

/// Sets `timeouts`, and disables Nagle's algorithm. Has no effect on Unix domain sockets.
RAFT_EXPORT void set_tcp_options(StreamSocket& socket, const TcpTimeouts& timeouts);

}  // namespace raft
