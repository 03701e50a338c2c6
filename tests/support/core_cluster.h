// A cluster of Raft cores in one thread. The test decides about every tick, message, disk write and crash.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "libraft/core/core.h"

namespace raft::testing {

/// The persistent data of a member, which survives a crash.
struct CoreDisk {
  HardState hard_state;
  EntryId base;                 ///< the entry before the first one in the log
  std::vector<Entry> entries;   ///< entries[i] has the index base.index + 1 + i
  Index commit;                 ///< the commit index, as of the last write
  EntryId applied;              ///< the last entry that the state machine has applied
  Configuration configuration;  ///< the last configuration that was applied, stored with the state

  [[nodiscard]] const Entry* at(Index index) const;
  [[nodiscard]] Index last() const { return base.index + entries.size(); }
};

/// A cluster with the members 1 to n. After every step it checks the invariants of the core that took the
/// step and those of the whole cluster. `violation` describes the first violation, and `trace` contains the
/// last events.
class CoreCluster {
 public:
  CoreCluster(std::size_t members, CoreOptions options, std::uint64_t seed);

  // Events.
  void tick(NodeId id);
  /// Sets the clock of a member, which stands still until the next call or a restart.
  void set_wall_time(NodeId id, std::uint64_t now);
  void propose(NodeId id, const std::string& command);
  void read(NodeId id, std::uint64_t ticket);
  void transfer(NodeId from, std::optional<NodeId> to);
  /// Tells a member that `peer` has closed its connection.
  void disconnect(NodeId id, NodeId peer);
  /// Tells a member that time has passed without ticks.
  void pause(NodeId id);
  /// Sets the membership that the state machines of all members request, also of those that start later.
  void set_membership_target(MembershipTarget target);
  /// Sets the election priority of a member, from its next start on.
  void set_priority(NodeId id, std::uint8_t priority) { priorities_[id] = priority; }
  /// Gives a member other options than the cluster's, from its next start on.
  void set_options(NodeId id, const CoreOptions& options) { own_options_[id] = options; }
  /// Tells a member how far its state machine is. The cluster applies entries at once all the same.
  void report_applied(NodeId id, Index index) { step(id, {Applied{index}}); }
  void report_round_trip(NodeId id, std::uint64_t ms) { step(id, {RoundTrip{ms}}); }
  void report_stalled(NodeId id, std::vector<NodeId> peers) { step(id, {StalledPeers{std::move(peers)}}); }
  /// Starts a new member, which knows no other members until `set_membership_target` adds it to the cluster.
  void add(NodeId id);
  /// Removes the entries up to `upto` from a member's log, but only those that are applied.
  void compact(NodeId id, Index upto);
  /// Delivers the oldest snapshot that a leader has requested. Returns false if there is none. The snapshot
  /// is lost if the link is cut or the receiver is down.
  bool deliver_snapshot();
  /// Delivers the oldest message on a link. Returns false if there is none, or if the link is cut and the
  /// message is lost.
  bool deliver(NodeId from, NodeId to);
  void drop(NodeId from, NodeId to);
  void duplicate(NodeId from, NodeId to);
  /// Moves the newest message on a link to the front.
  void reorder(NodeId from, NodeId to);
  /// Completes the oldest disk write of a member. Returns false if there is none.
  bool complete_write(NodeId id);
  /// Stops a member. It loses its incomplete disk writes and all messages from and to it.
  void crash(NodeId id);
  void restart(NodeId id);
  /// Removes the entries from `first` on from the disk of a member that is down, as if it had not stored
  /// them.
  void lose_entries(NodeId id, Index first);
  /// Cuts or restores one direction of a link. Messages on a link that is cut are lost.
  void cut(NodeId from, NodeId to, bool is_cut);
  void isolate(NodeId id, bool isolated);
  void heal();

  // Combinations of events.
  /// Completes disk writes and delivers messages until there are none left.
  void settle();
  /// Ticks all running members, and calls settle() after each tick.
  void tick_all(std::uint32_t times);
  /// Ticks only `id` until it is the leader. Returns false if it does not become the leader.
  bool elect(NodeId id);
  /// Ticks all members until all running ones agree on the leader and its log is committed. Returns nothing
  /// after `ticks_max` ticks.
  std::optional<NodeId> await_leader(std::uint32_t ticks_max = 2000);

  // State.
  [[nodiscard]] bool up(NodeId id) const { return node(id).core != nullptr; }
  [[nodiscard]] const Core& core(NodeId id) const { return *node(id).core; }
  [[nodiscard]] CoreStatus status(NodeId id) const { return node(id).core->status(); }
  [[nodiscard]] bool leads(NodeId id) const { return up(id) && status(id).role == RoleName::kLeader; }
  [[nodiscard]] const CoreDisk& disk(NodeId id) const { return node(id).disk; }
  /// Returns all commands that a member has applied, in order, also before restarts.
  [[nodiscard]] std::vector<std::string> applied(NodeId id) const;
  [[nodiscard]] std::size_t in_flight(NodeId from, NodeId to) const;
  /// The messages on a link, oldest first. Tests may change them.
  [[nodiscard]] std::deque<Message>& link(NodeId from, NodeId to) { return links_[{from, to}]; }
  [[nodiscard]] std::size_t writes_under_way(NodeId id) const { return node(id).writing.size(); }
  [[nodiscard]] std::vector<NodeId> ids() const;
  [[nodiscard]] std::size_t snapshots_delivered() const { return snapshots_delivered_; }
  /// The last entry that any member has applied.
  [[nodiscard]] Index committed() const { return Index(committed_entries_.size()); }

  /// The index of each read that was answered, by ticket. reads_failed contains the reads that must be
  /// repeated.
  std::map<std::uint64_t, Index> reads_ready;
  std::set<std::uint64_t> reads_failed;
  std::vector<std::string> rejected_proposals;
  std::vector<LostEntries> lost_entries;  ///< reported by leaders
  std::optional<std::string> violation;
  std::deque<std::string> trace;

 private:
  struct Node {
    std::unique_ptr<Core> core;
    CoreDisk disk;
    std::deque<Persist> writing;
    std::deque<Send> waiting;
    std::optional<std::pair<EntryId, Configuration>>
        received;  // a snapshot that the log has not accepted yet
    std::optional<NodeId> received_from;
    std::uint64_t persisted = 0;
  };

  Node& node(NodeId id) { return nodes_.at(id); }
  [[nodiscard]] const Node& node(NodeId id) const { return nodes_.at(id); }
  void start_core(NodeId id);
  void step(NodeId id, std::vector<Event> events);
  void handle_effects(NodeId id, Effects effects);
  void send(NodeId from, Send send);
  void apply(NodeId id, Index upto);
  void install(NodeId id);
  /// Discards a snapshot that a member's log has not accepted yet, and tells the sender.
  void discard_received(Node& receiver, NodeId id);
  void write(Node& self, const Persist& persist);
  [[nodiscard]] bool held_by_a_quorum(const Entry& entry) const;
  void check_after_step(NodeId id, const CoreStatus& before);
  void check_vote(NodeId id, const HardState& hard_state);
  void fail(const std::string& what);
  void add_to_trace(std::string line);

  CoreOptions options_;
  std::uint64_t seed_;
  std::uint64_t start_count_ = 0;
  struct Snapshot {
    NodeId from;
    NodeId to;
    EntryId last;
    Configuration configuration;
  };
  std::deque<Snapshot> snapshots_;
  std::size_t snapshots_delivered_ = 0;
  std::optional<MembershipTarget> target_;
  std::map<NodeId, std::uint8_t> priorities_;
  std::map<NodeId, CoreOptions> own_options_;
  std::map<NodeId, Node> nodes_;
  std::map<std::pair<NodeId, NodeId>, std::deque<Message>> links_;
  std::set<std::pair<NodeId, NodeId>> cuts_;
  std::vector<Entry> committed_entries_;  // all committed entries; the entry with index 1 comes first
  std::map<Term, NodeId> leaders_;
  std::map<std::pair<NodeId, Term>, NodeId> votes_;
};

}  // namespace raft::testing
