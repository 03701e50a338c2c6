// The event handlers, one function per role and event. Those that can end a role return the role to change
// to, or nothing to keep the current one.
#pragma once

#include <cstdint>
#include <vector>

#include "libraft/core/event.h"
#include "libraft/core/roles.h"
#include "libraft/core/shared_state.h"

namespace raft {

// follower.cc
RoleChange on_tick(Follower& follower, SharedState& shared);
/// The number of coming ticks in which on_tick() only counts, unless another event arrives.
std::uint32_t quiet_ticks(const Follower& follower, const SharedState& shared);
void on_propose(Follower& follower, SharedState& shared, std::vector<SharedBytes> payloads);
void on_read(Follower& follower, SharedState& shared, std::uint64_t id);
/// Returns false, and reports Effects::lost_history, if the leader has committed less than this member.
bool check_read_index(const Follower& follower, SharedState& shared, NodeId from,
                      const ReadIndexReply& reply);
void on_append(Follower& follower, SharedState& shared, NodeId from, AppendEntries&& append);
/// The leader has announced how far its log is durable.
void on_announcement(Follower& follower, const SharedState& shared, NodeId from,
                     const ReadIndexReply& announcement);
/// Called at the end of each step: commits the entries that are on the disks of this member and its leader.
void commit_announced(const Follower& follower, SharedState& shared);
RoleChange on_timeout_now(SharedState& shared, NodeId from);
/// The leader has closed its connection to this member. If its process has ended, the others notice this at
/// the same time, and there can be a new leader long before an election timeout has passed.
RoleChange on_leader_disconnected(Follower& follower, SharedState& shared);
/// True if the member has heard from the leader within the minimum election timeout.
bool has_active_leader(const Follower& follower, const SharedState& shared);

// candidate.cc
enum class Campaign : std::uint8_t { kPreVote, kElection, kTransfer };
/// Starts a pre-vote or an election and returns the new role. If this member is the only voter, it becomes
/// the leader at once.
Role campaign(SharedState& shared, Campaign kind);
RoleChange on_tick(Candidate& candidate, SharedState& shared);
RoleChange on_vote(Candidate& candidate, SharedState& shared, NodeId from, const VoteReply& reply);
/// In any role, answers a request for a vote or a pre-vote (Figure 2, RequestVote; §5.4.1; thesis 9.6).
/// `sticks_to_leader`: this member is the leader or has heard from the leader within an election timeout. It
/// then refuses to vote for others, except if the leader transfers its leadership (thesis 6.2, 9.6).
RoleChange answer_vote(SharedState& shared, NodeId from, const RequestVote& request, bool sticks_to_leader);

// leader.cc
Role make_leader(SharedState& shared, std::optional<NodeId> predecessor);
RoleChange on_tick(Leader& leader, SharedState& shared);
/// Whether this leader is probably cut off, although it is too early to step down.
bool is_quorum_silent(const Leader& leader, const SharedState& shared);
std::uint32_t quiet_ticks(const Leader& leader, const SharedState& shared);
void on_propose(Leader& leader, SharedState& shared, std::vector<SharedBytes> payloads);
/// A read of this member's own clients.
void on_read(Leader& leader, SharedState& shared, std::uint64_t id);
void on_read_request(Leader& leader, SharedState& shared, NodeId from, const ReadIndexRequest& request);
/// `peer` has responded to the newest read round for the first time.
void on_round_confirmed(Leader& leader, const SharedState& shared, NodeId peer);
void on_peer_disconnected(Leader& leader, SharedState& shared, NodeId peer);
void on_snapshot_ended(Leader& leader, const SnapshotEnded& ended);
/// Called at the end of each step: commits entries, answers confirmed reads, and sends messages to the peers.
RoleChange flush(Leader& leader, SharedState& shared);

// leader_pairs.cc: followers that form a quorum with the leader
/// Tells them how far the leader's log is durable, if that lets them commit more.
void announce_durable(Leader& leader, SharedState& shared);
/// For how many ticks it has nothing to tell them, unless something else happens.
std::uint32_t ticks_without_announcement(const Leader& leader, const SharedState& shared);
/// The highest index that any member may have committed.
Index highest_announced(const Leader& leader, const SharedState& shared);
/// The highest index that any member may have committed when `read` arrived, as far as is known now.
Index index_of(const PendingRead& read, const Leader& leader);
/// See Core::read_index_for.
std::optional<Index> read_index_for(const Leader& leader, const SharedState& shared, NodeId asker, Term term);

// leader_transfer.cc
void on_transfer(Leader& leader, SharedState& shared, const TransferLeadership& request);
/// Counts a tick: continues or ends a transfer, and starts one if this leader is slow or another is
/// preferred.
void tick_transfer(Leader& leader, SharedState& shared);
/// Tells the target of a transfer to start an election, once its log is complete.
void send_timeout_now_if_caught_up(Leader& leader, SharedState& shared);
/// Steps down if this leader's entries cannot reach a quorum, and the other voters can do without it.
RoleChange step_down_if_stalled(Leader& leader, SharedState& shared);
/// Whether a member with this delay should not lead if there is a faster one.
bool is_slow(std::uint64_t delay_ms, const SharedState& shared);
/// Whether the peer has responded within half an election timeout, and not closed its connection since.
bool responds(const Progress& peer, const SharedState& shared);

// leader_membership.cc: membership changes (§6)
/// Appends the next configuration to the log, if one is needed and no change is in progress.
void advance_membership(Leader& leader, SharedState& shared);
/// True if the log of `id` is known to be at most options.caught_up_entries behind the leader's.
bool in_sync(const Leader& leader, const SharedState& shared, NodeId id);
/// Whether the leader may propose a new configuration. Only one change may be in progress, and an entry of
/// the current term must be committed first. Otherwise two majorities without a common member could each
/// commit a change.
bool may_change_membership(const Leader& leader, const SharedState& shared);
/// Adds and removes peers so that they match the current configuration.
void update_peers(Leader& leader, SharedState& shared);
/// True if the current configuration is committed and this leader is not a voter in it. It must then step
/// down.
bool is_removed(const SharedState& shared);
/// Called before a leader steps down for good: sends the commit index to all peers, and tells the most
/// up-to-date voter to start an election.
void hand_over_at_once(Leader& leader, SharedState& shared);

// leader_replies.cc: responses from peers and from the disk
void on_reply(Leader& leader, SharedState& shared, NodeId from, const AppendReply& reply);
void on_log_read(Leader& leader, SharedState& shared, LogReadResult&& read);
/// Sends new entries or a probe to `peer`, within the limits for unacknowledged messages.
void replicate(Progress& progress, SharedState& shared, NodeId peer, std::uint64_t round);
/// Sends an AppendEntries message without entries. Its `previous` is the last entry that is known to match.
void send_heartbeat(Progress& progress, SharedState& shared, NodeId peer, std::uint64_t round,
                    std::vector<StoredEntry> stored = {});

}  // namespace raft
