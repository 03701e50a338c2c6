// What a leader knows about the log of one peer, and how much it may send without an acknowledgement.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>

#include "libraft/core/options.h"
#include "libraft/core/types.h"

namespace raft {

/// The state of one peer, as known to the leader. First the leader probes for the last entry that matches,
/// one message at a time. From then on it sends entries without waiting for responses, within the limits for
/// unacknowledged messages and bytes.
class Progress {
 public:
  explicit Progress(Index leader_last) : next_(leader_last.next()) {}

  [[nodiscard]] Index match() const { return match_; }
  [[nodiscard]] Index next() const { return next_; }
  [[nodiscard]] bool probing() const { return probing_; }
  /// True if the entries at next() were sent as a probe. They may still be in transit when a heartbeat has
  /// overtaken them and is answered, so the probe is repeated without them.
  [[nodiscard]] bool has_probed_with_entries() const { return probing_ && probed_at_ == next_; }
  /// True while a snapshot is being sent. The peer is sent no entries meanwhile.
  [[nodiscard]] bool awaits_snapshot() const { return awaits_snapshot_; }
  /// True if all entries that were sent are acknowledged.
  [[nodiscard]] bool idle() const { return !probing_ && inflight_.empty(); }
  /// True if the peer is idle, and has been told nothing from which it knows that its entries up to `commit`
  /// are committed.
  [[nodiscard]] bool lacks_commit(Index commit) const {
    return idle() && std::max(commit_sent, announced) < std::min(commit, match_);
  }
  /// True if another AppendEntries message with entries may be sent now.
  [[nodiscard]] bool may_send(const CoreOptions& options) const;

  /// The entry before next() is expected to match. If it does not, the rejection starts the probing.
  void skip_probing() { probing_ = false; }
  /// Entries up to `last` with `bytes` payload bytes were sent.
  void on_entries_sent(Index last, std::size_t bytes);
  /// A message without entries was sent, to find out whether the entry before `next` matches.
  void on_probe_sent() { probe_unanswered_ = probing_; }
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
  void on_heartbeat_response() { probe_unanswered_ = false; }

  /// Old entries are being read from disk for this peer.
  bool reading_log = false;
  /// The peer has responded since the last quorum check.
  bool active = true;
  /// A heartbeat was sent. Its response may show that entries were lost.
  bool loss_check_due = false;
  /// The newest read round that this peer has confirmed.
  std::uint64_t round = 0;
  /// The newest read round that it has confirmed with a promise on which a lease can rely.
  std::uint64_t promised_round = 0;
  /// The tick of its last response. Empty if there was none, or if it has closed its connection since.
  std::optional<std::uint64_t> heard_at;
  std::uint64_t delay_ms = 0;  ///< see AppendReply
  /// Responses from earlier read rounds are outdated: since then, the peer's disk has lost entries.
  std::uint64_t first_valid_round = 0;
  /// The peer had acknowledged the entries up to `match` before read round `round` was started. If it rejects
  /// one of them in this round or a later one, its disk has lost it.
  struct LossProof {
    std::uint64_t round = 0;
    Index match;
  };
  std::optional<LossProof> loss_proof;
  /// The newest commit index that was sent to this peer.
  Index commit_sent;
  /// The same without heartbeats, which do not follow the entries.
  Index commit_followed;
  /// The newest index that was announced to it as durable (leader_pairs.cc).
  Index announced;
  /// Its last successful response has shown that it understands such announcements.
  bool commits_announced = false;
  /// When it responded to read round `round`, none of its entries after `durable` had been durable.
  struct DurableReport {
    std::uint64_t round = 0;
    Index durable;
  };
  DurableReport report;

 private:
  struct InflightAppend {
    Index last;
    std::size_t bytes;
  };

  void begin_probing();

  Index match_;
  Index next_;
  bool probing_ = true;
  bool probe_unanswered_ = false;   // a probe was sent and not answered yet
  std::optional<Index> probed_at_;  // next_, when the last probe with entries was sent
  bool awaits_snapshot_ = false;
  std::deque<InflightAppend> inflight_;
  std::size_t inflight_bytes_ = 0;
};

}  // namespace raft
