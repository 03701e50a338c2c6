// A replica: the core with its log, its outgoing messages, and the requests that wait for it. It is a
// function from inputs to work, without threads or a clock. In production, the driver runs it with real ones;
// in the simulator, time is virtual.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <utility>
#include <vector>

#include "libraft/base/result.h"
#include "libraft/core/core.h"
#include "libraft/log/log_store.h"
#include "libraft/replica/bound_proposals.h"
#include "libraft/replica/compaction_policy.h"
#include "libraft/replica/options.h"
#include "libraft/replica/outbox.h"
#include "libraft/replica/pending_reads.h"
#include "libraft/replica/snapshot_jobs.h"
#include "libraft/replica/snapshot_receiver.h"
#include "libraft/replica/snapshot_senders.h"

namespace raft {

/// The result of one of ReplicaWork::log_reads.
struct EntriesRead {
  LogReadRequest request;
  std::vector<Entry> entries;
};

/// A read for a request of another member (Driver::read_for).
struct ForwardedRead {
  std::uint64_t ticket = 0;
  NodeId asker;
  Term term;
};

/// Everything that has happened since the last step.
struct ReplicaInput {
  std::uint32_t ticks = 0;
  std::uint64_t wall_time = 0;  ///< for new entries: see WallTime
  std::vector<std::pair<NodeId, std::vector<Message>>> messages;
  std::vector<NodeId> disconnected;  ///< peers that closed their connections after these messages
  std::vector<SharedBytes> proposals;
  std::vector<std::uint64_t> read_tickets;
  std::optional<std::uint64_t> persisted;  ///< the newest write that is durable
  std::optional<Index> applied;            ///< the last entry that the state machine has applied
  std::optional<RoundTrip> round_trip;
  std::optional<StalledPeers> stalled;
  std::optional<TransferLeadership> transfer;
  std::optional<SetMembershipTarget> target;
  /// The response to ReplicaWork::sync: the state machine is durable up to here.
  std::optional<Index> synced;
  std::vector<SnapshotResult> snapshots;    ///< the results of ReplicaWork::jobs
  bool paused = false;                      ///< time has passed without ticks
  std::optional<RetainedEntries> retained;  ///< only used together with `synced`
  std::vector<EntriesRead> entries_read;
  std::uint64_t log_room = UINT64_MAX;  ///< see DriverParts
  /// How many of `ticks` had passed before the other input arrived. At most Replica::quiet_ticks().
  std::uint32_t slept_ticks = 0;
  std::vector<ForwardedRead> forwarded_reads;
  std::optional<Index> stored;  ///< the last entry in the files of the state, if it can differ from `applied`
  bool state_awaits_log = false;  ///< its next write waits for the log
  bool is_state_full = false;     ///< it has no memory for more entries that are not in its files
  std::vector<BoundProposal> bound_proposals;
};

/// The work that a step requests. Its parts are independent of each other: the replica holds back whatever
/// must wait.
struct ReplicaWork {
  std::optional<Persist> persist;
  OutgoingMessages outgoing;
  std::vector<Entry> apply;  ///< contiguous; the continuation of earlier steps
  std::vector<ReadyReads> reads;
  /// Make the state machine durable after it has applied all entries of earlier steps and of this one, and
  /// report it in ReplicaInput::synced.
  bool sync = false;
  /// Install the snapshot that was received in this transfer, after all entries of earlier steps and before
  /// those in `apply`.
  std::optional<TransferId> install;
  std::vector<SnapshotJob> jobs;
  std::vector<LostEntries> lost_entries;  ///< see Effects
  /// Entries that are no longer in memory, for a peer, or for this member to apply. They must be read before
  /// the writes of this step and of later ones begin.
  std::vector<LogReadRequest> log_reads;
  std::optional<LostHistory> lost_history;    ///< see Effects
  std::vector<SnapshotEnded> transfers;       ///< from this member, that have succeeded or failed
  bool has_copy_caught_up = false;            ///< see Effects
  std::optional<SecondLeader> second_leader;  ///< see Effects
};

/// Thread: one.
class Replica {
 public:
  /// `log` is only used in this call. `state` is the position of the state machine. Fails
  /// with kInvalidArgument for invalid options, and with kCorruption if the log and the state do not belong
  /// together. For the other arguments, see DriverParts.
  static Result<Replica> create(const ReplicaOptions& options, const LogStore& log, SnapshotInfo state,
                                std::vector<NodeId> state_sources = {}, bool is_copy = false,
                                Index committed = {}, std::chrono::milliseconds sole_voter_wait = {});

  /// While the disk is slow, committed entries for which `may_apply_early` is true do not wait for the log.
  void allow_early_apply(std::function<bool(const Entry&)> may_apply_early) {
    may_apply_early_ = std::move(may_apply_early);
  }

  ReplicaWork step(ReplicaInput input);
  /// The last entry that is committed, and durable in this log.
  [[nodiscard]] Index logged() const { return to_apply_; }
  /// The number of coming ticks that cause no work, unless there is other input. They need no step of their
  /// own.
  [[nodiscard]] std::uint32_t quiet_ticks() const;
  /// Whether no read waits here, and the whole log is committed.
  [[nodiscard]] bool is_idle() const;

  [[nodiscard]] CoreStatus status() const { return core_.status(); }
  [[nodiscard]] const Core& core() const { return core_; }
  /// The current configuration. Valid until the next step.
  [[nodiscard]] const Membership& membership() const { return core_.membership(); }
  /// Whether this member is the leader and the log of `peer` has caught up.
  [[nodiscard]] bool is_caught_up(NodeId peer) const;
  [[nodiscard]] DiskDelays disk_delays() const;

 private:
  Replica(const ReplicaOptions& options, const LogStore& log, Index applied, CoreStart start,
          std::vector<NodeId> state_sources);

  [[nodiscard]] bool lacks_state() const { return core_.shared().lacks_state; }
  void on_transfer_request(NodeId from, Index needed);
  void answer_forwarded_reads(ReplicaInput& input, ReplicaWork& work) const;
  void pass_on_bound_proposals(ReplicaInput& input, std::vector<Event>& events, ReplicaWork& work);
  void add_events(ReplicaInput& input, std::vector<Event>& events, ReplicaWork& work);
  void hold_proposals(std::vector<SharedBytes> proposals);
  void handle_effects(Effects effects, ReplicaWork& work);
  void process_snapshot_results(std::vector<SnapshotResult> results, std::vector<Event>& events);
  void process_snapshot_messages(ReplicaInput& input);
  void process_snapshots(ReplicaInput& input, std::vector<Event>& events);
  void compact_log(const ReplicaInput& input, std::vector<Event>& events);
  void handle_restore_result(const Effects& effects);
  std::optional<Index> match_of_late_peer(NodeId peer) const;
  void process_entries_read(ReplicaInput& input, std::vector<Event>& events, ReplicaWork& work);
  [[nodiscard]] Index last_to_apply() const;
  void keep_appliable(std::vector<Entry>& entries);
  void schedule_entries(ReplicaWork& work);
  void schedule(std::vector<Entry> entries, ReplicaWork& work);

  ReplicaOptions options_;
  Core core_;
  Outbox outbox_;
  PendingReads reads_;
  Term reads_term_;  // the term in which the newest read index request was sent
  struct HeldProposal {
    SharedBytes payload;
    std::uint64_t until_tick;
  };
  std::deque<HeldProposal> held_proposals_;  // proposals that wait for a leader, oldest first
  BoundProposals bound_{options_.held_proposals_max, options_.held_ticks_max};
  std::uint64_t tick_ = 0;
  bool is_reading_ = false;                             // entries to apply were requested from the log
  Index to_apply_;                                      // the last entry that is committed and durable
  Index scheduled_;                                     // the last entry that was passed to the state machine
  std::deque<std::pair<Index, std::size_t>> applying_;  // batches that are not applied yet: last index, bytes
  std::size_t applying_bytes_ = 0;
  Index applied_;  // the last entry that is known to be applied
  Index stored_;   // the same for the files of the state
  bool is_state_full_ = false;
  std::function<bool(const Entry&)> may_apply_early_;  // may be null
  Index awaits_log_;                                   // the last entry that could not be applied early

  CompactionPolicy compaction_;
  SnapshotSenders senders_;
  SnapshotReceiver receiver_;
  SnapshotOutput snapshot_output_;           // of the current step
  std::optional<Index> restoring_;           // the last entry of a snapshot that this step offers to the core
  std::optional<LostHistory> lost_history_;  // that an incoming snapshot has shown
};

}  // namespace raft
