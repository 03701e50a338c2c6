// The three roles of a member, each with the state that only this role has. The state is discarded when the
// role changes.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <utility>
#include <variant>
#include <vector>

#include "libraft/core/progress.h"
#include "libraft/core/types.h"

namespace raft {

struct Follower {
  std::optional<NodeId> leader;
  /// Since the last message from the leader or the last vote for a candidate.
  std::uint32_t elapsed_ticks = 0;
  std::uint32_t timeout_ticks = 0;
  std::uint64_t newest_round = 0;  ///< AppendEntries::round of the last message in this term
  /// The last durable entry at the time of the last message that got no response.
  Index durable_when_silent;
  /// The ReadIndex requests that were sent to this leader, and the commit index at the time of the first.
  struct SentReads {
    std::uint64_t first_id = 0;
    std::uint64_t last_id = 0;
    Index commit;
  };
  std::optional<SentReads> sent_reads;
  Index leader_durable;  ///< the highest index that this leader has announced
};

/// A candidate, or with `pre_vote` a member that only asks whether it could win an election (thesis 9.6).
struct Candidate {
  bool pre_vote = false;
  std::map<NodeId, bool> votes;
  std::optional<NodeId> predecessor;  ///< the leader that has asked for this election
  std::uint32_t elapsed_ticks = 0;
  std::uint32_t timeout_ticks = 0;
};

/// A read that waits until a quorum has confirmed this leader in read round `round` or a later one.
struct PendingRead {
  std::uint64_t id = 0;
  std::optional<NodeId> from;  ///< the follower that sent the request; empty for this member's own
  Index index;                 ///< the commit index when it arrived
  std::uint64_t round = 0;
  Index announced;           ///< the highest index that a follower may have committed by then
  bool is_answered = false;  ///< with `announced`; a second answer only helps if its index is lower
};

/// A transfer of the leadership that is in progress (thesis 3.10).
struct Transfer {
  std::optional<NodeId> target;  ///< empty: the first suitable voter that confirms read round `round`
  std::uint32_t elapsed_ticks = 0;
  std::uint64_t round = 0;
  std::uint32_t round_began = 0;            ///< in elapsed_ticks
  bool needs_faster_voter = false;          ///< the reason is that this leader is slow
  std::vector<NodeId> tried = {};           ///< these were sent TimeoutNow
  std::optional<std::uint32_t> next_try{};  ///< set while the last of them has time to start its election
};

/// The lease with which a leader answers reads without asking the other members (thesis 6.4.1). It is valid
/// for some time after the start of the newest read round that a quorum has confirmed.
struct Lease {
  std::uint64_t tick = 0;  ///< ticks since this member became the leader
  /// The first read round of each recent tick, with this tick, until it is confirmed. Ascending.
  std::deque<std::pair<std::uint64_t, std::uint64_t>> rounds;
  std::optional<std::uint64_t> confirmed_tick;  ///< the start of the newest confirmed round
};

struct Leader {
  std::map<NodeId, Progress> peers;
  Index first_of_term;  ///< the index of this term's no-op entry; reads wait until it is committed (§8)
  std::uint32_t heartbeat_ticks = 0;     ///< since the last heartbeat
  std::uint32_t quorum_ticks = 0;        ///< since the last quorum check
  std::uint64_t round = 0;               ///< the newest read round that was sent to the peers
  bool round_due = false;                ///< ask all voters in a new round at the end of the step
  std::vector<PendingRead> reads;        ///< in ascending order of their rounds
  std::vector<PendingRead> early_reads;  ///< reads that wait for the first commit of this term
  std::optional<Transfer> transfer;
  /// This leader has sent a TimeoutNow message in this term. It may arrive at any time, and voters accept the
  /// election that it starts even if they have a leader. So this leader can no longer rely on a lease.
  bool timeout_now_sent_in_term = false;
  std::optional<NodeId> preferred_leader;    ///< a caught-up voter with a higher priority
  std::uint64_t preferred_leader_ticks = 0;  ///< for how long it has been the same voter
  Lease lease;
  std::uint32_t slow_ticks = 0;  ///< spent in slow writes since the last fast one
  /// For this time a heartbeat is sent at every tick, because a connection was closed: the followers should
  /// learn that this leader is alive before they elect another one.
  std::uint32_t eager_ticks = 0;
  /// The first peers to confirm the last round that all voters were asked in, up to a quorum. Until the next
  /// tick, only they are asked for a single read. Not set before the first such round of a tick.
  std::optional<std::vector<NodeId>> fastest;
  std::vector<NodeId> stalled;  ///< see StalledPeers
};

using Role = std::variant<Follower, Candidate, Leader>;
/// The role to change to, or nothing to keep the current one. Only core.cc assigns the role.
using RoleChange = std::optional<Role>;

}  // namespace raft
