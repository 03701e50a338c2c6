// The data that all connections of a transport share.
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <thread>
#include <utility>

#include "libraft/net/counters.h"
#include "libraft/net/deduplicated_log.h"
#include "libraft/net/options.h"
#include "libraft/net/transport.h"
#include "libraft/socket/stream.h"

namespace raft {

/// Outlives all connections. Constant after the transport has started, except `log` (I/O thread only),
/// `stats` and `io_thread` (any thread).
struct NetContext {
  NodeId self;
  std::uint64_t cluster_id = 0;
  TransportLimits limits;
  TcpTimeouts tcp_timeouts;
  std::optional<TlsContext> client_tls;  ///< for connections to peers; none: plain TCP
  ReceiveHandler receive;
  DisconnectHandler disconnected;
  std::function<std::string(std::string_view)> member_list;     ///< see AsioTransportOptions
  std::function<bool(NodeId)> is_removed;                       ///< see AsioTransportOptions
  std::function<void(const std::string& reason)> on_removed;    ///< see AsioTransportOptions
  std::function<void(std::uint64_t, NodeId)> on_other_cluster;  ///< see AsioTransportOptions
  /// Returns whether the certificate of an incoming connection may be that of a member.
  std::function<bool(const Stream&)> is_member_certificate;
  DeduplicatedLog log;
  TransportStats stats;
  std::atomic<std::thread::id> io_thread;                           ///< the thread that does the I/O
  std::uint64_t process = 0;                                        ///< see Hello
  std::function<bool()> is_leader = {};                             ///< see AsioTransportOptions
  std::function<void(std::uint64_t, NodeId)> on_other_leader = {};  ///< see AsioTransportOptions
  /// For each connected peer whose ID another process has used: the number of that process, and
  /// PeerCounters::pongs when it was first refused. I/O thread only.
  std::map<NodeId, std::pair<std::uint64_t, std::uint64_t>> refused_processes = {};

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
