// What a Stream needs of TLS. Streams reach OpenSSL only through this interface, so that a client without
// TLS does not load it.
#pragma once

#include <boost/asio/socket_base.hpp>
#include <boost/system/error_code.hpp>
#include <cstddef>
#include <span>
#include <string>
#include <string_view>

#include "libraft/export.h"

namespace raft {

/// The TLS state of one connection. No call blocks: one that cannot go on reports no error, and sets
/// `waits_for`. Used by one thread at a time.
class TlsSession {
 public:
  using Wait = boost::asio::socket_base::wait_type;

  TlsSession() = default;
  TlsSession(const TlsSession&) = delete;
  TlsSession& operator=(const TlsSession&) = delete;
  virtual ~TlsSession() = default;

  /// Returns true when the handshake is complete.
  virtual bool handshake(boost::system::error_code& error, Wait& waits_for) = 0;
  /// Whether the rest of the handshake needs no operation with a public or private key.
  [[nodiscard]] virtual bool has_done_costly_steps() const = 0;
  /// Reads from one record, and returns the number of bytes.
  virtual std::size_t read(std::span<char> into, boost::system::error_code& error, Wait& waits_for) = 0;
  /// Returns the number of bytes written.
  virtual std::size_t write(std::string_view bytes, boost::system::error_code& error, Wait& waits_for) = 0;
  /// Tells the other side that nothing more is written (close_notify), if the socket has room for that now.
  /// Does nothing during the handshake, after a fatal error, and when it is called again.
  virtual void end_output() = 0;
  /// Whether bytes were taken from the socket that read() has not returned yet.
  [[nodiscard]] virtual bool has_pending() const = 0;

  /// See Stream.
  [[nodiscard]] virtual bool is_tls_error(const boost::system::error_code& error) const = 0;
  [[nodiscard]] virtual bool is_mismatch(const boost::system::error_code& error) const = 0;
  [[nodiscard]] virtual std::string_view protocol() const = 0;
  [[nodiscard]] virtual std::string certificate_name() const = 0;
  [[nodiscard]] virtual std::string certificate_subject() const = 0;
  [[nodiscard]] virtual bool certificate_is_valid_for(const std::string& host) const = 0;
};

/// The error of a connection that the other side has closed without a TLS shutdown.
RAFT_EXPORT boost::system::error_code stream_truncated();

}  // namespace raft
