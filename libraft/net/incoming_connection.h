// A connection that a peer has opened to this member. It begins with a handshake, after which messages are
// received.
#pragma once

#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>
#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "libraft/net/frame.h"
#include "libraft/net/handshake.h"
#include "libraft/net/net_context.h"
#include "libraft/socket/stream.h"

namespace raft {

class IncomingConnection;

/// The owner of incoming connections implements this interface. Called on the I/O thread.
class IncomingConnectionEvents {
 public:
  virtual ~IncomingConnectionEvents() = default;
  /// The handshake is complete. No message from `peer` has been delivered yet.
  virtual void on_accepted(IncomingConnection& connection, NodeId peer) = 0;
  /// The connection is closed. This is the last call for it.
  virtual void on_closed(IncomingConnection& connection) = 0;
};

/// Owned by the listener and by its own pending operations. Used only on the I/O thread.
class IncomingConnection : public std::enable_shared_from_this<IncomingConnection> {
 public:
  /// `events` must remain valid until close() is called or on_closed was called. `remote` is the address of
  /// the other side, for the log.
  IncomingConnection(std::unique_ptr<Stream> stream, NetContext& context, std::string remote,
                     IncomingConnectionEvents& events);

  void start();
  /// Closes the connection. Afterwards, no events are reported and no messages are delivered.
  void close();
  /// The ID of the peer, after the handshake.
  [[nodiscard]] std::optional<NodeId> peer() const { return peer_; }
  [[nodiscard]] ConnectionKind kind() const { return kind_; }
  [[nodiscard]] std::chrono::steady_clock::time_point opened() const { return opened_; }

 private:
  using error_code = boost::system::error_code;

  void start_timer(std::chrono::milliseconds after);
  void on_timer();
  void on_tls_handshake(const error_code& error);
  void read();
  void on_read(const error_code& error, std::size_t count);
  void on_frames();
  void on_frame(const Frame& frame);
  void on_hello(const Frame& frame);
  [[nodiscard]] std::string describe_foreign_certificate() const;
  void on_member_list_request(std::string_view request);
  void on_messages(std::string_view body);
  void on_ping(std::string_view body);
  void deliver();
  void respond();
  void refuse_second_process(const Hello& hello);
  void refuse(const Hello& hello, const Refusal& refusal);
  void write(std::string frame);
  void write_more();
  void on_written(const error_code& error, std::size_t count);
  void close_and_report();
  void close_with_error(const std::string& fault);

  NetContext& context_;
  const std::string remote_;
  const std::chrono::steady_clock::time_point opened_ = std::chrono::steady_clock::now();
  IncomingConnectionEvents* events_;
  std::unique_ptr<Stream> stream_;
  boost::asio::steady_timer timer_;
  FrameReader reader_{kHandshakeBodyBytesMax};
  std::optional<NodeId> peer_;
  std::uint64_t process_ = 0;  // see Hello
  ConnectionKind kind_ = ConnectionKind::kMessages;
  std::shared_ptr<PeerCounters>
      stats_;  // shared with the peer's other connections; null before the handshake
  std::vector<Message> received_;
  std::string output_;  // empty unless it is being written
  std::size_t output_written_ = 0;
  bool closing_after_write_ = false;  // close the connection after the current write
  bool pong_due_ = false;
  std::optional<std::chrono::milliseconds> progress_interval_;  // as the last ping has asked for
  std::chrono::steady_clock::time_point responded_;
  std::uint64_t reads_ = 0;
  std::uint64_t reads_at_last_check_ = 0;  // value of reads_ when on_timer last ran
};

}  // namespace raft
