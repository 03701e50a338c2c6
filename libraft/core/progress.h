// What a leader knows about one peer, and how much it may send to it without an acknowledgement.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <variant>

#include "libraft/core/options.h"
#include "libraft/core/types.h"

namespace raft {

/// The leader's view of one peer. Its log is known to match the leader's up to match(), and next() is the
/// first entry to send. What may be sent depends on which of three states the peer is in:
///
///     state      the leader sends                 until                            and continues in
///     Probe      one message at a time            the entry before next() matches  Replicate
///     Replicate  entries, without waiting for     the peer rejects a message       Probe
///                responses
///     Snapshot   no entries                       the snapshot is installed        Replicate
///                                                 its transfer fails               Probe
///
/// A peer begins in Probe. It enters Snapshot from both other states, when it needs an entry that the log no
/// longer has. Heartbeats are sent in all states.
///
/// Invariants:
/// - match() < next().
/// - match() never decreases, unless the peer's disk is proven to have lost entries.
/// - Only in Replicate does next() advance when entries are sent. The messages in flight then end after
///   match(), and the last one ends just before next().
class Progress {
 public:
  explicit Progress(Index leader_last) : next_(leader_last.next()) {}

  [[nodiscard]] Index match() const { return match_; }
  [[nodiscard]] Index next() const { return next_; }
  [[nodiscard]] bool is_replicating() const { return std::holds_alternative<Replicate>(state_); }
  [[nodiscard]] bool awaits_snapshot() const { return std::holds_alternative<Snapshot>(state_); }
  /// True if the entries at next() were sent as a probe. They may still be in transit when a heartbeat has
  /// overtaken them and is answered, so the probe is repeated without them.
  [[nodiscard]] bool has_probed_with_entries() const {
    const auto* const probe = std::get_if<Probe>(&state_);
    return probe != nullptr && probe->entries_sent_at == next_;
  }
  /// True if the peer is in Replicate, and has acknowledged all entries that were sent.
  [[nodiscard]] bool idle() const {
    const auto* const replicate = std::get_if<Replicate>(&state_);
    return replicate != nullptr && replicate->inflight.empty();
  }
  /// True if the peer is idle, and has been told nothing from which it knows that its entries up to `index`
  /// are committed.
  [[nodiscard]] bool lacks_commit(Index index) const {
    return idle() && std::max(commit.sent, pair.announced) < std::min(index, match_);
  }
  /// True if another AppendEntries message with entries may be sent now.
  [[nodiscard]] bool may_send(const CoreOptions& options) const;

  /// Enters Replicate before anything was sent, because the entry before next() is expected to match.
  void skip_probing();
  /// Entries up to `last` with `bytes` payload bytes were sent.
  void on_entries_sent(Index last, std::size_t bytes);
  /// A message without entries was sent, to find out whether the entry before next() matches.
  void on_probe_sent();
  /// The peer's log matches the leader's up to `match`. Returns true if it did not reach as far before.
  bool on_accepted(Index match);
  /// The peer has rejected a message, because its log does not match at `rejected_previous`. The leader
  /// continues at `retry_next`. Returns false if the rejection is outdated.
  bool on_rejected(Index rejected_previous, Index retry_next);
  /// The peer's disk has lost entries that it had acknowledged. The leader continues at `retry_next`.
  void on_acknowledged_entries_lost(Index retry_next);
  /// The peer needs a snapshot, and one is being sent.
  void begin_snapshot();
  /// The snapshot was installed up to `match`, or its transfer has failed. After a failure, the response to
  /// the next heartbeat starts another attempt.
  void end_snapshot(std::optional<Index> match);
  /// The peer has responded to a heartbeat. If a probe was lost, it may be sent again.
  void on_heartbeat_response();

  /// The newest read rounds that the peer has confirmed. `promised` is never above `confirmed`.
  struct Rounds {
    std::uint64_t confirmed = 0;
    std::uint64_t promised = 0;  ///< with a promise on which a lease can rely
  };

  /// The newest commit index that the peer was sent.
  struct CommitSent {
    Index sent;           ///< in any message
    Index after_entries;  ///< not in a heartbeat, which may overtake the entries
  };

  /// Detects entries that were lost in transit, or by the peer's disk (leader_replies.cc).
  struct LossCheck {
    /// The peer had acknowledged the entries up to `match` before read round `round` was started. If it
    /// rejects one of them in this round or a later one, its disk has lost it.
    struct Proof {
      std::uint64_t round = 0;
      Index match;
    };

    bool is_due = false;  ///< a heartbeat was sent, and its response may show that entries were lost
    std::optional<Proof> proof;
    /// Responses from earlier read rounds are outdated: since then, the peer's disk has lost entries.
    std::uint64_t first_valid_round = 0;
  };

  /// Lets a peer that forms a quorum with the leader commit by itself (leader_pairs.cc).
  struct Pair {
    /// When the peer responded to read round `round`, none of its entries after `durable` had been durable.
    struct Report {
      std::uint64_t round = 0;
      Index durable;
    };

    bool is_supported = false;  ///< its last successful response has shown that it understands announcements
    Index announced;            ///< the newest index that was announced to it as durable
    Report report;
  };

  /// The peer has responded since the last quorum check.
  bool active = true;
  /// The tick of its last response. Empty if there was none, or if it has closed its connection since.
  std::optional<std::uint64_t> heard_at;
  std::uint64_t delay_ms = 0;  ///< see AppendReply
  /// Old entries are being read from disk for this peer. The read may outlast a change of state.
  bool reading_log = false;
  Rounds rounds;
  CommitSent commit;
  LossCheck loss;
  Pair pair;

 private:
  struct Probe {
    bool is_unanswered;
    std::optional<Index> entries_sent_at;  // next_, when the last probe with entries was sent
  };
  struct Replicate {
    struct Append {
      Index last;
      std::size_t bytes;
    };
    std::deque<Append> inflight;
    std::size_t inflight_bytes;
  };
  struct Snapshot {};

  void probe_at(Index next);
  void check_invariants() const;

  Index match_;
  Index next_;
  std::variant<Probe, Replicate, Snapshot> state_ = Probe();
};

}  // namespace raft
