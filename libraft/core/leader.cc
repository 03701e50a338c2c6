#include <algorithm>
#include <utility>

#include "libraft/core/handlers.h"
#include "libraft/core/quorum.h"
#include "libraft/core/reverts.h"

namespace raft {
namespace {

/// Advances the commit index (Figure 2, last rule for leaders). Only entries of the current term are
/// committed by counting replicas (§5.4.2).
void advance_commit(Leader& leader, SharedState& shared) {
  const Index reached{quorum_value(shared.membership(), [&](NodeId id) {
    if (id == shared.self) return shared.durable.value();
    const auto peer = leader.peers.find(id);
    return peer == leader.peers.end() ? 0 : peer->second.match().value();
  })};
  const bool own_term = shared.log.term_at(reached) == std::optional<Term>(shared.term());
  if (reached > shared.commit && own_term) shared.commit_to(reached);
}

/// Adds the reads that arrived before the first commit of the term to the next read round.
void queue_early_reads(Leader& leader, SharedState& shared) {
  if (leader.early_reads.empty() || shared.commit < leader.first_of_term) return;
  for (PendingRead& read : leader.early_reads) {
    read.index = shared.commit;
    read.announced = highest_announced(leader, shared);
    read.round = leader.round + 1;
    leader.reads.push_back(read);
  }
  leader.early_reads.clear();
}

void answer_confirmed_reads(Leader& leader, SharedState& shared) {
  if (leader.reads.empty() && !shared.options.lease_reads) return;
  const auto round_of_quorum = [&](std::uint64_t Progress::Rounds::* round) {
    return quorum_value(shared.membership(), [&](NodeId id) {
      if (id == shared.self) return leader.round;
      const auto peer = leader.peers.find(id);
      return peer == leader.peers.end() ? 0 : peer->second.rounds.*round;
    });
  };
  const std::uint64_t confirmed = round_of_quorum(&Progress::Rounds::confirmed);
  const std::uint64_t promised =
      leader.lease.rounds.empty() ? 0 : round_of_quorum(&Progress::Rounds::promised);
  while (!leader.lease.rounds.empty() && leader.lease.rounds.front().first <= promised) {
    leader.lease.confirmed_tick = leader.lease.rounds.front().second;
    leader.lease.rounds.pop_front();
  }
  auto read = leader.reads.begin();
  for (; read != leader.reads.end() && read->round <= confirmed; ++read) {
    const Index index = index_of(*read, leader);
    if (index > shared.commit) break;  // until it is committed, or the other voters have responded too
    if (!read->from) {
      shared.out.reads_ready.push_back({read->id, index});
    } else if (!read->is_answered || index < read->announced) {
      shared.send(*read->from, ReadIndexReply{shared.term(), read->id, index}, When::kNow);
    }
  }
  leader.reads.erase(leader.reads.begin(), read);
}

bool fastest_are_quorum(const Leader& leader, const SharedState& shared) {
  return leader.fastest && quorum_of(shared.membership(), [&](NodeId id) {
           return id == shared.self || is_in(*leader.fastest, id);
         });
}

/// Whether a read waits although the last round of all voters is confirmed, so only the fastest were asked.
bool awaits_fastest(const Leader& leader, const SharedState& shared) {
  return !leader.reads.empty() && fastest_are_quorum(leader, shared);
}

enum class Ask { kAllVoters, kFastest };

/// Starts a read round: the voters' responses confirm that this member is still the leader.
void begin_read_round(Leader& leader, SharedState& shared, Ask ask = Ask::kAllVoters) {
  ++leader.round;
  if (ask == Ask::kAllVoters) leader.fastest.emplace();
  auto& rounds = leader.lease.rounds;
  if (shared.options.lease_reads && (rounds.empty() || rounds.back().second != leader.lease.tick))
    rounds.emplace_back(leader.round, leader.lease.tick);
  for (auto& [peer, progress] : leader.peers) {
    const bool is_asked =
        ask == Ask::kFastest ? is_in(*leader.fastest, peer) : shared.membership().is_voter(peer);
    if (is_asked) send_heartbeat(progress, shared, peer, leader.round);
  }
}

/// Reads that follow one another cost half of the messages. If one of the fastest peers fails, the next read
/// or the next tick asks all voters.
void begin_due_round(Leader& leader, SharedState& shared) {
  if (std::exchange(leader.round_due, false)) return begin_read_round(leader, shared);
  if (leader.reads.empty() || leader.reads.back().round <= leader.round) return;
  const bool needs_all = leader.reads.size() > 1 || leader.reads.back().announced > shared.commit ||
                         !fastest_are_quorum(leader, shared);
  begin_read_round(leader, shared, needs_all ? Ask::kAllVoters : Ask::kFastest);
}

/// Whether the leader may answer reads without a read round. Each voter in the confirming quorum has heard
/// from the leader after the confirmed round started, and votes for nobody else within election_ticks after
/// that. One tenth of this time is reserved for clocks that run at different rates. Voters do accept an
/// election that transfers the leadership, so a transfer ends the lease, and after a TimeoutNow message there
/// is no lease until the end of the term.
bool holds_lease(const Leader& leader, const SharedState& shared) {
  const bool leaving = leader.transfer || leader.timeout_now_sent_in_term;
  if (!shared.options.lease_reads || leaving || !leader.lease.confirmed_tick) return false;
  const std::uint64_t age = leader.lease.tick - *leader.lease.confirmed_tick;
  return age * 10 < std::uint64_t{shared.options.election_ticks} * 9;
}

void add_read(Leader& leader, SharedState& shared, PendingRead read) {
  if (leader.reads.size() + leader.early_reads.size() >= shared.options.reads_max) {
    if (!read.from) shared.out.reads_failed.push_back(read.id);
    return;
  }
  read.index = shared.commit;
  read.round = leader.round + 1;
  read.announced = highest_announced(leader, shared);
  if (shared.commit < leader.first_of_term) {
    leader.early_reads.push_back(read);
    return;
  }
  if (holds_lease(leader, shared)) {
    read.round = 0;  // already confirmed by the lease
    leader.reads.insert(leader.reads.begin(), read);
    return;
  }
  leader.reads.push_back(read);
}

/// Returns whether a quorum has responded since the last check (thesis 6.2).
bool check_quorum(Leader& leader, SharedState& shared) {
  const bool alive = quorum_of(shared.membership(), [&](NodeId id) {
    const auto peer = leader.peers.find(id);
    return id == shared.self || (peer != leader.peers.end() && peer->second.active);
  });
  for (auto& [id, progress] : leader.peers) progress.active = false;
  return alive;
}

/// For how many ticks no quorum has responded to this leader.
std::uint64_t quorum_silence(const Leader& leader, const SharedState& shared) {
  const std::uint64_t heard_at = quorum_value(shared.membership(), [&](NodeId id) -> std::uint64_t {
    const auto peer = leader.peers.find(id);
    if (peer == leader.peers.end()) return id == shared.self ? shared.tick : 0;
    return peer->second.heard_at.value_or(0);
  });
  return std::min(shared.tick - heard_at, leader.lease.tick);
}

}  // namespace

/// A leader often hands over because its disk is slow. It could answer a probe only after it has stored the
/// new term, and its clients would see no new entry until then. But this member has its log from there, so
/// there is no need to probe.
Role make_leader(SharedState& shared, std::optional<NodeId> predecessor) {
  Leader leader;
  update_peers(leader, shared);
  for (auto& [id, progress] : leader.peers) {
    if (id == predecessor) progress.skip_probing();
  }
  leader.first_of_term = shared.log.last().index.next();
  shared.append_new(EntryType::kNoop, nullptr);
  return leader;
}

RoleChange on_tick(Leader& leader, SharedState& shared) {
  ++leader.lease.tick;
  if (++leader.quorum_ticks >= shared.options.election_ticks) {
    leader.quorum_ticks = 0;
    if (!check_quorum(leader, shared) && shared.options.check_quorum)
      return make_follower(shared, std::nullopt);
  }
  if (RoleChange follower = step_down_if_stalled(leader, shared)) return follower;
  tick_transfer(leader, shared);
  if (awaits_fastest(leader, shared)) leader.round_due = true;
  leader.fastest.reset();
  auto& rounds = leader.lease.rounds;
  while (!rounds.empty() && leader.lease.tick - rounds.front().second >= shared.options.election_ticks)
    rounds.pop_front();
  const bool is_eager = leader.eager_ticks > 0;
  if (is_eager) --leader.eager_ticks;
  if (++leader.heartbeat_ticks >= shared.options.heartbeat_ticks || is_eager) {
    leader.heartbeat_ticks = 0;
    if (shared.options.lease_reads) begin_read_round(leader, shared);
    record_stored_entries(leader, shared);
    shared.write_progress_if_idle();
    for (auto& [peer, progress] : leader.peers) {
      progress.loss.is_due = true;
      send_heartbeat(progress, shared, peer, leader.round, shared.stored.voters);
    }
  }
  return std::nullopt;
}

/// Responses follow heartbeats, so the leader waits one interval longer than its followers do.
///
/// It does not step down for this. Its followers elect a successor without it, and stepping down cannot be
/// taken back: if the round trip has merely grown, or one member is down while another one stalls, it would
/// cost an election that helps nobody.
bool is_quorum_silent(const Leader& leader, const SharedState& shared) {
  return quorum_silence(leader, shared) >= shared.silence.threshold() + shared.options.heartbeat_ticks;
}

std::uint32_t quiet_ticks(const Leader& leader, const SharedState& shared) {
  const bool may_hand_over = leader.transfer || leader.preferred_leader || is_slow(shared.delay_ms(), shared);
  if (may_hand_over || leader.eager_ticks > 0 || awaits_fastest(leader, shared)) return 0;
  if (!leader.stalled.empty()) return 0;  // it may step down
  if (quorum_silence(leader, shared) > 2 * std::uint64_t{shared.options.heartbeat_ticks}) return 0;
  // While its entries are read from the disk, the next step tells such a peer the commit index.
  for (const auto& [id, peer] : leader.peers) {
    if (peer.reading_log && peer.lacks_commit(shared.commit)) return 0;
  }
  return std::min({shared.options.heartbeat_ticks - leader.heartbeat_ticks - 1,
                   shared.options.election_ticks - leader.quorum_ticks - 1,
                   ticks_without_announcement(leader, shared)});
}

void on_propose(Leader& leader, SharedState& shared, std::vector<SharedBytes> payloads) {
  if (leader.transfer) {
    shared.reject_proposals(std::move(payloads));
    return;
  }
  for (SharedBytes& payload : payloads) shared.append_new(EntryType::kCommand, std::move(payload));
}

void on_read(Leader& leader, SharedState& shared, std::uint64_t id) {
  add_read(leader, shared, {.id = id});
}

/// If the first answer has an index that is not committed yet, the follower may have to wait for a disk. Then
/// a read round can find a lower one.
void on_read_request(Leader& leader, SharedState& shared, NodeId from, const ReadIndexRequest& request) {
  const auto index = read_index_for(leader, shared, from, request.term);
  if (index) shared.send(from, ReadIndexReply{shared.term(), request.id, *index}, When::kNow);
  if (!index || *index > shared.commit)
    add_read(leader, shared, {.id = request.id, .from = from, .is_answered = index.has_value()});
}

void on_round_confirmed(Leader& leader, const SharedState& shared, NodeId peer) {
  if (leader.fastest && shared.membership().is_voter(peer) && !fastest_are_quorum(leader, shared))
    leader.fastest->push_back(peer);
}

void on_peer_disconnected(Leader& leader, SharedState& shared, NodeId peer) {
  const auto found = leader.peers.find(peer);
  if (found == leader.peers.end()) return;
  found->second.heard_at.reset();
  leader.eager_ticks = shared.options.heartbeat_ticks;
  shared.false_alarms.disconnected(shared.term(), shared.tick);
}

void on_snapshot_ended(Leader& leader, const SnapshotEnded& ended) {
  const auto peer = leader.peers.find(ended.peer);
  if (peer != leader.peers.end()) peer->second.end_snapshot(ended.match);
}

RoleChange flush(Leader& leader, SharedState& shared) {
  advance_commit(leader, shared);
  if (is_removed(shared)) {
    hand_over_at_once(leader, shared);
    return make_follower(shared, std::nullopt);
  }
  advance_membership(leader, shared);
  queue_early_reads(leader, shared);
  begin_due_round(leader, shared);
  answer_confirmed_reads(leader, shared);
  announce_durable(leader, shared);
  for (auto& [peer, progress] : leader.peers) replicate(progress, shared, peer, leader.round);
  send_timeout_now_if_caught_up(leader, shared);
  return std::nullopt;
}

}  // namespace raft
