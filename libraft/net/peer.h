// Keeps the connections to one peer: resolves its host name, connects, and reconnects when one is lost.
#pragma once

#include <algorithm>
#include <atomic>
#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <variant>
#include <vector>

#include "libraft/base/random.h"
#include "libraft/core/message.h"
#include "libraft/net/net_context.h"
#include "libraft/net/sender.h"
#include "libraft/socket/lookup.h"

namespace raft {

/// Exponential backoff for reconnects.
/// The delay doubles from `min` to `max`. Each delay is shortened by a random part of up to one half, so that
/// members that lost their connections at the same time do not reconnect at the same time. Requires 0 < min
/// <= max.
class Backoff {
 public:
  Backoff(std::chrono::milliseconds min, std::chrono::milliseconds max, Random random)
      : min_(min), max_(max), next_(min), random_(random) {}

  std::chrono::milliseconds next() {
    const auto delay = next_;
    next_ = std::min(next_ * 2, max_);
    const auto half = static_cast<std::uint64_t>(delay.count() / 2);
    return delay - std::chrono::milliseconds(random_.below(half + 1));
  }
  void reset() { next_ = min_; }

 private:
  const std::chrono::milliseconds min_;
  const std::chrono::milliseconds max_;
  std::chrono::milliseconds next_;
  Random random_;
};

/// Lets small proposals pass a large one on their way to the leader.
/// On a slow link, a large proposal occupies the connection for entries for seconds, and the writes of all
/// other clients of this member would wait behind it. They may use the connection for heartbeats instead, but
/// only with a small fraction of its bytes, so that they do not delay those. Thread-safe.
class ProposalBypass {
 public:
  static constexpr std::size_t kLargeBytes = 64U << 10U;
  static constexpr std::size_t kFraction = 32;

  /// Must be called for all messages for ConnectionKind::kEntries. Returns whether these take the other way.
  bool admits(const std::vector<Message>& messages) {
    std::size_t bytes = 0;
    for (const Message& message : messages) {
      const auto* const forward = std::get_if<ForwardProposals>(&message);
      if (forward == nullptr || forward->is_bound) return false;  // bound ones keep their order
      for (const SharedBytes& payload : forward->payloads) bytes += payload ? payload->size() : 0;
    }
    if (bytes >= kLargeBytes) {
      bytes_left_ = bytes / kFraction;
      return false;
    }
    std::size_t left = bytes_left_;
    return bytes < left && bytes_left_.compare_exchange_strong(left, left - bytes);
  }

 private:
  std::atomic<std::size_t> bytes_left_ = 0;
};

/// Owned by the transport and by its own pending operations.
class Peer : public std::enable_shared_from_this<Peer> {
 public:
  /// `urls` must not be empty. `kind` is kMessages or kSnapshots. Only a Peer for kMessages
  /// updates the counters. It also opens the connection for kEntries. The two fail together.
  Peer(boost::asio::io_context& io, NetContext& context, NodeId id, std::vector<Url> urls,
       ConnectionKind kind, Random random);

  /// Sends messages whose connection_kind() is `kind`. May be called by any thread.
  void send(ConnectionKind kind, std::vector<Message>&& messages);
  [[nodiscard]] bool connected() const { return stats_->connected; }
  [[nodiscard]] std::chrono::microseconds delay() const {
    return std::chrono::microseconds(static_cast<std::uint64_t>(stats_->delay_us));
  }
  /// See Transport.
  [[nodiscard]] std::chrono::milliseconds stalled_for() const {
    return std::chrono::milliseconds(std::max<std::uint64_t>(stalls_->messages, stalls_->entries));
  }

  // The following methods may only be called on the I/O thread.

  /// Connects. Called again when the peer has connected to this member, so as not to wait for the next
  /// attempt.
  void start();
  /// Changes the URLs. An established connection remains if its host and port are in one of them, whatever
  /// the scheme: a member gets its new scheme in the cluster before it restarts with it.
  void set_urls(std::vector<Url> urls);
  /// Closes the connections permanently.
  void stop();

 private:
  using Clock = std::chrono::steady_clock;

  /// What is known about the host of an endpoint. A lookup outlives the attempt that began it, so that a late
  /// answer serves the next one.
  struct Host {
    Lookup lookup;
    Addresses addresses;  // the last answer
  };

  void after(Clock::duration delay, std::function<void()> then);
  void connect();
  void await_lookup(Clock::duration waited);
  void open(Sender& sender, ConnectionKind kind, Addresses addresses, std::function<void()> established);
  void on_main_established();
  void on_established();
  void on_lost(const std::string& reason);
  void disconnect();
  [[nodiscard]] Endpoint endpoint() const;
  void report(LogLevel level, std::string_view event, const std::string& reason);

  NetContext& context_;
  const NodeId id_;
  const ConnectionKind kind_;
  // Shared with the connections of this peer, and with threads that read the counters.
  const std::shared_ptr<PeerCounters> stats_;
  const std::shared_ptr<Sender> main_;  // both are shared with their pending operations
  const std::shared_ptr<Sender> entries_;
  ProposalBypass bypass_;
  const std::shared_ptr<OutgoingConnection::Stalls> stalls_ = std::make_shared<OutgoingConnection::Stalls>();

  // Used only by the I/O thread.
  std::vector<Url> urls_;
  Url dialled_;  // of the current attempt or connection, which can outlive its entry in urls_
  std::map<std::string, Host> hosts_;  // by endpoint
  std::size_t attempts_ = 0;           // selects the URL
  Backoff backoff_;
  /// Doubles whenever it has ended a connection, in case the network delays everything for longer.
  std::chrono::milliseconds silence_timeout_;
  boost::asio::steady_timer timer_;  // for the next attempt, or for the lookup of this one
  std::uint64_t timers_ = 0;         // identifies the current use of timer_
  Clock::time_point established_at_;
  bool attempting_ = false;  // also while the connections are established
  bool established_ = false;
  bool stopped_ = false;
};

}  // namespace raft
