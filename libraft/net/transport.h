// The interface through which a replica exchanges messages with its peers. Messages may be lost, delayed,
// duplicated and reordered.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <span>
#include <vector>

#include "libraft/core/message.h"

namespace raft {

/// May be used by any thread. send never blocks. It keeps the order of the messages that one thread sends,
/// except that small ones may overtake entries, proposals and snapshots.
class Transport {
 public:
  virtual ~Transport() = default;

  /// Queues `messages` for `to`, in order. Messages are dropped if there is no connection or if the peer's
  /// queue is full; Raft repairs these losses.
  virtual void send(NodeId to, std::vector<Message> messages) = 0;

  /// True while a connection to `peer` is established.
  [[nodiscard]] virtual bool connected(NodeId peer) const = 0;

  /// How long `peer` takes at present to respond to a small message: 0 if this is not measured, and the
  /// highest value if there is no connection.
  [[nodiscard]] virtual std::chrono::milliseconds round_trip(NodeId /*peer*/) const { return {}; }

  /// For how long data to or from `peer` has been under way on some connection, without a sign that any of it
  /// arrives. Unlike the delay of a message, this does not grow on a slow link. 0 if it is not measured.
  [[nodiscard]] virtual std::chrono::milliseconds stalled_for(NodeId /*peer*/) const { return {}; }

  /// Increases while a large message with entries is arriving. 0 if this is not measured.
  [[nodiscard]] virtual std::uint64_t partial_reads() const { return 0; }
};

/// Receives the messages that arrived from one peer in one read, in order. Called on the transport's I/O
/// thread, and must not block.
using ReceiveHandler = std::function<void(NodeId from, std::vector<Message> messages)>;

/// A peer has closed the connection on which it sends messages. If its process ends, its kernel does this at
/// once. Called like ReceiveHandler, after the last messages of the connection.
using DisconnectHandler = std::function<void(NodeId peer)>;

}  // namespace raft
