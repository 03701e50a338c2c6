// The network between the members. It delays, loses, duplicates and repeats messages, and can be partitioned.
// Each message takes the connection that libraft/net would use for it.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "libraft/core/message.h"
#include "libraft/net/handshake.h"
#include "tests/sim/cluster/event_queue.h"
#include "tests/sim/cluster/random.h"
#include "tests/sim/run/coverage.h"
#include "tests/sim/run/options.h"

namespace sim {

/// What fits into a packet of an ordinary network.
inline constexpr std::size_t kPacketBytes = 1400;

/// Not thread-safe.
class Network {
 public:
  using Deliver = std::function<void(raft::NodeId from, raft::NodeId to, std::vector<raft::Message>)>;

  Network(const NetworkOptions& options, std::uint64_t seed, EventQueue& queue, Coverage& coverage,
          Deliver deliver);

  void send(raft::NodeId from, raft::NodeId to, std::vector<raft::Message> messages);
  /// Calls `arrived` when a request or response that does not belong to Raft arrives. It may be lost.
  void call(raft::NodeId from, raft::NodeId to, std::function<void()> arrived);

  /// Drops all messages in this direction, including those that are on their way.
  void cut(raft::NodeId from, raft::NodeId to) { cut_.insert({from, to}); }
  void cut_both(raft::NodeId a, raft::NodeId b);
  void heal(raft::NodeId a, raft::NodeId b);
  void heal_all();
  /// Drops the packets of more than `bytes` from and to this member, as a wrong MTU does. A connection with
  /// such a message stalls, and loses all later ones, until it is replaced ten seconds later.
  void drop_large_packets(raft::NodeId id, std::size_t bytes) { packet_bytes_[id] = bytes; }
  [[nodiscard]] bool drops_large_packets() const { return !packet_bytes_.empty(); }
  /// See raft::Transport.
  [[nodiscard]] Micros stalled_for(raft::NodeId from, raft::NodeId to) const;
  [[nodiscard]] std::uint64_t partial_reads(raft::NodeId to) const;
  /// Whether the writes that followers forward to the leader are lost.
  void drop_proposals(bool drops) { drops_proposals_ = drops; }
  /// Delivers to `to` an acknowledgement that it was sent in an earlier term, even if it is disconnected:
  /// routers and kernels may still have held the message when the connection was cut. Returns false if there
  /// is none.
  bool deliver_stale_reply(raft::NodeId to);
  /// Drops the old messages that are still to be delivered again.
  void drop_replays() { delivers_replays_ = false; }
  /// The member has started, and accepts connections.
  void listen(raft::NodeId id) { listening_.insert(id); }
  /// The member has stopped: drops everything that is on its way on its connections with a limited speed.
  void lose_connections(raft::NodeId id);
  /// The time until everything that `from` has sent to `to` has arrived.
  [[nodiscard]] Micros until_all_arrived(raft::NodeId from, raft::NodeId to) const;
  /// The same for all members.
  [[nodiscard]] Micros until_all_arrived() const;
  [[nodiscard]] bool is_cut(raft::NodeId from, raft::NodeId to) const { return cut_.contains({from, to}); }
  [[nodiscard]] bool is_connected(raft::NodeId from, raft::NodeId to) const {
    return listening_.contains(to) && !is_cut(from, to) && !is_cut(to, from);
  }

  /// Messages from and to this member take so much longer.
  void set_distance(raft::NodeId id, Micros delay) { distances_[id] = delay; }
  /// Takes effect for messages that are sent from now on.
  void set_options(const NetworkOptions& options) { options_ = options; }
  [[nodiscard]] const NetworkOptions& options() const { return options_; }
  [[nodiscard]] std::uint64_t messages_sent() const { return messages_sent_; }

 private:
  using Link = std::pair<raft::NodeId, raft::NodeId>;
  struct Packet {
    Link link;
    std::vector<raft::Message> messages;
  };

  /// The acknowledgements that a leader was sent, in its newest term and in the one before.
  struct Acknowledgements {
    raft::Term term;
    std::vector<std::pair<raft::NodeId, raft::AppendReply>> newest;
    std::vector<std::pair<raft::NodeId, raft::AppendReply>> earlier;
  };

  struct Connection {
    std::uint64_t number = 0;  // changes when the connection is lost
    Micros free_at = 0;        // when everything that waits has been sent
    Micros last_arrival = 0;
    std::optional<Micros> stalled_at;
  };

  static Packet without_proposals(Packet packet);
  void send_on(raft::ConnectionKind kind, Packet packet);
  [[nodiscard]] bool stalls(Connection& connection, const Packet& packet);
  void send_slowly(Connection& connection, const Packet& packet, std::uint64_t bytes_per_second);
  void keep_acknowledgements(const Packet& packet);
  void deliver_after(Packet packet, Micros delay);
  Micros draw_delay(const Link& link, Connection& connection, Micros waiting = 0);
  void keep_sample(const Packet& packet);

  NetworkOptions options_;
  Random random_;
  EventQueue& queue_;
  Coverage& coverage_;
  const Deliver deliver_;
  std::set<raft::NodeId> listening_;
  std::set<Link> cut_;
  std::map<raft::NodeId, std::size_t> packet_bytes_;
  bool drops_proposals_ = false;
  std::map<raft::NodeId, Micros> distances_;
  std::map<Link, std::map<raft::ConnectionKind, Connection>> connections_;
  std::deque<Packet> samples_;  // some of the sent messages, to be delivered again; at most kSamplesMax
  bool delivers_replays_ = true;
  Random stale_reply_random_;
  std::map<raft::NodeId, Acknowledgements>
      acknowledgements_;  // by receiver; at most kAcknowledgementsMax for each term
  std::uint64_t messages_sent_ = 0;
};

}  // namespace sim
