// The actions that a core requests. An action that must wait for a disk write contains the number of this
// write.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "libraft/core/message.h"
#include "libraft/core/types.h"

namespace raft {

/// A write to the log. Report it with Persisted{sequence} as soon as it is durable. Writes must become
/// durable in the order of their numbers.
struct Persist {
  std::uint64_t sequence = 0;
  std::optional<HardState> hard_state;
  /// The log starts after this entry from now on: remove all entries up to it, or all entries if the log does
  /// not contain it. This comes before `entries`.
  std::optional<EntryId> base;
  std::vector<Entry> entries;  ///< replace all entries from the first one's index on
  /// The commit index at the end of the step. Alone, it is not worth a write.
  Index commit;
  std::vector<TermStart> term_starts =
      {};  ///< with `base`: those up to it, to be kept in place of the entries
  std::optional<StoredProgress> stored = {};  ///< if it has changed
};

/// Send `message` as soon as Persist number `after` is durable, or at once if `after` is 0
/// (thesis 3.8, 10.2.1).
struct Send {
  NodeId to;
  Message message;
  std::uint64_t after = 0;
};

/// Read the entries [first, last] from disk, at most bytes_max bytes, for a peer that needs entries which are
/// no longer in memory. Report them with LogReadResult.
struct LogReadRequest {
  NodeId peer;
  Index first;
  Index last;
  std::size_t bytes_max = 0;
};

/// The reads of ReadIndex `id` may be served as soon as the state machine has applied `index`. There may be
/// more than one response for a request, of which the lowest is enough, and responses to requests that were
/// repeated in the meantime. The index may not be committed yet, and never be if the leader fails.
struct ReadReady {
  std::uint64_t id = 0;
  Index index;
};

/// The disk of `peer` has lost log entries. It had acknowledged those up to `acknowledged`, and now has at
/// most those up to `last`.
struct LostEntries {
  NodeId peer;
  Index acknowledged;
  Index last;
};

/// The log of `leader` lacks entries that this member has committed. Raft excludes this, unless disks have
/// lost what they had acknowledged.
struct LostHistory {
  /// The Error::where with which a driver stops then.
  static constexpr std::string_view kPlace = "the log of the cluster";

  NodeId leader;
  Index first;  ///< the leader lacks this entry; it may lack earlier ones as well
  Index last;   ///< the commit index of this member
  /// This member has led as the only voter on an old log, while the cluster had others. `leader` is one of
  /// those, and `first` is not known.
  bool was_sole_voter = false;
};

/// Another member acts as the leader, although it cannot be. Its messages are ignored.
struct SecondLeader {
  NodeId id;
  Term term;

  bool operator==(const SecondLeader&) const = default;
};

/// All actions that one step requests.
struct Effects {
  std::optional<Persist> persist;
  std::vector<Send> sends;
  std::vector<LogReadRequest> log_reads;
  std::vector<ReadReady> reads_ready;
  /// ReadIndex requests that failed, for example because there is no leader. Repeat them with a new ID.
  std::vector<std::uint64_t> reads_failed;
  /// Proposals that were not accepted, because there is no leader or it is transferring its leadership. They
  /// are not in the log, and can be proposed again later.
  std::vector<SharedBytes> rejected_proposals;
  /// Peers that need entries which are no longer in the log. Send each of them a snapshot, and report the
  /// result with SnapshotEnded.
  std::vector<NodeId> snapshot_peers;
  /// Faults of other members' disks, to be reported to the administrator. The leader sends the entries again.
  std::vector<LostEntries> lost_entries;
  /// Set if the core accepted the Restore event of this step: install the snapshot as soon as `persist` is
  /// durable. If it is not set, discard the snapshot.
  std::optional<EntryId> accepted_snapshot;
  /// The entries up to this index are committed, and durable on this member: apply them.
  Index apply;
  /// If set, the member must stop and keep its data. No other action of this step may be carried out.
  std::optional<LostHistory> lost_history;
  /// The log was a copy, and now has everything that this member may have acknowledged (copied_log.h).
  bool has_copy_caught_up = false;
  std::optional<SecondLeader> second_leader;  ///< to be reported to the administrator
};

}  // namespace raft
