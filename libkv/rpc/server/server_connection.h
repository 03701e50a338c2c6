// An accepted connection. Detects its protocol, and transfers data between the socket and the protocol.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "libkv/rpc/loop/loop.h"
#include "libkv/rpc/loop/timer_wheel.h"
#include "libkv/rpc/loop/transport.h"
#include "libkv/rpc/loop/write_size.h"
#include "libkv/rpc/server/protocol.h"

namespace kv::rpc {

class ServerWorker;

/// HTTP/2 and HTTP/1.1 are served on the same port (ETCD_API.md#connections). With TLS, ALPN selects the
/// protocol; otherwise the first bytes show it. No input is read while earlier requests wait for their turn:
/// clients that send faster than they are served have to wait. Used on the worker's thread only.
class ServerConnection final : public Flushable, private TransportEvents {
 public:
  /// `counted` is destroyed with the connection.
  ServerConnection(ServerWorker& worker, std::shared_ptr<Transport> transport, std::string peer,
                   std::shared_ptr<const void> counted);
  ~ServerConnection() override;

  void start();
  void flush() override;
  void drain();
  void end();
  /// Ends the calls with large responses if the client has read less than kSlowReaderBytes for
  /// ServerOptions::slow_reader_time, and closes the connection if it has read nothing. The first call begins
  /// to measure, and others must follow at least once a second.
  void close_if_reading_slowly();
  /// Closes the connection immediately. `reason` is written to the debug log.
  void close(std::string_view reason);
  /// The same because of a limit, whose name is counted and logged.
  void close_at_limit(std::string_view limit);

 private:
  void on_ready() override;
  void on_bytes(std::string_view bytes) override;
  void on_writable() override;
  void on_refused(std::string_view reason) override;
  void on_closed(std::string_view reason) override;

  void detect_protocol(std::string_view bytes);
  [[nodiscard]] Remote remote() const;
  void use_http2();
  void set_protocol(std::unique_ptr<Protocol> protocol);
  void receive(std::string_view bytes);
  [[nodiscard]] bool has_time() const;
  [[nodiscard]] bool wants_input() const;
  bool write_output();
  void linger();

  ServerWorker& worker_;
  std::shared_ptr<Transport> transport_;  // shared with pending I/O operations
  const std::string peer_;
  const std::shared_ptr<const void> counted_;  // shared by the connections from the same address
  std::unique_ptr<Protocol> protocol_;
  std::string first_bytes_;  // received so far, while the protocol is not known
  std::string input_;        // received, but not processed yet
  std::size_t sent_bytes_ = 0;
  std::optional<WriteSize> write_size_;  // only for HTTP/2
  std::size_t unsent_bytes_max_ = 0;     // as set in the socket
  struct {
    Loop::Clock::time_point last_call;
    Loop::Clock::time_point since;
    std::size_t sent_before = 0;
  } reading_;            // used by close_if_reading_slowly()
  CallbackTimer timer_;  // first the handshake timeout, later the time limit of linger()
  bool lingering_ = false;
  bool closed_ = false;
  bool draining_ = false;
};

}  // namespace kv::rpc
