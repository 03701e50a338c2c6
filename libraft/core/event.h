// The events that a core processes. Only Received comes from another member.
#pragma once

#include <cstdint>
#include <optional>
#include <variant>
#include <vector>

#include "libraft/core/membership.h"
#include "libraft/core/message.h"
#include "libraft/core/types.h"

namespace raft {

/// One tick has passed. After a pause, the driver delivers only a few of the missed ticks.
struct Tick {};

/// The wall time, in milliseconds since 1970, for the entries that this member appends as the leader from now
/// on. 0: they get no time, unless the last entry has one.
struct WallTime {
  std::uint64_t now = 0;
};

/// Commands of this member's clients, to be appended to the log.
struct Propose {
  std::vector<SharedBytes> payloads;
};

/// Requests a read index for this member's clients. `id` must be new; Effects::reads_ready or
/// Effects::reads_failed returns it. If another member is the leader, the request or its response may be lost
/// without a notice: repeat the request after some time, and when the leader has changed.
struct ReadIndex {
  std::uint64_t id = 0;
};

/// A message from a peer.
struct Received {
  NodeId from;
  Message message;
};

/// `peer` has closed the connection on which it sends its messages, usually because its process has ended.
/// This is only a hint: it may come late, never, or while the peer is well.
struct Disconnected {
  NodeId peer;
};

/// All writes up to and including Persist number `sequence` are durable.
struct Persisted {
  std::uint64_t sequence = 0;
};

/// The state machine has applied and stored the entries up to `index`. Without this event, its speed is not
/// measured.
struct Applied {
  Index index;
};

/// How long a quorum, this member included, takes at present to respond to this member.
struct RoundTrip {
  std::uint64_t ms = 0;
};

/// The peers to or from which data has not moved for a long time, although small messages may pass.
/// Replaces the previous list. Ignored by members that are not the leader.
struct StalledPeers {
  std::vector<NodeId> peers;
};

/// The result of LogReadRequest: contiguous entries, starting with the first one requested.
struct LogReadResult {
  NodeId peer;
  std::vector<Entry> entries;
};

/// Transfers the leadership to `target`, or to the first voter that responds with a complete log. Ignored
/// by members that are not the leader.
struct TransferLeadership {
  std::optional<NodeId> target;
};

/// Sets the membership that the state machine requests. A newer request replaces an older one. Whichever
/// member is the leader changes the configuration accordingly.
struct SetMembershipTarget {
  MembershipTarget target;
  /// The last entry that the state machine had applied when it requested `target`, or an earlier one.
  Index applied;
};

/// Time has passed without ticks, for example because the process was suspended. A leader's lease ends,
/// because it is measured in ticks.
struct Paused {};

/// Removes the entries up to `upto` from the log. They must be applied, and durable in the state machine.
struct Compact {
  Index upto;
};

/// A complete snapshot with all entries up to `last` was received, and is durable next to the current state.
/// If the core accepts it, it replaces the log up to `last` (§7); see Effects::accepted_snapshot.
struct Restore {
  EntryId last;
  Configuration configuration;
  std::vector<TermStart> term_starts = {};  ///< see SnapshotChunk
};

/// The snapshot transfer that Effects::snapshot_peers requested for `peer` has ended. `match` is the last
/// entry in the snapshot if it was installed, and empty if the transfer failed.
struct SnapshotEnded {
  NodeId peer;
  std::optional<Index> match;
};

using Event = std::variant<Tick, WallTime, Propose, ReadIndex, Received, Disconnected, Persisted, Applied,
                           RoundTrip, StalledPeers, LogReadResult, TransferLeadership, SetMembershipTarget,
                           Paused, Compact, Restore, SnapshotEnded>;

}  // namespace raft
