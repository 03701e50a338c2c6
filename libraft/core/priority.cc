#include "libraft/core/priority.h"

#include <algorithm>

#include "libraft/core/handlers.h"
#include "libraft/core/quorum.h"

namespace raft {
namespace {

/// In election timeouts: the initial waiting time before a transfer, the time for which a slow disk sets the
/// priority to 0, and the time without transfers after which the waiting time is the initial one again.
constexpr std::uint64_t kInitialWait = 2;
constexpr std::uint64_t kSuspension = 64;
constexpr std::uint64_t kWaitReset = 1024;
/// The waiting time is doubled at most this many times.
constexpr std::uint32_t kDoublingsMax = 7;
static_assert((kInitialWait << kDoublingsMax) < kWaitReset);
constexpr std::uint32_t kElectionDelaysMax = 2;

std::uint8_t own_priority(const SharedState& shared) {
  const bool is_suspended = shared.lacks_state || shared.tick < shared.priorities.suspended_until;
  return is_suspended ? 0 : shared.options.election_priority;
}

/// Returns the priority that `id` has announced within the last election timeout, or 0.
std::uint8_t priority_of(const SharedState& shared, NodeId id) {
  const auto announced = shared.priorities.announced.find(id);
  if (announced == shared.priorities.announced.end()) return 0;
  const bool is_recent = shared.tick - announced->second.at_tick <= shared.options.election_ticks;
  return is_recent && is_in(shared.membership().voters, id) ? announced->second.priority : 0;
}

/// Whether a quorum can store its votes before a candidate gives up.
bool can_elect_in_time(const Leader& leader, const SharedState& shared) {
  const std::uint64_t limit_ms = shared.to_ms(shared.options.election_ticks) / 2;
  return quorum_of(shared.membership(), [&](NodeId id) {
    if (id == shared.self) return shared.delay_ms() <= limit_ms;
    const auto peer = leader.peers.find(id);
    return peer != leader.peers.end() && peer->second.heard_at && peer->second.delay_ms <= limit_ms &&
           shared.tick - *peer->second.heard_at <= shared.options.election_ticks;
  });
}

/// Returns the voter with the highest priority above this member's own whose log has caught up.
std::optional<NodeId> find_preferred_voter(const Leader& leader, const SharedState& shared) {
  std::optional<NodeId> best;
  std::uint8_t highest = own_priority(shared);
  for (const auto& [id, announced] : shared.priorities.announced) {
    const std::uint8_t priority = priority_of(shared, id);
    if (priority <= highest || !in_sync(leader, shared, id)) continue;
    if (is_slow(leader.peers.at(id).delay_ms, shared) && !is_slow(shared.delay_ms(), shared)) continue;
    best = id;
    highest = priority;
  }
  return best;
}

}  // namespace

void tick_priorities(SharedState& shared) {
  ++shared.tick;
  const std::uint8_t own = own_priority(shared);
  if (own == 0 || shared.tick % shared.options.heartbeat_ticks != 0) return;
  if (!is_in(shared.membership().voters, shared.self)) return;
  for (NodeId peer : shared.membership().peers_of(shared.self)) {
    if (shared.membership().is_voter(peer))
      shared.send(peer, ElectionPriority{shared.term(), own}, When::kNow);
  }
}

void record_priority(SharedState& shared, NodeId from, std::uint8_t priority) {
  auto& announced = shared.priorities.announced;
  std::erase_if(announced, [&](const auto& one) { return !shared.membership().is_voter(one.first); });
  if (from != shared.self && shared.membership().is_voter(from)) announced[from] = {priority, shared.tick};
}

std::uint32_t election_delay_ticks(const SharedState& shared, std::optional<NodeId> failed_leader) {
  const std::uint8_t own = own_priority(shared);
  const auto& announced = shared.priorities.announced;
  const auto above = std::count_if(announced.begin(), announced.end(), [&](const auto& one) {
    return one.first != failed_leader && priority_of(shared, one.first) > own;
  });
  return std::min(static_cast<std::uint32_t>(above), kElectionDelaysMax) *
         shared.options.election_jitter_ticks;
}

void suspend_priority(SharedState& shared) {
  shared.priorities.suspended_until = shared.tick + kSuspension * shared.options.election_ticks;
}

std::optional<NodeId> preferred_successor(Leader& leader, SharedState& shared) {
  if (shared.priorities.announced.empty()) return std::nullopt;
  const bool may_transfer = may_change_membership(leader, shared) && !shared.membership().joint();
  const auto successor = may_transfer ? find_preferred_voter(leader, shared) : std::nullopt;
  const bool same = successor && successor == leader.preferred_leader;
  leader.preferred_leader = successor;
  leader.preferred_leader_ticks = same ? leader.preferred_leader_ticks + 1 : 0;
  Priorities& known = shared.priorities;
  const std::uint64_t election = shared.options.election_ticks;
  if (shared.tick - known.last_transfer_at > kWaitReset * election) known.transfers = 0;
  const std::uint64_t wait_ticks = election * (kInitialWait << std::min(known.transfers, kDoublingsMax));
  // The successor must be responding now, because proposals are rejected during the transfer.
  if (!successor || leader.preferred_leader_ticks < wait_ticks ||
      !responds(leader.peers.at(*successor), shared) || !can_elect_in_time(leader, shared))
    return std::nullopt;
  ++known.transfers;
  known.last_transfer_at = shared.tick;
  leader.preferred_leader_ticks = 0;
  return successor;
}

}  // namespace raft
