#include "tests/sim/scenarios/scenario.h"

#include <algorithm>

#include "libraft/core/describe.h"

namespace sim {

NetworkOptions unreliable_network() {
  return {.delay_min = 0,
          .delay_typical = 13 * kMillisecond,
          .loss_permille = 100,
          .duplicate_permille = 20,
          .replay_permille = 5,
          .in_order = false};
}

void compact_often(SimOptions& options) {
  options.replica.compaction.entries = 10;
  options.replica.compaction.keep_entries = 2;
}

Scenario::Scenario(const SimOptions& options)
    : cluster_(std::make_unique<Cluster>(options, queue_, trace_, coverage_)) {
  cluster_->set_auto_restart(false);
}

Scenario::~Scenario() = default;

Node& Scenario::leader(std::optional<raft::NodeId> except) {
  const bool found = cluster_->run_until(time_limit(), [&] {
    const Node* node = cluster_->leader();
    return node != nullptr && node->self() != except;
  });
  if (!found) {
    cluster_->fail("no leader");
    return *cluster_->nodes().front();
  }
  return *cluster_->leader();
}

Node& Scenario::follower() {
  const raft::NodeId led_by = leader().self();
  for (Node* node : cluster_->running()) {
    if (node->self() != led_by) return *node;
  }
  return *cluster_->nodes().front();
}

void Scenario::put(Node& node, int times) {
  for (int i = 0; i < times && !cluster_->failed(); ++i) {
    // A put may be lost in the network, or with its leader. Like a client, try again.
    for (int attempt = 0; attempt < 10; ++attempt) {
      if (!node.running()) break;
      const std::uint64_t number = cluster_->clients().put(node, 4 * cluster_->options().election_timeout());
      if (cluster_->run_until(4 * cluster_->options().election_timeout(),
                              [&] { return cluster_->clients().done(number); }))
        break;
      if (attempt == 9) cluster_->fail("member " + describe(node.self()) + " does not accept a put");
    }
  }
}

void Scenario::expect_put_to_fail(Node& node) {
  const std::uint64_t number = cluster_->clients().put(node, 5 * cluster_->options().election_timeout());
  wait_election_timeouts(6);
  if (cluster_->clients().done(number)) cluster_->fail("a put without a quorum was acknowledged");
}

void Scenario::put_without_waiting(Node& node, int times) {
  for (int i = 0; i < times; ++i) cluster_->clients().put(node, 2 * cluster_->options().election_timeout());
}

raft::NodeId Scenario::add_member(bool promoted) {
  const raft::NodeId id = cluster_->next_id();
  kv::AddMemberOp add = addition_of(id);
  add.member.promote_when_caught_up = promoted;
  cluster_->clients().write(leader(), add, 5 * kSecond);
  cluster_->join(id);
  if (!cluster_->run_until(time_limit(), [&] { return cluster_->node(id)->running(); }))
    cluster_->fail("member " + describe(id) + " does not join");
  return id;
}

void Scenario::await_voter(raft::NodeId id) {
  const bool votes = cluster_->run_until(2 * time_limit(), [&] {
    const Node* node = cluster_->leader();
    return node != nullptr && node->membership().is_voter(id) && !node->membership().joint();
  });
  if (!votes) cluster_->fail("member " + describe(id) + " does not become a voter");
}

void Scenario::await_same_state() {
  const bool same = cluster_->run_until(time_limit(), [&] {
    return std::ranges::all_of(cluster_->running(), [&](const Node* node) {
      return node->machine().applied().index == cluster_->raft().highest_committed();
    });
  });
  if (!same) cluster_->fail("the members do not reach the same state");
}

void Scenario::crash_all() {
  for (Node* node : cluster_->running()) crash(*node);
}

void Scenario::start_all() {
  for (Node* node : cluster_->nodes()) cluster_->restart(*node);
}

void Scenario::check_recovery() {
  cluster_->clients().stop();
  cluster_->network().heal_all();
  NetworkOptions good = cluster_->options().network;
  good.loss_permille = good.duplicate_permille = good.replay_permille = 0;
  cluster_->network().set_options(good);
  start_all();
  std::vector<raft::NodeId> all;
  for (const Node* node : cluster_->nodes()) all.push_back(node->self());
  expect_recovery(*cluster_, all);
  if (!cluster_->failed()) cluster_->clients().check();
}

}  // namespace sim
