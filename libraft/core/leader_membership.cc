// The configurations that a leader proposes, to get from the current membership to the requested one (§6).
#include <algorithm>
#include <functional>

#include "libraft/core/handlers.h"

namespace raft {
namespace {

using Ids = std::vector<NodeId>;
/// Returns whether a member's log is so close to the leader's that the member may become a voter.
using CaughtUp = std::function<bool(NodeId)>;

Ids sorted(Ids ids) {
  std::sort(ids.begin(), ids.end());
  ids.erase(std::unique(ids.begin(), ids.end()), ids.end());
  return ids;
}

/// Returns the members that can be voters now: the requested ones that have caught up, and the replaced ones
/// whose replacements have not.
Ids eligible_voters(const Membership& now, const MembershipTarget& target, const CaughtUp& caught_up) {
  Ids voters;
  for (NodeId id : target.voters) {
    if (is_in(now.voters, id) || (is_in(now.learners, id) && caught_up(id))) voters.push_back(id);
  }
  for (const auto& [incoming, outgoing] : target.replacements) {
    if (!is_in(voters, incoming) && is_in(now.voters, outgoing)) voters.push_back(outgoing);
  }
  return sorted(std::move(voters));
}

/// Returns the configuration that follows the joint configuration `joint`.
Membership leave_joint(const Membership& joint) {
  return {.voters = joint.voters, .outgoing = {}, .learners = joint.learners};
}

/// Returns the configuration to propose next, or nothing if `now` is as close to `target` as possible at the
/// moment. `now` must not be a joint configuration.
/// - New members are added as learners, which does not change the quorum.
/// - Learners that have caught up become voters and unwanted voters are removed, in a single joint
/// configuration. A member that is being replaced stays a voter until its replacement can vote. There is
/// always at least one voter.
std::optional<Membership> next_membership(const Membership& now, const MembershipTarget& target,
                                          const CaughtUp& caught_up) {
  Ids wanted = target.voters;
  wanted.insert(wanted.end(), target.learners.begin(), target.learners.end());
  const Ids voters = eligible_voters(now, target, caught_up);
  // Change the learners first, in a configuration of their own. They do not count for the quorum, so it needs
  // no joint configuration.
  Ids learners = now.learners;
  for (NodeId id : wanted) {
    if (!is_in(now.voters, id)) learners.push_back(id);
  }
  std::erase_if(learners, [&](NodeId id) { return !is_in(wanted, id); });
  learners = sorted(std::move(learners));
  if (learners != sorted(now.learners)) return Membership{now.voters, {}, learners};
  if (voters.empty() || voters == sorted(now.voters)) return std::nullopt;
  // A voter that is to become a learner is added to the learners now. Until the joint configuration is left,
  // it also votes.
  for (NodeId id : now.voters) {
    if (!is_in(voters, id) && is_in(wanted, id)) learners.push_back(id);
  }
  std::erase_if(learners, [&](NodeId id) { return is_in(voters, id); });
  return Membership{voters, now.voters, sorted(std::move(learners))};
}

/// Whether the state machine has applied everything that earlier leaders have committed. Until then, its
/// target may be older than the current configuration, for example after a restart, and would undo a change
/// of members.
bool is_target_current(const Leader& leader, const SharedState& shared) {
  return shared.target && shared.target_applied >= leader.first_of_term;
}

/// Returns the responding voter with the most up-to-date log; of several, the one that was heard from last.
std::optional<NodeId> best_successor(const Leader& leader, const SharedState& shared) {
  std::optional<NodeId> best;
  std::pair<Index, std::uint64_t> best_rank;
  for (const auto& [peer, progress] : leader.peers) {
    if (!shared.membership().is_voter(peer) || !responds(progress, shared)) continue;
    const std::pair rank(progress.match(), *progress.heard_at);
    if (best && rank <= best_rank) continue;
    best = peer;
    best_rank = rank;
  }
  return best;
}

}  // namespace

bool in_sync(const Leader& leader, const SharedState& shared, NodeId id) {
  if (id == shared.self) return true;
  const auto peer = leader.peers.find(id);
  if (peer == leader.peers.end() || !peer->second.is_replicating() || peer->second.match() == Index())
    return false;
  return peer->second.match() + shared.options.caught_up_entries >= shared.log.last().index;
}

bool may_change_membership(const Leader& leader, const SharedState& shared) {
  const bool own_commit = shared.commit >= leader.first_of_term;
  return !leader.transfer && own_commit && shared.configurations.newest().index <= shared.commit;
}

void advance_membership(Leader& leader, SharedState& shared) {
  if (!may_change_membership(leader, shared)) return;
  std::optional<Membership> next;
  if (shared.membership().joint()) {
    next = leave_joint(shared.membership());
  } else if (is_target_current(leader, shared)) {
    next = next_membership(shared.membership(), *shared.target, [&](NodeId id) {
      return in_sync(leader, shared, id) && (id == shared.self || leader.peers.at(id).active);
    });
  }
  if (!next) return;
  shared.append_new(EntryType::kConfiguration, std::make_shared<const std::string>(encode_membership(*next)));
  update_peers(leader, shared);
}

void update_peers(Leader& leader, SharedState& shared) {
  const std::vector<NodeId> peers = shared.membership().peers_of(shared.self);
  // A waiting read must still cover what a peer that leaves now may have committed by itself.
  for (PendingRead& read : leader.reads) read.index = index_of(read, leader);
  std::erase_if(leader.peers, [&](const auto& known) {
    return !std::binary_search(peers.begin(), peers.end(), known.first);
  });
  for (NodeId peer : peers) leader.peers.try_emplace(peer, Progress(shared.log.last().index));
}

bool is_removed(const SharedState& shared) {
  return shared.configurations.newest().index <= shared.commit && !shared.membership().is_voter(shared.self);
}

void hand_over_at_once(Leader& leader, SharedState& shared) {
  for (auto& [peer, progress] : leader.peers) send_heartbeat(progress, shared, peer, leader.round);
  if (const auto successor = best_successor(leader, shared)) {
    shared.send(*successor, TimeoutNow{shared.term()}, When::kNow);
  }
}

}  // namespace raft
