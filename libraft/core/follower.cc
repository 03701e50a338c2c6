#include <algorithm>
#include <iterator>
#include <utility>

#include "libraft/core/handlers.h"

namespace raft {
namespace {

/// Rejects entries because the previous one does not match (§5.3, step 2 in Figure 2), and tells the leader
/// up to where the logs could match.
void reject(SharedState& shared, NodeId from, const AppendEntries& append) {
  const EntryId hint = shared.log.newest_at_most(append.previous.index, append.previous.term);
  shared.send(from,
              AppendReply{.term = shared.term(),
                          .success = false,
                          .match = append.previous.index,
                          .hint = hint,
                          .round = append.round},
              When::kDurable);
}

/// Appends the entries that are not in the log yet, after removing those that conflict with them (§5.3, steps
/// 3 and 4 in Figure 2).
void append_new_entries(SharedState& shared, std::vector<Entry>& entries) {
  auto fresh = std::find_if(entries.begin(), entries.end(), [&](const Entry& entry) {
    return shared.log.term_at(entry.index) != std::optional<Term>(entry.term);
  });
  if (fresh == entries.end()) return;
  if (fresh->index <= shared.log.last().index) shared.truncate_from(fresh->index);
  for (; fresh != entries.end(); ++fresh) shared.append(std::move(*fresh));
}

/// Whether this member has committed another entry in the place of `id`. Of the entries that are no longer in
/// its log, it only knows that their terms are not higher than that of the base.
bool contradicts_committed(const SharedState& shared, EntryId id) {
  if (id == EntryId{} || id.index > shared.commit) return false;
  const auto own = shared.log.term_at(id.index);
  return own ? *own != id.term : id.term > shared.log.base().term;
}

/// Every leader has all committed entries (§5.4.3), but only if no disk has forgotten what it acknowledged.
std::optional<Index> find_contradiction(const SharedState& shared, const AppendEntries& append) {
  if (contradicts_committed(shared, append.previous)) return append.previous.index;
  for (const Entry& entry : append.entries) {
    if (entry.index > shared.commit) break;
    if (contradicts_committed(shared, {entry.index, entry.term})) return entry.index;
  }
  return std::nullopt;
}

/// Skips the entries up to the commit index, which this member may have removed from its log already.
void skip_committed(AppendEntries& append, Index commit) {
  const auto fresh = std::find_if(append.entries.begin(), append.entries.end(),
                                  [&](const Entry& entry) { return entry.index > commit; });
  if (fresh != append.entries.begin()) {
    const Entry& skipped = *std::prev(fresh);
    append.previous = {skipped.index, skipped.term};
    append.entries.erase(append.entries.begin(), fresh);
  }
}

/// Returns false for entries that no correct leader sends: with a gap, with the term 0, a decreasing term or
/// one above the message's term, or with a configuration that is invalid or has no voters.
bool is_well_formed(const AppendEntries& append) {
  EntryId previous = append.previous;
  for (const Entry& entry : append.entries) {
    if (entry.type == EntryType::kConfiguration) {
      const auto members = decode_membership(entry.bytes());
      if (!members || members->voters.empty()) return false;
    }
    if (entry.term == Term()) return false;
    if (entry.index != previous.index.next() || entry.term < previous.term || entry.term > append.term)
      return false;
    previous = {entry.index, entry.term};
  }
  return true;
}

/// A message without entries that brings a new commit index is usually sent only for this index, and then
/// needs no response. But a heartbeat looks the same, and the leader must continue to hear from this member.
/// So the message gets a response unless entries were acknowledged since the last one that got none.
bool has_acknowledged_more(const Follower& follower, const SharedState& shared) {
  return shared.durable == shared.log.last().index && shared.durable > follower.durable_when_silent;
}

/// Replacing a leader that may only be stalling is worth it if the election is quick. With lease reads it
/// cannot begin before the timeout, and on slow disks it takes two writes, one after the other.
bool has_silent_leader(const Follower& follower, SharedState& shared) {
  if (!follower.leader || !shared.takes_hints() || shared.options.lease_reads) return false;
  const std::uint64_t write = shared.log_delay.ticks();
  const std::uint64_t election = shared.exceeds_patience(shared.to_ms(write)) ? 2 * write : 0;
  return shared.silence.is_hint(*follower.leader, follower.elapsed_ticks, shared.tick) &&
         follower.elapsed_ticks >= shared.silence.threshold() + election;
}

/// Acts on a hint that `leader` has failed. All followers get it at the same moment, so they can take turns
/// instead of waiting for a random time.
Follower give_up_leader(NodeId leader, SharedState& shared) {
  shared.priorities.announced.erase(leader);
  shared.early_elections_from = shared.tick + shared.granted_lease_ticks;
  const auto turns_before = std::ranges::count_if(
      shared.membership().voters, [&](NodeId id) { return id < shared.self && id != leader; });
  Follower next = make_follower(shared, std::nullopt);
  next.timeout_ticks =
      shared.granted_lease_ticks + 1 + static_cast<std::uint32_t>(turns_before) * shared.election_duration();
  return next;
}

}  // namespace

bool has_active_leader(const Follower& follower, const SharedState& shared) {
  return follower.leader && follower.elapsed_ticks < shared.options.election_ticks;
}

RoleChange on_tick(Follower& follower, SharedState& shared) {
  ++follower.elapsed_ticks;
  if (has_silent_leader(follower, shared)) return give_up_leader(*follower.leader, shared);
  // A voter gives its leader up by beginning an election.
  const bool begins_elections = shared.membership().is_voter(shared.self) && !shared.is_outdated_sole_voter();
  if (follower.elapsed_ticks >= follower.timeout_ticks && !begins_elections) follower.leader.reset();
  const bool alone = shared.membership().peers_of(shared.self).empty();
  const bool due =
      follower.elapsed_ticks >= follower.timeout_ticks + election_delay_ticks(shared, follower.leader) ||
      alone;
  if (shared.tick < shared.sits_out_until) return std::nullopt;
  if (!shared.may_campaign() || !due || shared.granted_lease_ticks > 0) return std::nullopt;
  return campaign(shared, shared.options.pre_vote ? Campaign::kPreVote : Campaign::kElection);
}

/// Only while heartbeats arrive in time, so every election is timed tick by tick.
std::uint32_t quiet_ticks(const Follower& follower, const SharedState& shared) {
  const auto& voters = shared.membership().voters;
  if (!follower.leader || (voters.size() == 1 && voters.front() == shared.self)) return 0;
  const std::uint32_t overdue = std::min(shared.options.heartbeat_ticks * 3 / 2, follower.timeout_ticks);
  return overdue - std::min(overdue, follower.elapsed_ticks + 1);
}

RoleChange on_leader_disconnected(Follower& follower, SharedState& shared) {
  shared.false_alarms.disconnected(shared.term(), shared.tick);
  if (!shared.takes_hints()) return std::nullopt;
  return give_up_leader(*follower.leader, shared);
}

void on_propose(Follower& follower, SharedState& shared, std::vector<SharedBytes> payloads) {
  if (follower.leader) {
    shared.send(*follower.leader, ForwardProposals{shared.term(), std::move(payloads)}, When::kAtOnce);
  } else {
    shared.reject_proposals(std::move(payloads));
  }
}

/// The term in the request only tells the leader that this member has not voted in a later one so far. That
/// stays true if a crash makes it forget the term.
void on_read(Follower& follower, SharedState& shared, std::uint64_t id) {
  if (follower.leader) {
    if (!follower.sent_reads) follower.sent_reads = {.first_id = id, .last_id = id, .commit = shared.commit};
    follower.sent_reads->last_id = id;
    shared.send(*follower.leader, ReadIndexRequest{shared.term(), id}, When::kAtOnce);
  } else {
    shared.out.reads_failed.push_back(id);
  }
}

/// Terms do not tell two histories apart if a member that forgot its vote has elected a second leader in the
/// same term, and a leader with a shorter log sends nothing that could be compared.
bool check_read_index(const Follower& follower, SharedState& shared, NodeId from,
                      const ReadIndexReply& reply) {
  const auto& sent = follower.sent_reads;
  const bool is_answer = sent && follower.leader == from && reply.term == shared.term() &&
                         reply.id >= sent->first_id && reply.id <= sent->last_id;
  if (!is_answer || reply.index >= sent->commit) return true;
  shared.out.lost_history = {.leader = from, .first = reply.index.next(), .last = shared.commit};
  return false;
}

void on_append(Follower& follower, SharedState& shared, NodeId from, AppendEntries&& append) {
  follower.leader = from;
  follower.elapsed_ticks = 0;
  if (shared.options.lease_reads) shared.granted_lease_ticks = shared.options.election_ticks;
  if (!is_well_formed(append)) return;
  if (const auto lost = find_contradiction(shared, append)) {
    shared.out.lost_history = {.leader = from, .first = *lost, .last = shared.commit};
    return;
  }
  if (append.previous.index < shared.commit) skip_committed(append, shared.commit);
  if (append.previous.index >= shared.commit && !shared.log.matches(append.previous)) {
    reject(shared, from, append);
    return;
  }
  const Index match = append.previous.index + append.entries.size();
  const bool heartbeat = append.entries.empty();
  append_new_entries(shared, append.entries);
  if (shared.copied) {
    if (const auto id = shared.copied->next_read(shared.tick, shared.options.heartbeat_ticks))
      shared.send(from, ReadIndexRequest{shared.term(), *id}, When::kAtOnce);
  }
  if (!append.stored.empty()) shared.write_progress_if_idle();
  const Index committed_before = shared.commit;
  shared.commit_to(std::min(append.commit, match));
  const bool is_new_round = append.round > std::exchange(follower.newest_round, append.round);
  if (heartbeat && shared.commit > committed_before && !is_new_round &&
      has_acknowledged_more(follower, shared)) {
    follower.durable_when_silent = shared.durable;
    return;
  }
  AppendReply reply{.term = shared.term(),
                    .success = true,
                    .match = match,
                    .hint = {shared.durable_max, shared.term()},
                    .round = append.round};
  reply.promise_ms = shared.to_ms(shared.granted_lease_ticks);
  const bool is_suspended = shared.tick < shared.priorities.suspended_until;
  reply.delay_ms = std::max(shared.delay_ms(), is_suspended ? shared.delay_as_leader_ms : 0);
  // The response to a heartbeat confirms the leadership, so it must not wait for the disk. Therefore it
  // acknowledges only entries that are durable already.
  if (heartbeat) reply.match = std::min(match, shared.durable);
  shared.send(from, reply, heartbeat ? When::kNow : When::kDurable);
}

void on_announcement(Follower& follower, const SharedState& shared, NodeId from,
                     const ReadIndexReply& announcement) {
  if (follower.leader != from || announcement.term != shared.term()) return;
  follower.leader_durable = std::max(follower.leader_durable, announcement.index);
}

/// An entry of the current term can only have come from this leader, so the leader has the same one on its
/// disk. As at the leader, an entry of an earlier term is never committed by counting (§5.4.2).
void commit_announced(const Follower& follower, SharedState& shared) {
  const Index on_both_disks = std::min(follower.leader_durable, shared.durable);
  if (on_both_disks <= shared.commit) return;
  if (shared.log.term_at(on_both_disks) == shared.term()) shared.commit_to(on_both_disks);
}

RoleChange on_timeout_now(SharedState& shared, NodeId from) {
  if (!shared.may_campaign() || shared.copied) return std::nullopt;
  Role next = campaign(shared, Campaign::kTransfer);
  if (auto* candidate = std::get_if<Candidate>(&next)) candidate->predecessor = from;
  return next;
}

}  // namespace raft
