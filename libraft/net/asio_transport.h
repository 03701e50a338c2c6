// The transport for production: TCP or TLS connections between members. One thread waits for all I/O.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "libraft/base/result.h"
#include "libraft/base/waiter.h"
#include "libraft/export.h"
#include "libraft/net/counters.h"
#include "libraft/net/options.h"
#include "libraft/net/transport.h"

namespace raft {

/// What a whole member needs of its connections. AsioTransport documents the functions.
class RAFT_EXPORT PeerTransport : public Transport, public Waiter {
 public:
  virtual Result<void> start(ReceiveHandler receive, DisconnectHandler disconnected = nullptr) = 0;
  virtual Result<void> start_without_thread(ReceiveHandler, DisconnectHandler disconnected = nullptr) = 0;
  virtual void stop() = 0;
  virtual Result<void> set_peer(PeerAddress address) = 0;
  virtual void remove_peer(NodeId peer) = 0;
  [[nodiscard]] virtual TransportCounters counters() const = 0;
  /// The default is for transports that have no TLS of their own: it calls set_peer().
  virtual Result<void> set_peer_urls(NodeId peer, const std::vector<Url>& urls);
};

/// Two members are connected in both directions: each connects to the other, and sends only on connections
/// that it opened itself. Entries and snapshots have separate connections, so that they do not delay
/// heartbeats, votes and other small messages. Messages on one connection arrive in the order in which they
/// were sent. If a connection breaks or falls silent, the messages in transit are lost; nothing is sent
/// twice.
///
/// To use it, call create, then start or start_without_thread, and finally stop. Peers can be set at any
/// time. Threads: wait() is called by the I/O thread only, and stop() by other threads only. All other
/// methods may be called by any thread.
class RAFT_EXPORT AsioTransport final : public PeerTransport {
 public:
  /// Creates a transport and binds the listening sockets. Connections are neither accepted nor opened
  /// before start(). Errors: kInvalidArgument (options or certificates);
  /// kUnavailable (an address that cannot be resolved or is in use; the error names it).
  static Result<std::unique_ptr<AsioTransport>> create(AsioTransportOptions options);
  class Impl;
  explicit AsioTransport(std::unique_ptr<Impl> impl);  ///< used by create()
  ~AsioTransport() override;                           ///< calls stop()

  /// Starts the I/O thread, which passes incoming messages to `receive`, and calls `disconnected` if it is
  /// not null. May be called only once. kUnavailable if the transport was stopped before, or if the thread
  /// cannot be created.
  Result<void> start(ReceiveHandler receive, DisconnectHandler disconnected = nullptr) override;
  /// Like start(), but the thread that calls wait() is the I/O thread. This is usually the raft thread of a
  /// driver (DriverParts::waiter).
  Result<void> start_without_thread(ReceiveHandler receive,
                                    DisconnectHandler disconnected = nullptr) override;
  /// Waits for network I/O or wake(), but not longer than `limit`. Then handles the events that are ready,
  /// but at most 64. The calling thread is the I/O thread.
  void wait(std::chrono::nanoseconds limit) override;
  /// Has no effect on the I/O thread, which checks for input before it waits.
  void wake() override;
  bool wake_at(std::chrono::steady_clock::time_point when) override;
  /// Closes all connections and ends the I/O thread. After start_without_thread(), the caller's thread must
  /// have returned from its last wait(). Afterwards, `receive` and the log are not called any more. May be
  /// called repeatedly.
  void stop() override;

  /// Encodes the messages and passes them to the kernel. If the connection is busy, or another thread is
  /// sending, they are queued for the I/O thread.
  void send(NodeId to, std::vector<Message> messages) override;
  [[nodiscard]] bool connected(NodeId peer) const override;
  [[nodiscard]] std::chrono::milliseconds round_trip(NodeId peer) const override;
  [[nodiscard]] std::chrono::milliseconds stalled_for(NodeId peer) const override;
  [[nodiscard]] std::uint64_t partial_reads() const override;

  /// Adds a peer, or changes its address. kInvalidArgument if the peer is this member itself, has the ID 0,
  /// or has no endpoint.
  Result<void> set_peer(PeerAddress address) override;
  /// The same with URLs. Each new connection uses TLS exactly if its URL is https, which needs options.tls.
  Result<void> set_peer_urls(NodeId peer, const std::vector<Url>& urls) override;
  /// Closes the connections to and from a peer. The peer may connect again, and its messages are then
  /// delivered, because Raft itself decides which members count. But if options.is_removed says that it was
  /// removed from the cluster permanently, its connections are refused with this reason.
  void remove_peer(NodeId peer) override;

  /// Returns the ports on which the transport listens, in the order of options.listen.
  [[nodiscard]] std::vector<std::uint16_t> bound_ports() const;
  [[nodiscard]] TransportCounters counters() const override;

 private:
  std::unique_ptr<Impl> impl_;
};

}  // namespace raft
