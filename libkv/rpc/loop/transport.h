// Connects a socket to its event loop.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "libkv/rpc/loop/loop.h"

namespace boost::system {
class error_code;
}
namespace raft {
class Stream;
}

namespace kv::rpc {

/// Receives the events of a transport. Called during a turn of its event loop.
class TransportEvents {
 public:
  virtual ~TransportEvents() = default;
  /// The connection is established, including the TLS handshake.
  virtual void on_ready() = 0;
  /// `bytes` are valid until the function returns.
  virtual void on_bytes(std::string_view bytes) = 0;
  /// Pending output was written; writable() is true again.
  virtual void on_writable() = 0;
  /// The TLS handshake failed: one side has refused the other. on_closed() follows.
  virtual void on_refused(std::string_view /*reason*/) {}
  /// The peer has closed the connection, or it was lost. Always the last event.
  virtual void on_closed(std::string_view reason) = 0;
};

/// A connection, with or without TLS. Reads into the event loop's buffer when data has arrived, so that idle
/// connections need no buffer. Shared by its user and by pending I/O operations. Used on the event loop's
/// thread only.
class SocketTransport final : public std::enable_shared_from_this<SocketTransport> {
 public:
  /// The socket of `stream` must be connected and belong to the io_context of `loop`.
  SocketTransport(Loop& loop, std::unique_ptr<raft::Stream> stream);
  ~SocketTransport();

  /// Makes the TLS handshake, if there is one, and starts to read. `events` must remain valid until close()
  /// is called.
  void start(TransportEvents& events);
  /// False before on_ready(), and while earlier output has not been written completely.
  [[nodiscard]] bool writable() const { return ready_ && rest_.empty(); }
  /// Requires writable().
  void write(std::string_view bytes);
  /// Stops reading until resume() is called.
  void pause() { paused_ = true; }
  void resume();
  /// Closes the sending direction. Reading continues.
  void end_output();
  /// The socket accepts no more while so much waits in it to be sent.
  void limit_unsent_bytes(int bytes);
  /// Closes the connection. No further events are reported.
  void close();
  /// The protocol that ALPN has chosen and the peer's certificate are known from on_ready() until close().
  [[nodiscard]] raft::Stream& stream() const { return *stream_; }
  /// See Stream::is_tls_mismatch(). With TLS 1.3, a client learns after on_ready() that it is refused.
  [[nodiscard]] bool has_tls_mismatch() const { return has_tls_mismatch_; }

 private:
  using error_code = boost::system::error_code;

  void on_handshake(const error_code& error);
  void wait_readable();
  void on_readable(const error_code& error);
  void wait_writable();
  void on_writable(const error_code& error);
  void fail(const error_code& error);
  void fail(std::string_view reason);

  Loop& loop_;
  const std::unique_ptr<raft::Stream> stream_;
  TransportEvents* events_ = nullptr;
  std::string rest_;  // output that was not written yet
  bool ready_ = false;
  bool paused_ = false;
  bool has_tls_mismatch_ = false;
  bool waiting_ = false;  // until the socket is readable
};

}  // namespace kv::rpc
