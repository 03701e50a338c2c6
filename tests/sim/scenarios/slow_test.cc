// Members that are slow, or whose connections are reset, although their processes are well.
#include <cstdint>
#include <optional>

#include "tests/sim/scenarios/scenario.h"

namespace sim {
namespace {

constexpr std::int64_t kSlowLease = 7;

/// A member can be elected as soon as its log has accepted a snapshot, before its state has the leases in it.
TEST(Slow, ALeaderThatIsStillInstallingASnapshotKnowsItsLeases) {
  for_seeds_with(compact_often, [](Scenario& s) {
    Cluster& cluster = s.cluster();
    s.put_to_leader();
    Node& old = s.leader();
    Node& late = s.follower();
    cluster.isolate(late.self());
    cluster.clients().write(old, kv::LeaseGrantOp{.lease = kSlowLease, .ttl = 60}, kSecond);
    s.put_to_leader(30);
    late.slow_down_state(kSecond / 2);
    cluster.reconnect(late.self());
    ASSERT_TRUE(cluster.run_until(60 * kSecond, [&] { return late.status().last == old.status().last; }));
    old.transfer(late.self());
    ASSERT_EQ(&s.leader(old.self()), &late);
    ASSERT_FALSE(late.machine().leases().table().exists(kSlowLease));
    std::int64_t ttl = -1;
    late.keep_alive(kSlowLease, [&](const LeaseResult& result) { ttl = result ? result->ttl : -1; });
    cluster.run_for(2 * cluster.options().request_timeout());
    EXPECT_EQ(ttl, 60);
    late.slow_down_state(0);
  });
}

/// This leader does not hand over, and applies nothing for longer than the TTL.
TEST(Slow, ALeaseDoesNotEndWhileItsRenewalsWaitForTheLeader) {
  for_seeds(3, [](Scenario& s) {
    Cluster& cluster = s.cluster();
    s.put_to_leader();
    Node& leader = s.leader();
    Node& follower = s.follower();
    cluster.clients().write(leader, kv::LeaseGrantOp{.lease = kSlowLease, .ttl = 3}, kSecond);
    s.put_to_leader();
    leader.slow_down_state(5 * kSecond);
    for (int i = 0; i < 15; ++i) {
      s.put(follower);
      follower.keep_alive(kSlowLease, [](const LeaseResult&) {});
      cluster.run_for(kSecond);
    }
    EXPECT_TRUE(follower.machine().leases().table().exists(kSlowLease));
    leader.slow_down_state(0);
  });
}

/// The follower can only catch up with entries from the disk of the leader.
TEST(Slow, ALeaderSendsHeartbeatsWhileAReadFromItsLogHangs) {
  for_seeds_with([](SimOptions& options) { options.replica.core.cache_bytes_max = 0; },
                 [](Scenario& s) {
                   Cluster& cluster = s.cluster();
                   s.put_to_leader();
                   Node& leader = s.leader();
                   Node& late = s.follower();
                   const raft::Term term = leader.status().term;
                   s.crash(late);
                   s.put_to_leader(5);
                   leader.stall_disk(cluster.now() + (5 * cluster.options().election_timeout()));
                   s.start_all();
                   s.wait_election_timeouts(4);
                   EXPECT_LT(late.status().last.index, leader.status().last.index);
                   EXPECT_EQ(late.status().leader, leader.self());
                   s.await_same_state();
                   EXPECT_EQ(s.leader().status().term, term);
                 });
}

TEST(Slow, AHandoverGoesToAMemberThatIsAlive) {
  for_seeds(3, [](Scenario& s) {
    s.put_to_leader();
    s.await_same_state();
    Cluster& cluster = s.cluster();
    Node& old = s.leader();
    const Micros timeout = cluster.options().election_timeout();
    s.follower().pause(3 * timeout);
    old.transfer(std::nullopt);
    EXPECT_TRUE(cluster.run_until(timeout / 2,
                                  [&] { return cluster.leader() != nullptr && cluster.leader() != &old; }));
  });
}

void reset_connections_of_leaders(Scenario& s, bool leader_notices) {
  s.put_to_leader();
  const raft::Term first = s.leader().status().term;
  for (int i = 0; i < 15; ++i) {
    Node& leader = s.leader();
    for (Node* other : s.cluster().running()) {
      if (other == &leader) continue;
      s.cluster().network().cut_both(leader.self(), other->self());
      other->disconnected(leader.self());
      if (leader_notices) leader.disconnected(other->self());
    }
    s.cluster().run_for(s.cluster().options().election_timeout() / 5);
    s.cluster().network().heal_all();
    s.wait_election_timeouts(2);
  }
  EXPECT_LE(s.leader().status().term.value(), first.value() + 4);
}

TEST(Slow, ResetsOfTheConnectionsOfHealthyLeadersCauseFewElections) {
  for (const bool leader_notices : {true, false})
    for_seeds(3, [=](Scenario& s) { reset_connections_of_leaders(s, leader_notices); });
}

}  // namespace
}  // namespace sim
