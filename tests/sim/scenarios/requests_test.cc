// Requests of a follower's clients, whose messages to or from the leader are lost.
#include <algorithm>

#include "tests/sim/scenarios/scenario.h"

namespace sim {
namespace {

TEST(Requests, AFollowerServesReadsAfterManyLostResponses) {
  for_seeds(3, [](Scenario& s) {
    s.put_to_leader();
    Cluster& cluster = s.cluster();
    const raft::NodeId leader = s.leader().self();
    const raft::Term term = s.leader().status().term;
    Node& follower = s.follower();
    const Micros pause = cluster.options().election_timeout() / 4;
    for (std::size_t i = 0; i < 2 * cluster.options().replica.core.reads_max; ++i) {
      cluster.network().cut(leader, follower.self());
      cluster.clients().read(follower, pause);
      cluster.run_for(pause);
      cluster.network().heal(leader, follower.self());
      cluster.run_for(pause);
    }
    const std::uint64_t read = cluster.clients().read(follower, kSecond);
    EXPECT_TRUE(cluster.run_until(kSecond, [&] { return cluster.clients().done(read); }));
    EXPECT_EQ(s.leader().status().term, term) << "a new leader would have ended the test too early";
  });
}

/// The follower first sends them to the failed leader, and then again to the new one. No client repeats them.
TEST(Requests, WritesAtAFollowerSurviveTheLossOfTheLeader) {
  for_seeds(3, [](Scenario& s) {
    s.put_to_leader();
    s.await_same_state();  // all members know that commands can have terms
    Cluster& cluster = s.cluster();
    Node& follower = s.follower();
    s.crash(s.leader());
    const Micros timeout = cluster.options().load.timeout;
    std::vector<std::uint64_t> writes;
    for (int i = 0; i < 10; ++i) writes.push_back(cluster.clients().put(follower, timeout));
    cluster.run_for(timeout);
    for (const std::uint64_t write : writes) EXPECT_TRUE(cluster.clients().done(write)) << write;
  });
}

/// The entries stay in the log of the old leader until it learns that there is a new one.
TEST(Requests, WritesAtAReplacedLeaderAreProposedAgainByTheNewOne) {
  for_seeds(3, [](Scenario& s) {
    s.put_to_leader();
    Cluster& cluster = s.cluster();
    Node& old = s.leader();
    cluster.isolate(old.self());
    const Micros timeout = cluster.options().load.timeout;
    const std::uint64_t write = cluster.clients().put(old, timeout);
    cluster.run_for(timeout / 2);
    cluster.reconnect(old.self());
    EXPECT_TRUE(cluster.run_until(timeout / 2, [&] { return cluster.clients().done(write); }));
  });
}

/// One follower has not heard from the leader for long. When the other one loses the connection as well, it
/// must not start an election before the lease that it has granted to the leader has ended.
void read_at_disconnected_leader(Scenario& s) {
  s.put_to_leader(5);
  Cluster& cluster = s.cluster();
  Node& old = s.leader();
  std::vector<Node*> others = cluster.running();
  std::erase(others, &old);
  cluster.network().cut_both(old.self(), others[0]->self());
  s.wait_election_timeouts(3);
  cluster.network().cut_both(old.self(), others[1]->self());
  others[1]->disconnected(old.self());
  const auto leads = [](const Node* node) { return node->status().role == raft::RoleName::kLeader; };
  cluster.run_until(10 * kSecond, [&] { return std::ranges::any_of(others, leads); });
  const auto elected = std::ranges::find_if(others, leads);
  if (elected == others.end()) return cluster.fail("no new leader");
  s.put(**elected);
  cluster.clients().read(old, kSecond);
  cluster.run_for(kSecond);
}

TEST(LeaseReads, ADisconnectedLeaderServesNoOutdatedRead) {
  for_seeds_with([](SimOptions& options) { options.replica.core.lease_reads = true; },
                 read_at_disconnected_leader);
}

TEST(LeaseReads, ALeaderDoesNotRelyOnMembersWithOtherSettings) {
  for_seeds_with([](SimOptions& options) { options.mixed_settings = true; }, read_at_disconnected_leader);
}

}  // namespace
}  // namespace sim
