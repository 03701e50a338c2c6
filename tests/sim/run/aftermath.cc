#include "tests/sim/run/aftermath.h"

#include <algorithm>
#include <string>
#include <vector>

#include "libraft/core/describe.h"
#include "tests/sim/run/lost_majority.h"

namespace sim {
namespace {

constexpr Micros kAftermathMax = 600 * kSecond;
constexpr Micros kAftermathStep = 2 * kSecond;
/// The result must last, because messages and changes of members may still be on their way.
constexpr int kCalmSteps = 8;

bool has_one_history(Cluster& cluster) {
  const Node* const leader = cluster.leader();
  if (leader == nullptr || !cluster.servers().complete() || leader->membership().joint()) return false;
  const auto has_same_state = [&](raft::NodeId id) {
    const Node* const member = cluster.node(id);
    return member != nullptr && member->running() && member->status().leader == leader->self() &&
           member->machine().state_hash() == leader->machine().state_hash();
  };
  // An old copy of a removed member that was the only voter cannot know of the others, nor they of it.
  const auto leads_too = [&](const Node* other) {
    return other != leader && other->status().role == raft::RoleName::kLeader &&
           (leader->membership().has(other->self()) || other->membership().has(leader->self()));
  };
  return std::ranges::all_of(leader->membership().peers_of(leader->self()), has_same_state) &&
         std::ranges::none_of(cluster.running(), leads_too);
}

bool has_reported_its_end(Cluster& cluster) {
  const auto has_alarm = [](const Node* member) { return !member->machine().alarms().empty(); };
  if (cluster.is_forked() && std::ranges::any_of(cluster.running(), has_alarm)) return true;
  return cluster.servers().has_lost_majority() &&
         std::ranges::all_of(cluster.running(), [](const Node* member) {
           return member->host().participant()->status_line().starts_with("waiting for");
         });
}

/// Keeps the history of the leader, and switches off all servers that are not its members.
void end_fork(Cluster& cluster) {
  const auto is_settled = [&] {
    return has_one_history(cluster) &&
           cluster.leader()->machine().applied().index == cluster.leader()->status().last.index;
  };
  if (!cluster.run_until(kAftermathMax, is_settled))
    return cluster.fail("after a fork: the leader does not apply its log" + cluster.describe_members());
  const Node& leader = *cluster.leader();
  for (const Node* other : cluster.running()) {
    if (!leader.membership().has(other->self()) && other->last_applied() != nullptr)
      cluster.retire(other->self());
  }
  cluster.continue_from(LogTree::branch_to(leader.last_applied()), cluster.kv().highest_applied());
}

}  // namespace

bool await_one_history(Cluster& cluster) {
  cluster.servers().restart_waiting();
  int calm = 0;
  int ended = 0;
  for (const Micros until = cluster.now() + kAftermathMax; cluster.now() < until && !cluster.failed();) {
    cluster.servers().tidy_up();
    for (Node* member : cluster.running()) cluster.clients().read(*member, kAftermathStep);
    cluster.run_for(kAftermathStep);
    calm = cluster.run_until(kAftermathStep, [&] { return has_one_history(cluster); }) ? calm + 1 : 0;
    if (calm == kCalmSteps) return true;
    ended = has_reported_its_end(cluster) ? ended + 1 : 0;
    if (ended == kCalmSteps) return false;
  }
  cluster.fail("after the faults ended: the members do not agree on one history" +
               cluster.describe_members());
  return false;
}

bool repair_cluster(Cluster& cluster) {
  cluster.network().drop_replays();  // one from a clone would fork the repaired cluster
  const bool has_majority = await_one_history(cluster);
  if (cluster.failed() || (has_majority && !cluster.is_forked())) return false;
  has_majority ? end_fork(cluster) : recover_lost_majority(cluster);
  return true;
}

}  // namespace sim
