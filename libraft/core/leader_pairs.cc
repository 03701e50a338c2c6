// Where the leader and one follower are a quorum, that follower need not wait for the leader to count
// (libraft/README.md#one-round-trip-at-a-follower).
#include <algorithm>

#include "libraft/core/handlers.h"

namespace raft {
namespace {

constexpr std::uint64_t kPaceFactor = 10;

/// Whether this leader and `peer` are a majority of the voters, and the peer can make use of that.
bool is_pair(const Progress& progress, const SharedState& shared, NodeId peer) {
  const Membership& members = shared.membership();
  const bool is_changing = members.joint() || shared.configurations.newest().index > shared.commit;
  const bool are_voters = is_in(members.voters, shared.self) && is_in(members.voters, peer);
  return progress.pair.is_supported && !is_changing && are_voters && members.voters.size() <= 3;
}

/// Whether an announced entry will soon be committed, also if the follower that was told of it fails. A read
/// at the leader may have to wait for that. This is not worth a round trip if a voter is far behind, or has a
/// disk or a connection that takes many times as long.
bool keeps_pace(const Progress& peer, const SharedState& shared, NodeId id) {
  if (!shared.membership().is_voter(id) || !responds(peer, shared)) return true;
  const bool is_behind =
      !peer.is_replicating() || peer.match() + shared.options.caught_up_entries < shared.commit;
  return !is_behind && peer.delay_ms <= (kPaceFactor * shared.link_delay_ms) + shared.to_ms(1);
}

/// Besides, one voter must be as fast as the leader. If the near one has a slower disk, a read would wait for
/// that disk or for the far voter, whereas it otherwise needs only the response of the near one.
bool voters_keep_pace(const Leader& leader, const SharedState& shared) {
  const std::uint64_t own_ms = std::max(shared.to_ms(shared.log_delay.ticks()), shared.link_delay_ms);
  bool has_fast_voter = false;
  for (const auto& [id, peer] : leader.peers) {
    if (!keeps_pace(peer, shared, id)) return false;
    has_fast_voter |= shared.membership().is_voter(id) && peer.delay_ms <= own_ms + shared.to_ms(1);
  }
  return has_fast_voter;
}

bool needs_announcement(const Progress& peer, const SharedState& shared, NodeId id, Index index) {
  return index > std::max(peer.pair.announced, peer.commit.sent) && responds(peer, shared) &&
         is_pair(peer, shared, id);
}

}  // namespace

/// With lease reads, nothing is announced, because a read at the leader could then need a round trip again.
/// Nor to a peer that has failed, because reads could only wait until its announced entries are committed.
void announce_durable(Leader& leader, SharedState& shared) {
  if (shared.options.lease_reads) return;
  const Index index =
      voters_keep_pace(leader, shared) ? shared.durable : std::min(shared.durable, shared.commit);
  for (auto& [id, peer] : leader.peers) {
    if (!needs_announcement(peer, shared, id, index)) continue;
    peer.pair.announced = index;
    shared.send(id, ReadIndexReply{shared.term(), kDurableAnnouncement, peer.pair.announced}, When::kNow);
  }
}

/// The voters that hold an announcement back stop doing so when they have been silent for long enough.
std::uint32_t ticks_without_announcement(const Leader& leader, const SharedState& shared) {
  std::optional<std::uint64_t> last_heard;
  bool is_needed = false;
  for (const auto& [id, peer] : leader.peers) {
    if (keeps_pace(peer, shared, id)) {
      is_needed = is_needed || needs_announcement(peer, shared, id, shared.durable);
    } else {
      last_heard = std::max(last_heard, peer.heard_at);
    }
  }
  if (shared.options.lease_reads || !is_needed || !last_heard) return UINT32_MAX;
  return static_cast<std::uint32_t>(*last_heard + (shared.options.election_ticks / 2) - shared.tick);
}

Index highest_announced(const Leader& leader, const SharedState& shared) {
  Index highest = shared.commit;
  for (const auto& [id, peer] : leader.peers) highest = std::max(highest, peer.pair.announced);
  return highest;
}

/// A peer commits nothing that is not on its own disk. So once it has responded to the round of the read, the
/// read need not wait for that disk.
Index index_of(const PendingRead& read, const Leader& leader) {
  Index highest = read.index;
  for (const auto& [id, peer] : leader.peers) {
    const Index durable =
        peer.pair.report.round >= read.round ? peer.pair.report.durable : peer.pair.announced;
    highest = std::max(highest, std::min({read.announced, peer.pair.announced, durable}));
  }
  return highest;
}

/// Both members were in this term after the request began, and a later leader needs the vote of one of them.
std::optional<Index> read_index_for(const Leader& leader, const SharedState& shared, NodeId asker,
                                    Term term) {
  const auto peer = leader.peers.find(asker);
  if (peer == leader.peers.end() || term != shared.term() || shared.commit < leader.first_of_term)
    return std::nullopt;
  if (!is_pair(peer->second, shared, asker)) return std::nullopt;
  return highest_announced(leader, shared);
}

}  // namespace raft
