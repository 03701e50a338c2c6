// The data that all connections of a transport share.
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <thread>
#include <utility>

#include "libraft/base/log_event.h"
#include "libraft/net/counters.h"
#include "libraft/net/options.h"
#include "libraft/net/transport.h"
#include "libraft/socket/stream.h"

namespace raft {

/// Suppresses repeated log messages, for example about connections that are retried forever.
/// Logs an event about a subject only if it differs from the previous event about the same subject. Must be
/// used by one thread.
class DeduplicatedLog {
 public:
  /// If `sink` is null, nothing is logged.
  explicit DeduplicatedLog(LogSink sink) : sink_(std::move(sink)) {}

  /// Logs an event, unless `what` is the same as in the previous call for `subject`. `what` is the part of
  /// the event that has to change for the event to be logged again.
  void report(LogLevel level, const std::string& subject, std::string_view what, std::string_view event,
              const LogFields& fields = {}) {
    const auto known = last_.find(subject);
    if (known != last_.end() && known->second == what) return;
    if (known == last_.end() && last_.size() >= kSubjectsMax) last_.clear();
    last_[subject] = what;
    log_event(sink_, level, event, fields);
  }

  /// Forgets the last event about `subject`, for example because the problem is solved. The next event is
  /// logged in any case.
  void clear(const std::string& subject) { last_.erase(subject); }

 private:
  // Some subjects are chosen by the other side, such as addresses and claimed IDs, so their number is
  // limited. When the limit is reached, all are forgotten. Then some events are logged once more.
  static constexpr std::size_t kSubjectsMax = 256;

  LogSink sink_;
  std::map<std::string, std::string, std::less<>> last_;
};

/// For how long the connections for entries from the peers have been stalled, as their pings say.
/// Thread-safe.
class ReportedStalls {
 public:
  void set(NodeId peer, std::chrono::milliseconds stalled) {
    const std::lock_guard lock(mutex_);
    stalled_.erase(peer);
    if (stalled > std::chrono::milliseconds()) stalled_.emplace(peer, stalled);
  }
  [[nodiscard]] std::chrono::milliseconds of(NodeId peer) const {
    const std::lock_guard lock(mutex_);
    const auto found = stalled_.find(peer);
    return found == stalled_.end() ? std::chrono::milliseconds() : found->second;
  }

 private:
  mutable std::mutex mutex_;                             // guards stalled_
  std::map<NodeId, std::chrono::milliseconds> stalled_;  // at most one for each open connection
};

/// Outlives all connections. Constant after the transport has started, except `event_log` (I/O thread only),
/// `stats`, `partial_reads`, `reported_stalls`, `io_thread` and `sending` (any thread).
struct NetContext : AsioTransportOptions {
  std::optional<TlsContext> client_tls;  ///< for connections to https URLs
  std::uint64_t process = 0;             ///< see Hello
  /// Returns whether the certificate of an incoming connection may be that of a member.
  std::function<bool(const Stream&)> is_member_certificate;
  std::function<void(NodeId)> on_peer_connected;  ///< a connection from this peer was accepted
  ReceiveHandler receive;
  DisconnectHandler disconnected;
  DeduplicatedLog event_log{log};
  TransportStats stats;
  std::atomic<std::thread::id> io_thread;  ///< the thread that does the I/O
  /// Guards all Senders and their connections. Only the I/O thread waits for it.
  std::recursive_mutex sending = {};
  /// For each connected peer whose ID another process has used: the number of that process, and
  /// PeerCounters::pongs when it was first refused. I/O thread only.
  std::map<NodeId, std::pair<std::uint64_t, std::uint64_t>> refused_processes = {};
  /// All connections count their intervals from this time, so one wake-up serves them all.
  std::chrono::steady_clock::time_point created = std::chrono::steady_clock::now();
  Counter partial_reads = 0;  ///< see Transport
  ReportedStalls reported_stalls = {};
  /// No connection is opened before, because the callbacks may need what the owner is still setting up. I/O
  /// thread only.
  bool is_started = false;

  /// Whether TLS has verified the other end of a connection as a peer.
  [[nodiscard]] bool has_verified(const Stream& stream) const {
    return stream.has_tls() && verifies_peers(tls);
  }
  [[nodiscard]] std::optional<Refusal> refusal_of(const PeerProof& peer) const {
    return check_peer ? check_peer(peer) : std::nullopt;
  }

  /// Detects a dead peer within about tcp_user_timeout: probes begin after half of it without data, and four
  /// of them fit into the other half.
  [[nodiscard]] TcpTimeouts tcp_timeouts() const {
    const std::chrono::seconds second(1);
    const auto idle = std::max(second, std::chrono::ceil<std::chrono::seconds>(limits.tcp_user_timeout) / 2);
    return {.unacknowledged = limits.tcp_user_timeout,
            .keepalive_idle = idle,
            .keepalive_interval = std::max(second, idle / 4)};
  }
  /// Interval between the pings on a connection.
  [[nodiscard]] std::chrono::milliseconds ping_interval() const {
    return std::max(limits.silence_timeout / 8, std::chrono::milliseconds(1));
  }
  [[nodiscard]] bool is_io_thread() const {
    return io_thread.load(std::memory_order_relaxed) == std::this_thread::get_id();
  }
};

/// Returns a time limit for the log: "5000 ms".
inline std::string describe(std::chrono::milliseconds limit) {
  return std::to_string(limit.count()) + " ms";
}

}  // namespace raft
