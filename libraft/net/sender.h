// Sends messages on one connection to a peer: queues them, and packs them into frames.
#pragma once

#include <boost/asio/io_context.hpp>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "libraft/net/net_context.h"
#include "libraft/net/outgoing_connection.h"
#include "libraft/net/send_queue.h"

namespace raft {

/// Owned by its Peer and by its own pending operations. Used only on the I/O thread, except send().
class Sender : public std::enable_shared_from_this<Sender>, private OutgoingConnectionEvents {
 public:
  /// See OutgoingConnectionEvents. Not called after close().
  struct Events {
    std::function<void()> established;
    std::function<void(const std::string& reason)> lost;
  };

  Sender(boost::asio::io_context& io, NetContext& context, std::shared_ptr<PeerCounters> stats,
         Events events);

  /// May be called by any thread. The I/O thread sends the messages at once; others wake it only if it is not
  /// working on the queue already.
  void send(std::vector<Message>&& messages);

  void connect(OutgoingConnection::Target target);
  /// From now on, messages are queued instead of dropped. They are sent once the connection is established.
  void accept_messages() { queue_.open(); }
  /// Closes the connection, and drops all messages until the next accept_messages().
  void close();
  /// Null before connect() and after close().
  [[nodiscard]] const OutgoingConnection* connection() const { return connection_.get(); }

 private:
  void on_established() override;
  void on_written() override;
  void on_lost(const std::string& reason) override { events_.lost(reason); }

  void flush();
  void fill_frame();
  void frame_written();

  boost::asio::io_context& io_;
  NetContext& context_;
  const std::shared_ptr<PeerCounters> stats_;  // shared with the Peer, and with threads that read them
  const Events events_;
  SendQueue queue_;                                 // used by any thread
  std::shared_ptr<OutgoingConnection> connection_;  // shared with its own pending operations
  std::vector<Message> batch_;  // taken from the queue; those before batch_next_ are encoded
  std::size_t batch_next_ = 0;
  std::string frame_;
  std::size_t frame_messages_ = 0;  // in the frame being written
  std::size_t frame_bytes_ = 0;
};

}  // namespace raft
