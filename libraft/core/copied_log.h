// The rules for a member whose log was copied or reverted (reverts.h), and may therefore lack entries that
// the member has acknowledged, and votes that it has given.
//
// Whatever it has forgotten, another voter still has: the leader that sent the entry, or the candidate that
// got the vote. Without a leader, every voter soon asks for votes, and so shows its last entry and its term.
// The member therefore takes part in an election only after it has heard such a request from every voter, and
// then judges candidates, including itself, as if it had the newest of these logs and the highest of these
// terms. If the directories of all members were moved, they still elect a leader.
//
// The rules end when the member leads, or has caught up with a leader. The commit index in a heartbeat is no
// measure for that, because a follower may have committed more than its leader knows. A read index covers
// these entries too. The member asks for one only after it has accepted a message of the leader, which shows
// that it has all entries whose acknowledgements that leader still counts.
//
// Two cases are beyond these rules: a voter that is down and that neither the copy nor the candidate knows,
// and a deposed leader whose process was frozen, and which the copy therefore still takes for the leader.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "libraft/core/membership.h"
#include "libraft/core/message.h"

namespace raft {

/// Whether the candidate's log is at least as up-to-date as the voter's: the last entry with the higher term
/// wins, then the longer log (§5.4.1).
bool is_log_up_to_date(EntryId candidate, EntryId own);

class CopiedLog {
 public:
  /// `first_read_id` must be random, so that no response to another request is taken for one of these.
  explicit CopiedLog(std::uint64_t first_read_id) : first_read_id_(first_read_id) {}

  /// The log of an unknown sender counts too: it may have become a voter after the copy was made.
  void on_vote_request(NodeId from, const RequestVote& request);
  /// Whether a candidate whose log ends with `last` may lead `term` with the help of `self`.
  [[nodiscard]] bool may_elect(const Membership& members, NodeId self, Term term, EntryId last) const;
  /// The voters that a candidate names must be heard too, because they may have been added since the copy.
  [[nodiscard]] bool has_heard_from(const std::vector<StoredEntry>& voters, NodeId self) const;

  /// Returns the ID for a ReadIndexRequest, at most once in `interval` ticks.
  std::optional<std::uint64_t> next_read(std::uint64_t tick, std::uint32_t interval);
  /// Returns false if `reply` answers none of these requests.
  bool on_read_index(const ReadIndexReply& reply);
  /// `complete` is the last entry that is committed and durable.
  [[nodiscard]] bool has_caught_up(Index complete) const { return needed_ && complete >= *needed_; }

 private:
  std::vector<NodeId> heard_;
  EntryId newest_;
  Term highest_term_;

  std::uint64_t first_read_id_;
  std::uint64_t reads_ = 0;
  std::uint64_t next_read_tick_ = 0;
  std::optional<Index> needed_;  // the lowest read index, as another one may never be committed
};

}  // namespace raft
