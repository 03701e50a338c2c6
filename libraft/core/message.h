// The messages between members, one struct per type. Local events have their own types (event.h), so they
// cannot arrive from the network.
#pragma once

#include <cstdint>
#include <optional>
#include <variant>
#include <vector>

#include "libraft/core/types.h"

namespace raft {

/// Requests a vote (§5.2, §5.4.1). With `pre_vote` it only asks whether the receiver would vote for the
/// sender (thesis 9.6).
struct RequestVote {
  Term term;  ///< the term of the election; in a pre-vote the sender's term + 1
  bool pre_vote = false;
  /// The leader requested this election to transfer its leadership (thesis 3.10): receivers vote even if they
  /// have a leader.
  bool transfer = false;
  EntryId last;  ///< the last entry in the candidate's log
  /// How far the voters have stored committed entries, as far as the sender knows. If a transport leaves this
  /// out of the three messages that have it, members do not notice reverted disks.
  std::vector<StoredEntry> stored = {};

  bool operator==(const RequestVote&) const = default;
};

/// The response to RequestVote. A rejection contains the voter's term, so that an outdated candidate learns
/// it.
struct VoteReply {
  Term term;  ///< the requested term if granted, otherwise the voter's term
  bool pre_vote = false;
  bool granted = false;
  std::vector<StoredEntry> stored = {};  ///< see RequestVote

  bool operator==(const VoteReply&) const = default;
};

/// Replicates log entries (§5.3). Without entries it is a heartbeat.
struct AppendEntries {
  Term term;
  EntryId previous;  ///< the entry that precedes `entries`
  Index commit;      ///< the leader's commit index
  /// The leader's newest read round; its return in the response confirms the leadership (§8, thesis 6.4).
  std::uint64_t round = 0;
  std::vector<Entry> entries;  ///< contiguous, starting at previous.index + 1
  /// A heartbeat that does not depend on the entries in transit, and should not wait for them. Only for the
  /// sender's transport; it is not transmitted.
  bool may_overtake = false;
  bool is_sole_voter = false;            ///< the leader's configuration has no other voter
  std::vector<StoredEntry> stored = {};  ///< see RequestVote; only in periodic heartbeats and in probes
};

/// The response to AppendEntries.
struct AppendReply {
  Term term;
  bool success = false;
  Index match;  ///< success: the last index that matches the leader's log and is durable; otherwise
                ///< previous.index
  /// If rejected: the newest entry of the follower that could match the leader's log, which is its last entry
  /// at or before previous.index whose term is at most previous.term. The leader continues there.
  /// On success, if its term is not 0: the sender understands kDurableAnnouncement, and none of its entries
  /// after this index has been durable. A transport may leave it empty.
  EntryId hint;
  std::uint64_t round = 0;
  /// On success: for so many milliseconds the sender votes for no other member (CoreOptions::lease_reads).
  std::uint64_t promise_ms = 0;
  /// On success: the delay of the sender's slowest part: a disk (DiskDelays), or its links to a quorum.
  std::uint64_t delay_ms = 0;

  bool operator==(const AppendReply&) const = default;
};

/// Tells the receiver to start an election at once, without a pre-vote, to take over the leadership
/// (thesis 3.10).
struct TimeoutNow {
  Term term;

  bool operator==(const TimeoutNow&) const = default;
};

/// Proposals that a follower forwards to the leader. If they are lost, the client's request times out.
struct ForwardProposals {
  Term term;  ///< the sender's term; it never makes the receiver step down
  std::vector<SharedBytes> payloads;
  /// Only the leader of `term` may append them (libraft/replica/bound_proposals.h). Only a Node sets this.
  bool is_bound = false;
};

/// Requests a read index from the leader (§8), for all reads that are waiting on the sender.
struct ReadIndexRequest {
  Term term;  ///< the sender's term; it never makes the receiver step down, but can confirm its leadership
  std::uint64_t id = 0;  ///< chosen by the sender, returned in the response

  bool operator==(const ReadIndexRequest&) const = default;
};

/// The response to ReadIndexRequest, sent after the leader has confirmed its leadership. A read is
/// linearizable if the state machine has applied the entries up to `index`.
struct ReadIndexReply {
  Term term;
  std::uint64_t id = 0;
  Index index;

  bool operator==(const ReadIndexReply&) const = default;
};

/// A ReadIndexReply with this ID answers no request. The leader announces that its log is durable up to
/// `index`, and that it forms a quorum with the receiver (libraft/README.md#one-round-trip-at-a-follower).
/// There is no type for this, because the transports of other programs enumerate the types and their fields.
inline constexpr std::uint64_t kDurableAnnouncement = UINT64_MAX;

/// A numbered chunk of a snapshot (§7, InstallSnapshot).
struct SnapshotChunk {
  Term term;
  std::uint64_t transfer = 0;  ///< the ID of the transfer; the sender uses a new one for each transfer
  EntryId last;                ///< the last entry that the snapshot includes
  std::uint64_t number = 0;    ///< starts at 0
  SharedBytes bytes;           ///< null after the last chunk; `number` is then the number of chunks
  /// With the first chunk, and without bytes: where the terms up to `last` begin, as far as the sender knows.
  /// If a transport leaves them out, the snapshot may replace entries that its history lacks.
  std::vector<TermStart> term_starts = {};
};

/// The response to SnapshotChunk.
struct SnapshotAck {
  enum class Verdict : std::uint8_t {
    kContinue = 0,   ///< the chunks before `next` were written; continue with `next`
    kInstalled = 1,  ///< the snapshot is installed durably, or the receiver no longer needs it
    kRefused = 2,    ///< the snapshot cannot be used: stop the transfer
  };
  Term term;
  std::uint64_t transfer = 0;
  std::uint64_t next = 0;
  Verdict verdict = Verdict::kContinue;

  bool operator==(const SnapshotAck&) const = default;
};

/// A message between the applications that run on two members. libraft only transports it; it may be lost.
struct PeerMessage {
  Term term;  ///< the sender's term; see Driver::read_for
  SharedBytes bytes;
};

/// Announces the sender's election priority (core/priority.h). It is sent periodically, and may be lost.
struct ElectionPriority {
  Term term;  ///< the sender's term; for information only
  std::uint8_t priority = 0;

  bool operator==(const ElectionPriority&) const = default;
};

using Message =
    std::variant<RequestVote, VoteReply, AppendEntries, AppendReply, TimeoutNow, ForwardProposals,
                 ReadIndexRequest, ReadIndexReply, SnapshotChunk, SnapshotAck, PeerMessage, ElectionPriority>;

/// Returns the term of a message.
inline Term term_of(const Message& message) {
  return std::visit([](const auto& m) { return m.term; }, message);
}

}  // namespace raft
