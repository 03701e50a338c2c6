// Transfers of the leadership (thesis 3.10): on request, to a preferred member, and away from a leader that
// is slow or cannot replicate. libraft/README.md#elections says when a leader hands over.
//
// A transfer to a voter that has just failed would leave the cluster without progress for an election
// timeout. So a transfer without a given target first asks all voters for a response, and sends TimeoutNow to
// the first suitable one that has answered and has the whole log. If that voter does not start an election in
// time, the leader asks again, and chooses one that it has not tried. Every transfer ends after an election
// timeout at the latest.
#include <algorithm>

#include "libraft/core/handlers.h"
#include "libraft/core/quorum.h"

namespace raft {
namespace {

/// A slow leader hands over to a member whose writes take at most this part of the time of its own.
constexpr std::uint64_t kFasterFactor = 4;
/// For so many election timeouts, a leader that could not replicate leaves elections to the others. That is
/// enough for one of them with the longest timeout, after its first successor has failed.
constexpr std::uint64_t kSitOutTimeouts = 3;
/// For so many heartbeat intervals, a transfer waits for a voter that is not slow.
constexpr std::uint32_t kHeartbeatsForFastVoter = 2;

bool is_clearly_faster(const Progress& peer, const SharedState& shared) {
  return peer.delay_ms <= shared.delay_ms() / kFasterFactor;
}

/// Asks all voters for a sign of life, so that the transfer does not go to one that has just failed.
void ask_voters(Leader& leader, Transfer& transfer) {
  transfer.round = leader.round + 1;
  transfer.round_began = transfer.elapsed_ticks;
  transfer.next_try.reset();
  leader.round_due = true;
}

void transfer_to_any(Leader& leader, bool needs_faster_voter) {
  ask_voters(leader, leader.transfer.emplace(Transfer{.needs_faster_voter = needs_faster_voter}));
}

bool is_suitable(const Transfer& transfer, NodeId id, const Progress& peer, const SharedState& shared) {
  if (transfer.target) return id == transfer.target;
  if (!shared.membership().is_voter(id) || peer.rounds.confirmed < transfer.round || !peer.heard_at)
    return false;
  if (std::ranges::find(transfer.tried, id) != transfer.tried.end()) return false;
  if (transfer.needs_faster_voter) return is_clearly_faster(peer, shared);
  // A slow successor is better than none.
  return !is_slow(peer.delay_ms, shared) ||
         transfer.elapsed_ticks >= kHeartbeatsForFastVoter * shared.options.heartbeat_ticks;
}

/// Whether a voter is clearly faster, and has a quorum without this member that is no slower and can store
/// its votes before a candidate gives up.
bool has_faster_quorum(const Leader& leader, const SharedState& shared) {
  const std::uint64_t limit_ms = std::min(shared.delay_ms(), shared.to_ms(shared.options.election_ticks));
  bool has_successor = false;
  const bool has_quorum = quorum_of(shared.membership(), [&](NodeId id) {
    const auto peer = leader.peers.find(id);
    if (peer == leader.peers.end() || !responds(peer->second, shared)) return false;
    has_successor |= in_sync(leader, shared, id) && is_clearly_faster(peer->second, shared);
    return peer->second.delay_ms <= limit_ms;
  });
  return has_quorum && has_successor;
}

/// Counts a tick, and returns whether this leader has been slower than a voter for long enough to hand over.
/// If all disks are slow, one of them is always the first to recover, which is no reason.
bool stays_slower(Leader& leader, const SharedState& shared) {
  if (!is_slow(shared.delay_ms(), shared)) {
    leader.slow_ticks = 0;
    return false;
  }
  if (!has_faster_quorum(leader, shared)) {
    if (leader.slow_ticks > 0) --leader.slow_ticks;
    return false;
  }
  if (shared.log_delay.busy() || shared.state_delay.busy() || is_slow(shared.link_delay_ms, shared))
    ++leader.slow_ticks;
  return shared.options.disk_stall_ticks > 0 && leader.slow_ticks >= shared.options.disk_stall_ticks;
}

}  // namespace

bool is_slow(std::uint64_t delay_ms, const SharedState& shared) {
  return delay_ms > shared.to_ms(shared.options.heartbeat_ticks);
}

bool responds(const Progress& peer, const SharedState& shared) {
  return peer.heard_at && shared.tick - *peer.heard_at <= shared.options.election_ticks / 2;
}

void on_transfer(Leader& leader, SharedState& shared, const TransferLeadership& request) {
  if (!request.target) {
    const bool has_other_voter = std::ranges::any_of(
        leader.peers, [&](const auto& one) { return shared.membership().is_voter(one.first); });
    if (has_other_voter) transfer_to_any(leader, false);
  } else if (leader.peers.contains(*request.target) && shared.membership().is_voter(*request.target)) {
    leader.transfer = Transfer{.target = request.target};
  }
}

void tick_transfer(Leader& leader, SharedState& shared) {
  if (auto& transfer = leader.transfer) {
    if (++transfer->elapsed_ticks >= shared.options.election_ticks) {
      transfer.reset();
    } else if (!transfer->target && transfer->next_try == transfer->elapsed_ticks) {
      ask_voters(leader, *transfer);
    }
  }
  if (stays_slower(leader, shared) && !leader.transfer) {
    leader.slow_ticks = 0;  // if the transfer fails, writes go on for a while before the next one
    suspend_priority(shared);
    shared.delay_as_leader_ms = shared.delay_ms();
    transfer_to_any(leader, true);
  }
  if (const auto successor = preferred_successor(leader, shared))
    leader.transfer = Transfer{.target = successor};
}

/// Links that drop only large packets let heartbeats pass, so the leader keeps its quorum, but commits
/// nothing. The acknowledgements cannot show this, because they are as late with a large entry on a slow
/// link, or with slow disks, where another leader would do no better. So the transport reports the
/// connections on which no byte moves.
///
/// A normal transfer would wait for a follower with the whole log, which never comes. Instead, the follower
/// with the longest log starts an election at once. This member has a longer one, so it neither votes for it
/// nor may it compete, as it would win. The others must therefore be a quorum by themselves. If they are not,
/// it stays: it can still confirm reads and renew leases, which a new leader could not before its first
/// commit.
RoleChange step_down_if_stalled(Leader& leader, SharedState& shared) {
  if (leader.stalled.empty()) return std::nullopt;
  const auto can_vote = [&](NodeId id) {
    const auto peer = leader.peers.find(id);
    return peer != leader.peers.end() && responds(peer->second, shared) &&
           peer->second.delay_ms <= shared.to_ms(shared.options.election_ticks);
  };
  const auto is_reached = [&](NodeId id) {
    return id == shared.self || (!is_in(leader.stalled, id) && can_vote(id));
  };
  if (quorum_of(shared.membership(), is_reached) || !quorum_of(shared.membership(), can_vote))
    return std::nullopt;
  leader.timeout_now_sent_in_term = true;
  hand_over_at_once(leader, shared);
  suspend_priority(shared);
  shared.sits_out_until = shared.tick + (kSitOutTimeouts * shared.options.election_ticks);
  return make_follower(shared, std::nullopt);
}

void send_timeout_now_if_caught_up(Leader& leader, SharedState& shared) {
  if (!leader.transfer || leader.transfer->next_try) return;
  Transfer& transfer = *leader.transfer;
  for (const auto& [id, peer] : leader.peers) {
    if (peer.match() != shared.log.last().index || !is_suitable(transfer, id, peer, shared)) continue;
    // Its request for votes is due after another round trip and a write to its disk, which takes at most a
    // heartbeat interval unless it is slow. The next voter is tried after twice that time.
    const std::uint32_t round_trip = transfer.elapsed_ticks - transfer.round_began;
    transfer.next_try = transfer.elapsed_ticks + (2 * (round_trip + shared.options.heartbeat_ticks));
    transfer.tried.push_back(id);
    leader.timeout_now_sent_in_term = true;
    shared.send(id, TimeoutNow{shared.term()}, When::kNow);
    return;
  }
}

}  // namespace raft
