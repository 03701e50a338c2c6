// Counters of the transport, for metrics. They are updated by the I/O thread and by threads that send, and
// may be read by any thread.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <vector>

#include "libraft/core/types.h"
#include "libraft/export.h"

namespace raft {

/// A value that one thread may copy while others change it. The memory order is relaxed, because no other
/// data depends on the counters.
template <typename T>
class RelaxedAtomic {
 public:
  RelaxedAtomic(T value = {}) : value_(value) {}
  RelaxedAtomic(const RelaxedAtomic& other) : value_(static_cast<T>(other)) {}
  RelaxedAtomic& operator=(const RelaxedAtomic& other) { return *this = static_cast<T>(other); }
  RelaxedAtomic& operator=(T value) {
    value_.store(value, std::memory_order_relaxed);
    return *this;
  }
  operator T() const { return value_.load(std::memory_order_relaxed); }
  void operator+=(T more) { value_.fetch_add(more, std::memory_order_relaxed); }

 private:
  std::atomic<T> value_;
};
using Counter = RelaxedAtomic<std::uint64_t>;

/// The counters of one peer. All values except `connected`, `process` and the times only increase.
struct PeerCounters {
  NodeId peer;
  RelaxedAtomic<bool> connected;  ///< the connection from this member to the peer is established
  Counter bytes_sent;             ///< passed to the socket, including the headers of frames
  Counter bytes_received;         ///< received from the peer after its handshake
  Counter messages_sent;
  Counter messages_received;
  Counter messages_dropped;  ///< not sent: no connection, queue full, or too large
  Counter connects;          ///< established connections to the peer; all but the first are reconnects
  Counter connect_failures;  ///< failed attempts to connect to the peer, including refused ones
  Counter refusals;          ///< handshakes refused by either side, in both directions
  Counter round_trip_us;     ///< the kernel's smoothed estimate in microseconds; 0 if unknown
  /// How long the peer takes at present to respond to a heartbeat, in microseconds; 0 if unknown.
  Counter delay_us = 0;
  /// The same for a message behind the entries that are in transit to it.
  Counter entries_delay_us = 0;
  Counter process = 0;           ///< while `connected`: the number of the peer's process; 0 if it sends none
  Counter pongs = 0;             ///< responses of the peer to pings
  Counter second_processes = 0;  ///< refusals of a process with the peer's ID, while the peer was running

  /// Whether the process with this number is not the one that responds at the address of the peer.
  [[nodiscard]] bool is_other_process(std::uint64_t number) const {
    return number != 0 && connected && process != 0 && process != number;
  }
};

/// The counters that belong to no peer.
struct TransportTotals {
  Counter accepted;            ///< accepted connections
  Counter rejected;            ///< closed immediately because of connections_max
  Counter handshakes_refused;  ///< incoming connections that were refused in the handshake
  Counter protocol_errors;     ///< incoming connections closed because of invalid data or a timeout
};

/// A copy of all counters.
struct TransportCounters : TransportTotals {
  std::vector<PeerCounters> peers;  ///< in ascending order of their IDs
};

/// The counters that the transport updates.
class RAFT_EXPORT TransportStats : public TransportTotals {
 public:
  /// Returns the counters of `peer`, which are created by the first call. Connections can claim any ID, so
  /// the number of peers is limited. All further peers share one set of counters.
  std::shared_ptr<PeerCounters> for_peer(NodeId peer);
  /// Counts a refusal, but creates no counters for an ID that anybody may have made up.
  void count_refusal(NodeId peer);
  [[nodiscard]] TransportCounters read() const;

 private:
  mutable std::mutex mutex_;  // guards peers_
  // Shared with the connections that update the counters. They can outlive the peer's membership.
  std::map<NodeId, std::shared_ptr<PeerCounters>> peers_;
  const std::shared_ptr<PeerCounters> others_ = std::make_shared<PeerCounters>();
};

}  // namespace raft
