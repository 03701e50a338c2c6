// The interface of the protocols that a server connection can use.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace kv::rpc {

/// The client of a connection.
struct Remote {
  std::string address;
  std::string certificate_name;  ///< see ServerCall::certificate_name
  bool has_tls = false;
};

/// The server's side of HTTP/2 or HTTP/1.1, independent of the socket. Used during a turn of the event loop.
class Protocol {
 public:
  virtual ~Protocol() = default;

  /// Returns false if no more input is needed. Queued output is still sent.
  virtual bool receive(std::string_view bytes) = 0;
  /// Appends output to `out` until it contains `bytes_max` or slightly more.
  virtual void produce(std::string& out, std::size_t bytes_max) = 0;
  /// Called instead of produce() while the socket accepts no output.
  virtual void work() {}
  /// Whether the connection is still read then.
  [[nodiscard]] virtual bool reads_while_blocked() const { return false; }
  [[nodiscard]] virtual bool wants_write() const = 0;
  /// The size of the responses that wait to be sent.
  [[nodiscard]] virtual std::size_t queued_bytes() const = 0;
  /// Ends the calls that have large responses queued. Returns false if that is impossible without closing the
  /// connection.
  virtual bool end_unread_calls() { return false; }
  /// False while earlier requests have to be processed first. The connection is then not read.
  [[nodiscard]] virtual bool wants_input() const = 0;
  /// Whether the connection can be closed, because there is nothing more to read or write.
  [[nodiscard]] virtual bool finished() const = 0;
  /// The connection was lost. Ends all calls.
  virtual void on_connection_lost() = 0;
  /// Refuses new requests, and completes the open ones.
  virtual void drain() = 0;
  /// Ends the calls that are still open after a drain. finished() then becomes true.
  virtual void end() = 0;
};

}  // namespace kv::rpc
