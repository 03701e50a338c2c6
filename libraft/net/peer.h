// Sends messages to one peer. Owns its queue and its connection, and reconnects when the connection is lost.
#pragma once

#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>
#include <chrono>
#include <memory>
#include <string>
#include <vector>

#include "libraft/net/backoff.h"
#include "libraft/net/net_context.h"
#include "libraft/net/outgoing_connection.h"
#include "libraft/net/send_queue.h"

namespace raft {

/// Owned by the transport and by its own pending operations.
class Peer : public std::enable_shared_from_this<Peer>, private OutgoingConnectionEvents {
 public:
  /// `address` must have at least one endpoint. Only the connection for ConnectionKind::kMessages updates the
  /// counters of the peer.
  Peer(boost::asio::io_context& io, NetContext& context, PeerAddress address, ConnectionKind kind,
       Random random);

  /// May be called by any thread. The I/O thread sends the messages at once; others wake it only if it is not
  /// working on the queue already.
  void send(std::vector<Message>&& messages);
  [[nodiscard]] bool connected() const { return stats_->connected; }

  // The following methods may only be called on the I/O thread.

  void start();
  /// Changes the address. An established connection remains if its endpoint is also in the new address.
  void set_address(PeerAddress address);
  /// Connects immediately instead of waiting for the next attempt. Called when the peer has connected to this
  /// member.
  void reconnect_now();
  /// Closes the connection permanently.
  void stop();

 private:
  void on_established() override;
  void on_written() override;
  void on_lost(const std::string& reason) override;

  void connect();
  void disconnect();
  void schedule_reconnect();
  void flush();
  void fill_frame();
  void frame_written();
  [[nodiscard]] const Endpoint& endpoint() const;
  void report(LogLevel level, std::string_view event, const std::string& reason);

  boost::asio::io_context& io_;
  NetContext& context_;
  const NodeId id_;
  const ConnectionKind kind_;
  // Shared with the connections of this peer, and with threads that read the counters.
  const std::shared_ptr<PeerCounters> stats_;
  SendQueue queue_;  // used by any thread

  // Used only by the I/O thread.
  PeerAddress address_;
  std::size_t attempts_ = 0;  // selects the endpoint
  Backoff backoff_;
  boost::asio::steady_timer reconnect_timer_;
  std::shared_ptr<OutgoingConnection>
      connection_;  // shared with its own pending operations; null between attempts
  std::chrono::steady_clock::time_point established_at_;
  bool established_ = false;
  bool writing_ = false;
  bool stopped_ = false;
  std::vector<Message> batch_;  // taken from the queue; those before batch_next_ are encoded
  std::size_t batch_next_ = 0;
  std::string frame_;
  std::size_t frame_messages_ = 0;  // in the frame being written
  std::size_t frame_bytes_ = 0;
};

}  // namespace raft
