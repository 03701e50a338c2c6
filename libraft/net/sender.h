// Sends messages on one connection to a peer: queues them, and packs them into frames.
#pragma once

#include <boost/asio/io_context.hpp>
#include <cstddef>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "libraft/core/message.h"
#include "libraft/net/net_context.h"
#include "libraft/net/outgoing_connection.h"

namespace raft {

/// The messages that wait for one peer.
/// Limited by the number and the encoded size of the messages, which count until they are written. While the
/// queue is closed, it is empty and drops all messages. Any thread may call push; all other methods are for
/// one reader at a time.
class SendQueue {
 public:
  SendQueue(std::size_t bytes_max, std::size_t messages_max)
      : bytes_max_(bytes_max), messages_max_(messages_max) {}

  struct PushResult {
    std::size_t dropped = 0;  ///< number of dropped messages: the last ones, or all
    bool must_wake = false;   ///< the reader is idle, so the caller must see to it that take() is called
  };
  /// Adds `messages` in order. If one does not fit, it is dropped together with all that follow, because the
  /// receiver would reject them after a gap anyway.
  PushResult push(std::vector<Message>&& messages);

  /// Moves all queued messages to `batch`, which must be empty. If there are none, the reader becomes
  /// idle, and the next push reports that it must be woken.
  void take(std::vector<Message>& batch);
  /// Must be called when messages that were taken have been written. `bytes` is their encoded size.
  void mark_written(std::size_t bytes, std::size_t messages);

  void open();
  /// Drops all messages. Returns how many of them were still queued.
  std::size_t close();

 private:
  [[nodiscard]] bool fits(std::size_t bytes) const;

  const std::size_t bytes_max_;
  const std::size_t messages_max_;
  std::mutex mutex_;  // guards everything below
  std::vector<Message> items_;
  std::size_t bytes_ = 0;     // encoded size of the messages that are queued or taken, but not written
  std::size_t messages_ = 0;  // number of these messages
  bool open_ = false;
  bool reader_active_ = false;  // the reader was woken, and has not found the queue empty since
};

/// Owned by its Peer and by its own pending operations. Used only on the I/O thread, except send(). All that
/// this uses besides the queue is guarded by NetContext::sending.
class Sender : public std::enable_shared_from_this<Sender> {
 public:
  Sender(boost::asio::io_context& io, NetContext& context, std::shared_ptr<PeerCounters> stats);

  /// May be called by any thread. It sends the messages itself, unless earlier ones are still being sent, or
  /// it would have to wait for the lock.
  void send(std::vector<Message>&& messages);

  /// See OutgoingConnection::Events.
  void connect(OutgoingConnection::Target target, std::function<void()> established,
               std::function<void(const std::string& reason)> lost);
  /// From now on, messages are queued instead of dropped. They are sent once the connection is established.
  void accept_messages() { queue_.open(); }
  /// Closes the connection, and drops all messages until the next accept_messages().
  void close();
  /// Null before connect() and after close().
  [[nodiscard]] const OutgoingConnection* connection() const { return connection_.get(); }

 private:
  void flush();
  void flush_later();
  void fill_frame();
  void frame_written();

  boost::asio::io_context& io_;
  NetContext& context_;
  const std::shared_ptr<PeerCounters> stats_;       // shared with the Peer, and with threads that read them
  SendQueue queue_;                                 // used by any thread
  std::shared_ptr<OutgoingConnection> connection_;  // shared with its own pending operations
  std::vector<Message> batch_;  // taken from the queue; those before batch_next_ are encoded
  std::size_t batch_next_ = 0;
  std::string frame_;
  std::size_t frame_messages_ = 0;  // in the frame being written
  std::size_t frame_bytes_ = 0;
};

}  // namespace raft
