#include <algorithm>
#include <utility>

#include "libraft/base/check.h"
#include "libraft/core/handlers.h"
#include "libraft/core/reverts.h"

namespace raft {
namespace {

std::size_t payload_bytes(const std::vector<Entry>& entries) {
  std::size_t bytes = 0;
  for (const Entry& entry : entries) bytes += entry.bytes().size();
  return bytes;
}

void send_entries(Progress& progress, SharedState& shared, NodeId peer, std::vector<Entry> entries,
                  std::uint64_t round) {
  const Index previous = progress.next().previous();
  const auto previous_term = shared.log.term_at(previous);
  RAFT_CHECK(previous_term.has_value());
  AppendEntries append{.term = shared.term(),
                       .previous = {previous, *previous_term},
                       .commit = shared.commit,
                       .round = round,
                       .entries = std::move(entries),
                       .is_sole_voter = shared.is_sole_voter()};
  // A reverted peer must learn that before it has the entry that proves it.
  if (!progress.is_replicating()) append.stored = shared.stored.voters;
  progress.commit.sent = progress.commit.after_entries = shared.commit;
  if (append.entries.empty()) {
    progress.on_probe_sent();
  } else {
    progress.on_entries_sent(append.entries.back().index, payload_bytes(append.entries));
  }
  shared.send(peer, std::move(append), When::kNow);
}

/// Checks whether unacknowledged entries were lost: sends a message without entries that follows them. If
/// they were lost, the peer rejects it, and the leader sends them again. If the log no longer contains the
/// entries, the peer needs a snapshot.
void check_for_lost_entries(Progress& progress, SharedState& shared, NodeId peer, std::uint64_t round) {
  if (shared.log.term_at(progress.next().previous())) {
    send_entries(progress, shared, peer, {}, round);
  } else {
    progress.begin_snapshot();
    shared.out.snapshot_peers.push_back(peer);
  }
}

/// The peer has rejected a message that follows an entry which it had acknowledged. Usually such a rejection
/// is outdated. To make sure, the leader starts a read round. If the peer also rejects a message of this
/// round, its disk has lost entries. Then its earlier acknowledgements no longer count, and it is sent the
/// entries again.
void on_acknowledged_entry_rejected(Leader& leader, Progress& progress, SharedState& shared, NodeId peer,
                                    const AppendReply& reply, Index last) {
  const auto& proof = progress.loss.proof;
  if (progress.awaits_snapshot() || (proof && reply.round < proof->round)) return;
  leader.round_due = true;
  if (!proof || reply.match > proof->match) {
    progress.loss.proof = {.round = leader.round + 1, .match = progress.match()};
    return;
  }
  shared.out.lost_entries.push_back({.peer = peer, .acknowledged = progress.match(), .last = last});
  record_stored_entries(leader, shared);
  progress.on_acknowledged_entries_lost(last.next());
  progress.loss.proof.reset();
  progress.loss.first_valid_round = leader.round + 1;
}

/// A heartbeat commits only what the peer has acknowledged. A peer with a slow disk applies more than that,
/// so it is told the commit index in a message that follows the entries. The same goes for a predecessor
/// (make_leader) until its first acknowledgement, as its delay is not known yet.
bool awaits_commit_of_unacknowledged(const Progress& progress, const SharedState& shared) {
  const Index sent = progress.next().previous();
  const bool may_be_slow = shared.exceeds_patience(progress.delay_ms) || progress.match() == Index();
  return may_be_slow && progress.is_replicating() && !progress.idle() &&
         progress.commit.after_entries < std::min(shared.commit, sent) && shared.log.term_at(sent);
}

}  // namespace

void send_heartbeat(Progress& progress, SharedState& shared, NodeId peer, std::uint64_t round,
                    std::vector<StoredEntry> stored) {
  AppendEntries append{
      .term = shared.term(), .previous = {}, .commit = shared.commit, .round = round, .entries = {}};
  if (const auto term = shared.log.term_at(progress.match())) append.previous = {progress.match(), *term};
  append.may_overtake = true;
  append.is_sole_voter = shared.is_sole_voter();
  append.stored = std::move(stored);
  progress.commit.sent = std::min(shared.commit, progress.match());
  shared.send(peer, std::move(append), When::kNow);
}

void replicate(Progress& progress, SharedState& shared, NodeId peer, std::uint64_t round) {
  const Index last = shared.log.last().index;
  while (progress.may_send(shared.options)) {
    if (!shared.log.term_at(progress.next().previous())) {
      // The peer needs entries that are no longer in the log. It is sent a snapshot only if it is responding,
      // because a snapshot uses resources as long as it is open.
      if (progress.active) {
        progress.begin_snapshot();
        shared.out.snapshot_peers.push_back(peer);
      }
      return;
    }
    if (progress.next() > last || progress.has_probed_with_entries()) {
      if (progress.is_replicating()) break;
      send_entries(progress, shared, peer, {}, round);
      return;
    }
    auto entries = shared.log.cached(progress.next(), last, shared.options.append_bytes_max);
    if (!entries) {
      progress.reading_log = true;
      // Entries that are no longer in memory are on disk, but newer ones may not be durable yet.
      shared.out.log_reads.push_back(
          {peer, progress.next(), std::min(last, shared.durable), shared.options.append_bytes_max});
      return;
    }
    send_entries(progress, shared, peer, std::move(*entries), round);
  }
  // No message to the peer would tell it the new commit index, and its clients may be waiting for this.
  if (progress.lacks_commit(shared.commit)) send_heartbeat(progress, shared, peer, round);
  if (awaits_commit_of_unacknowledged(progress, shared)) send_entries(progress, shared, peer, {}, round);
}

void on_reply(Leader& leader, SharedState& shared, NodeId from, const AppendReply& reply) {
  const auto found = leader.peers.find(from);
  if (found == leader.peers.end()) return;
  Progress& progress = found->second;
  progress.active = true;
  progress.heard_at = shared.tick;
  if (reply.success) {
    progress.delay_ms = reply.delay_ms;
    progress.pair.is_supported = reply.hint.term != Term();
    if (progress.pair.is_supported && progress.pair.report.round <= reply.round &&
        reply.round <= leader.round)
      progress.pair.report = {.round = reply.round, .durable = reply.hint.index};
  }
  if (reply.round <= leader.round) {
    if (reply.round == leader.round && progress.rounds.confirmed < reply.round)
      on_round_confirmed(leader, shared, from);
    progress.rounds.confirmed = std::max(progress.rounds.confirmed, reply.round);
    if (reply.promise_ms >= shared.to_ms(shared.options.election_ticks))
      progress.rounds.promised = std::max(progress.rounds.promised, reply.round);
  }
  if (reply.round < progress.loss.first_valid_round) return;
  if (!reply.success) {
    const EntryId agree = shared.log.newest_at_most(std::min(reply.hint.index, reply.match), reply.hint.term);
    if (reply.match <= progress.match()) {
      on_acknowledged_entry_rejected(leader, progress, shared, from, reply, agree.index);
    } else {
      progress.on_rejected(reply.match, agree.index.next());
    }
    return;
  }
  if (reply.match > shared.log.last().index) return;  // acknowledges entries that were never sent
  if (progress.on_accepted(reply.match)) return;
  progress.on_heartbeat_response();
  const bool may_have_lost_entries = progress.match() < shared.log.last().index && progress.is_replicating();
  if (std::exchange(progress.loss.is_due, false) && may_have_lost_entries && !progress.reading_log) {
    check_for_lost_entries(progress, shared, from, leader.round);
  }
}

void on_log_read(Leader& leader, SharedState& shared, LogReadResult&& read) {
  const auto found = leader.peers.find(read.peer);
  if (found == leader.peers.end()) return;
  Progress& progress = found->second;
  progress.reading_log = false;
  if (read.entries.empty() || read.entries.front().index != progress.next() ||
      !progress.may_send(shared.options)) {
    return;
  }
  const Entry& last = read.entries.back();
  if (!shared.log.matches({last.index, last.term})) return;
  send_entries(progress, shared, read.peer, std::move(read.entries), leader.round);
}

}  // namespace raft
