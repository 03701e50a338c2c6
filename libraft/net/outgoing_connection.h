// An attempt to connect to a peer, and the connection that results from it.
#pragma once

#include <algorithm>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/steady_timer.hpp>
#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "libraft/net/frame.h"
#include "libraft/net/handshake.h"
#include "libraft/net/net_context.h"
#include "libraft/socket/lookup.h"
#include "libraft/socket/stream.h"

namespace raft {

/// Decides whether a connection still reaches the peer, from the responses to pings (FORMAT.md). Pure code,
/// which uses no clock and no socket.
/// A connection that accepts writes may still lead nowhere, for example through a proxy that has stopped
/// forwarding. So only responses of the peer count. The peer also responds while a ping waits behind data
/// that is still arriving, so a slow connection is never silent.
class Liveness {
 public:
  using Clock = std::chrono::steady_clock;

  /// The connection is dead after `limit` without a response, plus twice the last round trip, but after
  /// `limit_max` at the latest. `round_trip` is the first estimate.
  Liveness(Clock::duration limit, Clock::duration limit_max, Clock::duration round_trip)
      : limit_(limit), limit_max_(std::max(limit, limit_max)), round_trip_(round_trip) {}

  /// Returns true if a ping is to be sent, because the last one has been answered.
  [[nodiscard]] bool begin_ping(Clock::time_point now) {
    if (ping_since_) return false;
    ping_since_ = now;
    return true;
  }
  void on_pong(Clock::time_point now) {
    if (ping_since_) round_trip_ = now - *ping_since_;
    ping_since_.reset();
    on_progress();
  }
  void on_progress() { silence_ = {}; }
  /// A timer of this length has expired. Timers are counted instead of reading the clock, so that a process
  /// that was suspended does not blame its peers.
  void on_interval(Clock::duration interval) {
    if (ping_since_) silence_ += interval;
  }

  /// `may_recover`: TCP is retransmitting, and giving up would lose much data in transit.
  [[nodiscard]] bool is_dead(bool may_recover) const {
    return silence_ >= (may_recover ? limit_max_ : std::min(limit_max_, limit_ + 2 * round_trip_));
  }
  /// The part of the silence that the round trip does not explain.
  [[nodiscard]] Clock::duration stalled_for() const {
    return silence_ - std::min({silence_, 2 * round_trip_, limit_});
  }
  /// How long a response takes at present, including the time behind other data.
  [[nodiscard]] Clock::duration delay(Clock::time_point now) const {
    return std::max(round_trip_, now - ping_since_.value_or(now));
  }

 private:
  Clock::duration limit_;
  Clock::duration limit_max_;
  Clock::duration round_trip_;
  Clock::duration silence_{};
  std::optional<Clock::time_point> ping_since_;  // of the ping that has not been answered
};

/// Connects, and performs the handshakes of TLS and of the peer protocol. Afterwards, sends frames and
/// detects when the peer closes the connection or no longer responds. Owned by its Sender and by its own
/// pending operations. All methods require NetContext::sending, which its handlers lock.
class OutgoingConnection : public std::enable_shared_from_this<OutgoingConnection> {
 public:
  /// Liveness::stalled_for() in milliseconds. Any thread may read them.
  struct Stalls {
    Counter messages;
    Counter entries;
  };

  struct Target {
    NodeId peer;
    Url url;              ///< https requires NetContext::client_tls
    Addresses addresses;  ///< tried in turn; at least one
    ConnectionKind kind = ConnectionKind::kMessages;
    std::chrono::milliseconds silence_timeout{};                  ///< see TransportLimits
    std::shared_ptr<Stalls> stalls = std::make_shared<Stalls>();  ///< of all connections to the peer
  };

  /// Called on the I/O thread, but never during a call of one of the methods, or after close().
  struct Events {
    std::function<void()> established;  ///< the handshake is complete, and write() may be called
    /// write() may be called again: the last frame, or a ping, has been passed to the socket.
    std::function<void()> written;
    /// The attempt failed, or the connection was lost. This is the last call.
    std::function<void(const std::string& reason)> lost;
  };

  OutgoingConnection(boost::asio::io_context& io, NetContext& context, Target target, Events events);

  void start();
  /// Sends a frame. Returns true if the whole frame was passed to the socket; `frame` is then unchanged.
  /// Otherwise the rest is sent later and Events::written is called; `frame` is swapped with an old buffer.
  /// Requires may_write().
  [[nodiscard]] bool write(std::string& frame);
  [[nodiscard]] bool may_write() const { return established_ && !is_writing(); }
  /// The address of the peer. Valid if the connection is established.
  [[nodiscard]] const boost::asio::ip::tcp::endpoint& address() const {
    return target_.addresses[addresses_tried_ - 1];
  }
  /// Whether the connection was closed because the peer did not respond to a ping.
  [[nodiscard]] bool fell_silent() const { return fell_silent_; }
  /// Whether anybody has accepted the TCP connection.
  [[nodiscard]] bool was_accepted() const { return connected_; }
  /// The version of the protocol on which both sides have agreed. Valid if the connection is established.
  [[nodiscard]] std::uint32_t version() const { return version_; }
  /// Closes the connection. Afterwards, no events are reported.
  void close();

 private:
  using error_code = boost::system::error_code;

  /// Returns a handler for Asio that keeps this object alive, and calls `method` with the lock held.
  template <class Method>
  auto guarded(Method method) {
    return [self = shared_from_this(), method](const error_code& error) {
      const std::lock_guard lock(self->context_.sending);
      std::invoke(method, *self, error);
    };
  }
  [[nodiscard]] bool is_writing() const { return !output_.empty(); }
  void start_timer(std::chrono::steady_clock::duration after);
  void on_timer();
  [[nodiscard]] std::chrono::milliseconds check_interval() const;
  void check_connection();
  void publish_stall();
  void ping();
  void connect_next(const std::string& why);
  void on_connected(std::size_t tried, const error_code& error);
  void on_tls_handshake(const error_code& error);
  void write_more();
  void on_writable(error_code error);
  void read();
  void on_readable(error_code error);
  void on_frame(const Frame& frame);
  void on_hello(std::string_view body);
  void on_refusal(std::string_view body);
  void on_admitted();
  [[nodiscard]] bool close_if_refused();
  void establish();
  void close_with_error(const std::string& reason);

  NetContext& context_;
  const Target target_;
  const Events events_;
  bool closed_ = false;
  // Shared with the other connections to this peer, and with threads that read the counters.
  const std::shared_ptr<PeerCounters> stats_;
  boost::asio::steady_timer timer_;
  std::chrono::steady_clock::time_point connect_deadline_;
  std::chrono::steady_clock::time_point hello_sent_;
  std::size_t addresses_tried_ = 0;  // number of addresses that were tried
  bool connected_ = false;
  Stream stream_;
  FrameReader reader_{kHandshakeBodyBytesMax};
  std::string output_;  // empty unless it is being written
  std::size_t output_written_ = 0;
  Hello request_;
  PeerProof peer_{.member = target_.peer, .is_at_address = true};
  bool hello_received_ = false;  // a valid hello of the peer was received
  bool is_admitted_ = false;     // the peer has accepted this member
  bool established_ = false;
  std::chrono::milliseconds stalled_{};  // time in which a write was in progress, and nothing moved
  std::optional<Liveness> liveness_;     // once the connection is established
  bool ping_waits_ = false;              // for the end of the frame that is being written
  bool fell_silent_ = false;
  std::uint32_t version_ = kPeerProtocolOldest;
  int pings_to_skip_ = 0;  // while the connection is not used
};

}  // namespace raft
