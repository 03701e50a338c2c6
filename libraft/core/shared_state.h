// The state that all roles share: the persistent state, the log, and the effects of the current step.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <optional>
#include <utility>
#include <vector>

#include "libraft/base/random.h"
#include "libraft/core/copied_log.h"
#include "libraft/core/effects.h"
#include "libraft/core/log_view.h"
#include "libraft/core/options.h"
#include "libraft/core/priority.h"
#include "libraft/core/roles.h"
#include "libraft/core/silence.h"
#include "libraft/core/types.h"

namespace raft {

/// Measures how long the writes of a log or a state machine take, one after the other.
class DelayMeter {
 public:
  /// Counts a tick. `completed` changes whenever a write ends. The last write is forgotten after
  /// `forget_ticks` without another one.
  void tick(std::uint64_t completed, bool busy, std::uint32_t forget_ticks) {
    if (std::exchange(completed_, completed) != completed) last_ = std::exchange(current_, 0);
    current_ = busy ? current_ + 1 : 0;
    idle_ = busy ? 0 : idle_ + 1;
    if (idle_ >= forget_ticks) last_ = 0;
  }
  /// The ticks of the write in progress or of the last one, whichever is longer.
  [[nodiscard]] std::uint64_t ticks() const { return std::max(current_, last_); }
  [[nodiscard]] bool busy() const { return current_ > 0; }

 private:
  std::uint64_t completed_ = 0;
  std::uint64_t current_ = 0;
  std::uint64_t last_ = 0;
  std::uint64_t idle_ = 0;
};

/// Followers elect a new leader at once if theirs closes its connection, because then its process has usually
/// ended. Where something else keeps closing connections, such as a proxy, this would depose one healthy
/// leader after the other. So a member that has seen it happen waits for its election timeout for some time.
/// Times are in ticks since this member was started.
class FalseAlarms {
 public:
  explicit FalseAlarms(std::uint32_t election_ticks) : election_ticks_(election_ticks) {}

  /// A connection between this member and the leader of `term` was closed, or one of this leader's own.
  void disconnected(Term term, std::uint64_t now) {
    suspected_term_ = term;
    suspected_until_ = now + election_ticks_;
  }
  /// The process of the leader of `term` is running. `deposed`: a later term has begun.
  void leader_is_alive(Term term, bool deposed, std::uint64_t now) {
    if (term != suspected_term_ || now >= suspected_until_) return;
    if (deposed || !trusts_disconnects(now)) distrust_until_ = now + (kDistrust * election_ticks_);
  }
  [[nodiscard]] bool trusts_disconnects(std::uint64_t now) const { return now >= distrust_until_; }

 private:
  static constexpr std::uint64_t kDistrust = 60;  // in election timeouts

  std::uint32_t election_ticks_;
  Term suspected_term_;
  std::uint64_t suspected_until_ = 0;
  std::uint64_t distrust_until_ = 0;
};

/// When a message may be sent.
enum class When : std::uint8_t {
  kAtOnce,   ///< for a follower's requests, which promise nothing that it would have to remember
  kNow,      ///< as soon as the current term and vote are durable
  kDurable,  ///< after all writes so far are durable; for votes and acknowledgements
};

/// The initial state of a core, as it was found on disk.
struct CoreStart {
  NodeId self;
  CoreOptions options;
  /// The configuration that the state machine has applied last, followed by the later ones in the log,
  /// ascending.
  std::vector<Configuration> configurations;
  HardState hard_state;
  LogView log;
  Index applied;  ///< the last entry that the state machine has applied; must be in the log or its base
  Index commit;   ///< the commit index in the log; may be lower than `applied`
  std::uint64_t newest_time = 0;  ///< of the last entry in the log
  std::uint64_t seed = 0;         ///< for election timeouts
  bool lacks_state = false;       ///< see SharedState; `applied` is the base of the log then
  bool is_copy = false;           ///< see copied_log.h
  std::vector<TermStart> term_starts = {};
  StoredProgress stored = {};
  std::uint64_t sole_voter_wait_ticks = 0;  ///< see DriverParts::sole_voter_wait
};

struct SharedState {
  explicit SharedState(CoreStart start);

  const NodeId self;
  const CoreOptions options;
  /// The log is intact, but the state was lost. The member votes and acknowledges entries, which needs only
  /// the log. It does not lead until it has accepted a snapshot, which may end before its commit index.
  bool lacks_state;
  ConfigurationLog configurations;
  LogView log;
  std::vector<TermStart> term_starts;   ///< of the log, and of the history before it
  std::optional<CopiedLog> copied;      ///< set while the log may lack what this member has promised
  StoredProgress stored;                ///< see reverts.h
  bool has_unwritten_progress = false;  ///< `stored` has changed since it was last part of a write
  Index commit;
  Index durable;  ///< the last entry that is known to be durable on this member
  /// The highest value that `durable` has had. A restart can lower the commit index, but never loses such an
  /// entry, so this member has not committed a later one by itself.
  Index durable_max;
  Random random;
  Effects out;  ///< of the current step
  /// For this time the member refuses to vote for others, because a leader may rely on a lease that this
  /// member has confirmed. A new term does not end this time, and a restart begins it anew. Used only with
  /// options.lease_reads.
  std::uint32_t granted_lease_ticks = 0;
  std::uint64_t tick = 0;         ///< since this member was started
  std::uint64_t wall_time = 0;    ///< see WallTime
  std::uint64_t newest_time = 0;  ///< the latest time of all entries that this log has had
  Priorities priorities;
  /// Set while there is no leader because of a hint that the last one has failed: the tick from which on this
  /// member may start an election, which is later than the hint if the leader may rely on a lease.
  std::optional<std::uint64_t> early_elections_from;
  /// Before this tick, the member starts no election by itself: see step_down_if_stalled() and
  /// CoreStart::sole_voter_wait_ticks.
  std::uint64_t sits_out_until = 0;
  FalseAlarms false_alarms{options.election_ticks};
  SilenceDetector silence{options};
  std::optional<Index> last_applied;  ///< see Applied
  DelayMeter log_delay;
  DelayMeter state_delay;
  DelayMeter log_lag;  ///< how long entries that the others have committed wait for this member's log
  std::uint64_t slow_state_until = 0;  ///< a tick; see has_slow_disk()
  std::uint64_t link_delay_ms = 0;     ///< one way, to a quorum
  /// The delay because of which this member has last handed over. It reports at least this one while its
  /// priority is suspended, so that a load that slows down whoever leads does not move the leader in a
  /// circle.
  std::uint64_t delay_as_leader_ms = 0;
  std::optional<MembershipTarget> target;  ///< the membership that the state machine requests, if known
  Index target_applied;  ///< the last entry that the state machine had applied when it requested `target`

  [[nodiscard]] const HardState& hard_state() const { return hard_state_; }
  [[nodiscard]] Term term() const { return hard_state_.term; }
  /// The current configuration: the newest one in the log, whether it is committed or not (§6).
  [[nodiscard]] const Membership& membership() const { return configurations.newest().members; }
  /// Enters a newer term, in which this member has not voted yet.
  void enter_term(Term term);
  void vote_for(NodeId candidate);

  void send(NodeId to, Message message, When when);
  /// This member cannot accept these proposals now: adds them to Effects::rejected_proposals.
  void reject_proposals(std::vector<SharedBytes> payloads);
  /// Appends an entry to the log and to the write of this step.
  void append(Entry entry);
  /// Appends a new entry, as the leader.
  void append_new(EntryType type, SharedBytes payload);
  /// Removes the entries from `first` on, which conflict with the leader's log (§5.3). They must not be
  /// committed.
  void truncate_from(Index first);
  void commit_to(Index index);
  /// Removes the entries up to `upto` from the log. They must be applied and durable.
  void compact(Index upto);
  /// Replaces everything up to `last` with a snapshot, whose history has the terms `starts`.
  void restore(EntryId last, Configuration configuration, std::vector<TermStart> starts = {});
  /// The log has lost the committed entry `forgotten`. From now on it counts as a copy, also after a restart.
  void mark_as_reverted(Index forgotten);
  void mark_as_caught_up();
  /// Called at heartbeats. `stored` usually travels with the next write; this makes one if there is none.
  void write_progress_if_idle();
  /// All writes up to `sequence` are durable.
  void persisted(std::uint64_t sequence);
  /// Called once at the end of a step. Numbers the step's write, determines for which write each message must
  /// wait, and returns the effects.
  Effects finish_step();

  /// Whether this member may become the leader. A member that is being removed still may until the removal is
  /// committed, because it may be the only one whose log contains the new configuration (thesis 4.2.2).
  [[nodiscard]] bool may_campaign() const {
    if (lacks_state || is_outdated_sole_voter()) return false;
    return membership().is_voter(self) || configurations.at(commit).members.is_voter(self);
  }
  [[nodiscard]] bool is_sole_voter() const {
    const Membership& members = membership();
    return members.voters.size() == 1 && members.voters.front() == self && !members.joint();
  }
  /// Whether this member is only the sole voter because it has forgotten the others.
  [[nodiscard]] bool is_outdated_sole_voter() const {
    return stored.forgotten && log.last().index < *stored.forgotten && is_sole_voter();
  }
  /// Whether this member acts on hints that a peer has failed. Only a pre-vote prevents that a leader is
  /// replaced because it has lost a single link. Where connections keep being reset, the silence until they
  /// are replaced is no hint either.
  [[nodiscard]] bool takes_hints() const {
    return options.pre_vote && options.check_quorum && false_alarms.trusts_disconnects(tick);
  }
  [[nodiscard]] std::uint64_t to_ms(std::uint64_t ticks) const {
    return ticks * static_cast<std::uint64_t>(options.tick.count());
  }
  /// Whether a write to the log is not durable yet.
  [[nodiscard]] bool is_writing() const { return !pending_writes_.empty(); }
  /// Counts a tick for the meters.
  void measure_delays();
  /// Whether a disk that was measured with this delay is not worth waiting for.
  [[nodiscard]] bool exceeds_patience(std::uint64_t delay_ms) const;
  /// Whether committed entries should be applied without waiting for this member's log.
  [[nodiscard]] bool has_slow_log() const { return exceeds_patience(to_ms(log_lag.ticks())); }
  /// Whether the apply thread should leave the writes of the state to another one.
  [[nodiscard]] bool has_slow_disk() const;
  /// The delay of this member's slowest part: the log, the state machine or the links.
  [[nodiscard]] std::uint64_t delay_ms() const;
  /// Returns a random election timeout in ticks. With early_elections_from it is short, and grows with the
  /// time since then, so that on slow disks and networks an election is not disturbed by the next one.
  std::uint32_t random_election_timeout();
  /// The ticks in which an election succeeds if nothing disturbs it.
  [[nodiscard]] std::uint32_t election_duration() const;

 private:
  struct PendingWrite {
    std::uint64_t sequence;
    Index last;  ///< the last log entry that this write makes durable
  };
  struct QueuedMessage {
    Send send;
    When when;
  };

  HardState hard_state_;
  bool hard_state_dirty_ = false;
  bool is_progress_due_ = false;    // `stored` is worth a write of its own
  std::uint64_t written_tick_ = 0;  // of the newest write
  std::optional<EntryId> unwritten_base_;
  std::vector<Entry> unwritten_;
  std::vector<QueuedMessage> queued_messages_;
  std::deque<PendingWrite> pending_writes_;  // writes in progress, ascending
  std::uint64_t sequence_ = 0;               // of the newest write
  std::uint64_t hard_state_sequence_ = 0;    // of the newest write with a hard state
  std::uint64_t persisted_sequence_ = 0;
};

/// Returns the state of a follower of `leader`, with a new election timeout.
Follower make_follower(SharedState& shared, std::optional<NodeId> leader);

}  // namespace raft
