// The Raft algorithm as a function from events to effects. It uses no I/O, threads, clocks or global
// variables; random numbers follow from a seed.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "libraft/core/effects.h"
#include "libraft/core/event.h"
#include "libraft/core/roles.h"
#include "libraft/core/shared_state.h"
#include "libraft/core/status.h"

namespace raft {

/// The Raft protocol of one member. `start.options` must be valid.
/// Thread: one.
class Core {
 public:
  explicit Core(CoreStart start);

  /// Processes a batch of events in order, and returns the resulting actions. The proposals of a batch share
  /// one disk write and one message per peer, so throughput grows with the size of the batches.
  [[nodiscard]] Effects step(std::vector<Event> events);

  /// The number of coming ticks that have no effects, unless another event arrives. They may be passed late,
  /// but before any later event except Applied.
  [[nodiscard]] std::uint32_t quiet_ticks() const;

  /// Returns the read index for a request that `asker` has sent in `term`, if that alone proves that this
  /// member still led after the request began. The index may not be committed yet.
  [[nodiscard]] std::optional<Index> read_index_for(NodeId asker, Term term) const;

  /// Returns the entries that this member has committed, and would lose with the snapshot of this chunk.
  [[nodiscard]] std::optional<LostHistory> check_snapshot(NodeId from, const SnapshotChunk& chunk) const;

  /// If not, the message is ignored.
  [[nodiscard]] bool is_expected_sender(NodeId from, const Message& message) const;

  [[nodiscard]] CoreStatus status() const;
  /// See Driver::is_quorum_silent.
  [[nodiscard]] bool is_quorum_silent() const;
  /// The log, for example to get the entries to apply. Valid until the next step.
  [[nodiscard]] const LogView& log() const { return shared_.log; }
  [[nodiscard]] const Membership& membership() const { return shared_.membership(); }
  [[nodiscard]] const Role& role() const { return role_; }
  [[nodiscard]] const SharedState& shared() const { return shared_; }

 private:
  void handle(Event&& event);
  void receive(NodeId from, Message&& message);
  void approach_term_of(const Message& message);
  void receive_append(NodeId from, AppendEntries&& append);
  void restore_snapshot(Restore&& restore);
  void receive_vote(NodeId from, const VoteReply& reply);
  [[nodiscard]] bool sticks_to_leader() const;
  void follow_in_term(Term term);
  void change_role(RoleChange&& next);

  SharedState shared_;
  Role role_;
};

}  // namespace raft
