// An accepted connection. Detects its protocol, and transfers data between the socket and the protocol.
#pragma once

#include <algorithm>
#include <bit>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "libkv/rpc/limits.h"
#include "libkv/rpc/loop/loop.h"
#include "libkv/rpc/loop/transport.h"
#include "libkv/rpc/server/stall_rule.h"

namespace kv::rpc {

/// How much a connection passes to its socket at once. More would hide the progress of a slow client.
/// A small response has to wait behind the last write and the unsent bytes in the socket. So a write has what
/// the connection has lately sent in about 10 ms: large ones only save system calls on fast links.
class WriteSize {
 public:
  using Clock = std::chrono::steady_clock;
  static constexpr std::size_t kBytesMin = 16U << 10U;

  /// A power of two, so that it seldom changes.
  [[nodiscard]] std::size_t at(Clock::time_point now) {
    const std::int64_t periods = (now - period_began_) / kHalfLife;
    period_began_ += periods * kHalfLife;
    recent_bytes_ >>= std::min<std::int64_t>(periods, 63);
    return std::clamp<std::size_t>(std::bit_floor(recent_bytes_ / 16), kBytesMin, kWriteBytesMax);
  }
  void add(std::size_t written) { recent_bytes_ += written; }

 private:
  static constexpr std::chrono::milliseconds kHalfLife{100};

  Clock::time_point period_began_;
  std::uint64_t recent_bytes_ = 0;
};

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

  virtual void receive(std::string_view bytes) = 0;
  /// Appends output to `out` until it contains `bytes_max` or slightly more.
  virtual void produce(std::string& out, std::size_t bytes_max) = 0;
  /// Called instead of produce() while the socket accepts no output.
  virtual void work() {}
  /// Whether the connection is still read then.
  [[nodiscard]] virtual bool reads_while_blocked() const { return false; }
  [[nodiscard]] virtual bool wants_write() const = 0;
  /// The socket accepts output again, so the client has read some.
  virtual void on_client_read() {}
  /// What the client would lose with the connection.
  [[nodiscard]] virtual Loss::Kind loss() const = 0;
  /// False while earlier requests have to be processed first. The connection is then not read.
  [[nodiscard]] virtual bool wants_input() const = 0;
  /// Whether the connection can be closed, because there is nothing more to read or write.
  [[nodiscard]] virtual bool finished() const = 0;
  /// Whether the client may go on sending until it has read all output, as with the pings of a WebSocket.
  [[nodiscard]] virtual bool client_closes() const { return false; }
  /// The connection was lost. Ends all calls.
  virtual void on_connection_lost() = 0;
  /// Refuses new requests, and completes the open ones.
  virtual void drain() = 0;
  /// Ends the calls that are still open after a drain. finished() then becomes true.
  virtual void end() = 0;
};

class ServerWorker;

/// HTTP/2 and HTTP/1.1 are served on the same port (ETCD_API.md#connections). With TLS, ALPN selects the
/// protocol; otherwise the first bytes show it. No input is read while earlier requests wait for their turn:
/// clients that send faster than they are served have to wait. Used on the worker's thread only.
class ServerConnection final : public Flushable, private TransportEvents {
 public:
  /// `counted` is destroyed with the connection.
  ServerConnection(ServerWorker& worker, std::shared_ptr<SocketTransport> transport, std::string peer,
                   std::shared_ptr<const void> counted);

  void start();
  void flush() override;
  [[nodiscard]] Remote remote() const;
  /// A SETTINGS frame or the headers of an HTTP/1.1 request have arrived, so the handshake timeout ends.
  void on_established() { timer_.disarm(); }
  /// Calls Protocol::drain() or Protocol::end(). Closes the connection if its protocol is not known yet.
  void shut_down(void (Protocol::*step)());
  /// A call has begun or ended, which is progress however few bytes it has.
  void on_call();
  [[nodiscard]] Loss loss() const;
  /// Equal for the connections from one address.
  [[nodiscard]] const void* address() const { return counted_.get(); }
  [[nodiscard]] int descriptor() const;
  /// Closes the connection immediately. `reason` is written to the debug log.
  void close(std::string_view reason);
  /// The same because of a limit, whose name is counted and logged.
  void close_at_limit(std::string_view limit);
  /// The same to make room for another connection.
  void give_way();

 private:
  void on_ready() override;
  void on_bytes(std::string_view bytes) override;
  void on_writable() override;
  void on_refused(std::string_view reason) override;
  void on_closed(std::string_view reason) override { close(reason); }

  void start_protocol(bool is_http2);
  void receive(std::string_view bytes);
  [[nodiscard]] bool has_time() const;
  [[nodiscard]] bool wants_input() const;
  void write_output();
  void linger();
  void limit_lingering();

  ServerWorker& worker_;
  std::shared_ptr<SocketTransport> transport_;  // shared with pending I/O operations
  const std::string peer_;
  std::shared_ptr<const void> counted_;  // shared by the connections from the same address
  std::unique_ptr<Protocol> protocol_;
  std::string input_;  // received, but not processed yet
  WriteSize write_size_;
  std::size_t unsent_bytes_max_ = 0;  // as set in the socket
  Progress progress_;                 // in either direction
  CallbackTimer timer_;               // first the handshake timeout, later the time limit of linger()
  std::size_t ignored_bytes_ = 0;     // received while awaits_close_
  bool had_call_ = false;
  bool lingering_ = false;
  bool awaits_close_ = false;  // it lingers without a time limit, and counts as an idle connection
  bool is_stopping_ = false;
  bool closed_ = false;
};

/// Supports persistent connections. Requests are served one at a time, and pipelined ones wait.
std::unique_ptr<Protocol> make_http1_server(ServerWorker& worker, ServerConnection& connection);

}  // namespace kv::rpc
