// Counts the round trips of requests when the members are far apart, and their clients are close to them.
#include <algorithm>
#include <cstdint>
#include <functional>
#include <memory>

#include "tests/sim/cluster/server.h"
#include "tests/sim/scenarios/scenario.h"

namespace sim::distance_test {
namespace {

constexpr Micros kRoundTrip = 400 * kMillisecond;
constexpr double kSlack = 0.12;  // for disks and threads
constexpr std::int64_t kLease = 7;

void far_apart(SimOptions& options) {
  options.network.delay_min = kRoundTrip / 2;
  options.network.delay_typical = 100;
  options.replica.core.election_ticks = options.replica.core.election_jitter_ticks = 300;
  options.replica.core.heartbeat_ticks = 60;
  options.replica.held_ticks_max = options.replica.read_retry_ticks = 300;
}

/// Runs the script with a leader and a follower of an idle cluster that has a lease.
template <class Adapt, class Script>
void apart_with(Adapt adapt, Script script) {
  const auto adapt_all = [&](SimOptions& options) {
    far_apart(options);
    adapt(options);
  };
  for_seeds_with(adapt_all, [&](Scenario& s) {
    s.put_to_leader();
    s.cluster().clients().write(s.leader(), kv::LeaseGrantOp{.lease = kLease, .ttl = 600}, 10 * kSecond);
    s.wait_election_timeouts(2);
    script(s.cluster(), s.leader(), s.follower());
    s.put_to_leader();
    s.cluster().clients().write(s.leader(), kv::LeaseRevokeOp{kLease}, 10 * kSecond);
    s.wait_election_timeouts(1);
  });
}

template <class Script>
void apart(Script script) {
  apart_with([](SimOptions&) {}, script);
}

double round_trips(Cluster& cluster, const std::function<bool()>& is_done) {
  const Micros began = cluster.now();
  while (!is_done() && cluster.now() < began + (10 * kRoundTrip)) cluster.run_for(kMillisecond);
  const double taken = static_cast<double>(cluster.now() - began) / kRoundTrip;
  cluster.run_for(3 * kRoundTrip);
  return taken;
}

double put(Cluster& cluster, Node& node) {
  const std::uint64_t number = cluster.clients().put(node, 20 * kRoundTrip);
  return round_trips(cluster, [&] { return cluster.clients().done(number); });
}

double get(Cluster& cluster, Node& node) {
  const std::uint64_t number = cluster.clients().read(node, 20 * kRoundTrip);
  return round_trips(cluster, [&] { return cluster.clients().done(number); });
}

double renew(Cluster& cluster, Node& node, std::int64_t lease = kLease, std::int64_t expected_ttl = 600) {
  const auto ttl = std::make_shared<std::int64_t>(-1);
  node.keep_alive(lease, [ttl](const LeaseResult& result) { *ttl = result ? result->ttl : -2; });
  const double taken = round_trips(cluster, [&] { return *ttl != -1; });
  EXPECT_EQ(*ttl, expected_ttl);
  return taken;
}

/// From the start of a put at `writer` until `watcher` has applied it.
double event(Cluster& cluster, Node& writer, const Node& watcher) {
  const std::int64_t before = watcher.machine().view().revision();
  cluster.clients().put(writer, 20 * kRoundTrip);
  return round_trips(cluster, [&] { return watcher.machine().view().revision() > before; });
}

Node& third(Cluster& cluster, const Node& one, const Node& other) {
  const auto running = cluster.running();
  return **std::ranges::find_if(running, [&](const Node* node) { return node != &one && node != &other; });
}

void expect_all(Cluster& cluster, Node& node, double expected) {
  EXPECT_NEAR(put(cluster, node), expected, kSlack);
  EXPECT_NEAR(get(cluster, node), expected, kSlack);
  EXPECT_NEAR(renew(cluster, node), expected, kSlack);
}

/// Returns as soon as the client of the write has its answer.
void write_at(Cluster& cluster, Node& node, const kv::Operation& operation) {
  const std::uint64_t number = cluster.clients().write(node, operation, 20 * kRoundTrip);
  while (!cluster.clients().done(number)) cluster.run_for(kMillisecond);
}

TEST(Distance, EveryMemberOfThreeNeedsOneRoundTrip) {
  apart([](Cluster& cluster, Node& leader, Node& follower) {
    expect_all(cluster, leader, 1);
    expect_all(cluster, follower, 1);
    EXPECT_NEAR(event(cluster, leader, follower), 0.5, kSlack);
    EXPECT_NEAR(event(cluster, third(cluster, leader, follower), follower), 1, kSlack);
  });
}

TEST(Distance, SoDoTwoOfThreeWhileTheThirdIsDown) {
  apart([](Cluster& cluster, Node& leader, Node& follower) {
    third(cluster, leader, follower).crash(true);
    expect_all(cluster, leader, 1);
    expect_all(cluster, follower, 1);
  });
}

TEST(Distance, AFollowerOfFiveNeedsTwo) {
  apart_with([](SimOptions& options) { options.members = 5; },
             [](Cluster& cluster, Node& leader, Node& follower) {
               expect_all(cluster, leader, 1);
               expect_all(cluster, follower, 2);
             });
}

TEST(Distance, AFollowerNeedsTwoIfItsTransportOrThatOfItsLeaderDropsTheHint) {
  apart([](Cluster& cluster, Node& leader, Node& follower) {
    for (const Node* node : {&follower, &leader}) {
      NetworkOptions network = cluster.network().options();
      network.without_hints = node->host().address().value();
      cluster.network().set_options(network);
      cluster.run_for(cluster.options().election_timeout());
      expect_all(cluster, leader, 1);
      expect_all(cluster, follower, 2);
    }
  });
}

TEST(Distance, LeaseReadsNeedNoRoundTripWhileWritesAreUnderWay) {
  apart_with([](SimOptions& options) { options.replica.core.lease_reads = true; },
             [](Cluster& cluster, Node& leader, Node& follower) {
               cluster.clients().put(leader, 20 * kRoundTrip);
               cluster.run_for(kRoundTrip / 4);
               EXPECT_NEAR(get(cluster, leader), 0, kSlack);
               EXPECT_NEAR(get(cluster, follower), 1, kSlack);
             });
}

TEST(Distance, AReadThatMeetsAWriteDoesNotWaitForTheDisksOfTheFollowers) {
  for (const bool at_leader : {true, false}) {
    apart([at_leader](Cluster& cluster, Node& leader, Node& follower) {
      Node& other = third(cluster, leader, follower);
      for (Node* slow : {&follower, &other}) slow->slow_down_log(4 * kRoundTrip);
      cluster.clients().put(leader, 20 * kRoundTrip);
      cluster.run_for(kRoundTrip / 4);
      EXPECT_NEAR(get(cluster, at_leader ? leader : follower), at_leader ? 1 : 2, kSlack);
      for (Node* slow : {&follower, &other}) slow->slow_down_log(0);
      cluster.run_for(4 * kRoundTrip);
    });
  }
}

TEST(Distance, TheLeaderKnowsOfALeaseThatAFollowerHasJustGrantedOrRevoked) {
  apart([](Cluster& cluster, Node& leader, Node& follower) {
    for (Node* renewer : {&leader, &third(cluster, leader, follower)}) {
      write_at(cluster, follower, kv::LeaseGrantOp{.lease = kLease + 1, .ttl = 300});
      EXPECT_FALSE(leader.machine().leases().table().exists(kLease + 1));
      renew(cluster, *renewer, kLease + 1, 300);
      write_at(cluster, follower, kv::LeaseRevokeOp{kLease + 1});
      EXPECT_TRUE(leader.machine().leases().table().exists(kLease + 1));
      renew(cluster, *renewer, kLease + 1, 0);
    }
  });
}

TEST(Distance, TheLeaderHasAppliedAChangeOfRolesThatAFollowerHasAnswered) {
  for (const Micros delay : {Micros{0}, 2 * kRoundTrip}) {
    apart([delay](Cluster& cluster, Node& leader, Node& follower) {
      const std::uint64_t before = leader.machine().auth()->revision();
      leader.slow_down_state(delay);
      const auto applied = std::make_shared<std::uint64_t>(0);
      follower.write(kv::RoleAddOp{"reader"}, {}, [&leader, applied](const WriteResult& result) {
        EXPECT_TRUE(result && result->result);
        *applied = leader.machine().auth()->revision();
      });
      const double taken = round_trips(cluster, [&] { return *applied != 0; });
      EXPECT_EQ(*applied, before + 1);
      EXPECT_GT(taken, 2 - kSlack);
      EXPECT_LT(taken, delay == 0 ? 2 + kSlack : 10);
      leader.slow_down_state(0);
    });
  }
}

/// The index of the first answer is beyond the end of the next leader's log.
TEST(Distance, AReadDoesNotWaitForAnnouncedEntriesThatAreLost) {
  apart([](Cluster& cluster, Node& leader, Node& follower) {
    Node& other = third(cluster, leader, follower);
    for (const Node* peer : {&follower, &other}) cluster.network().cut(leader.self(), peer->self());
    for (int i = 0; i < 5; ++i) cluster.clients().put(leader, kRoundTrip);
    cluster.run_for(kRoundTrip / 10);
    const auto is_served = std::make_shared<bool>(false);
    follower.read([is_served](const ReadResult& result) { *is_served = result.has_value(); });
    cluster.run_for((kRoundTrip / 2) - kMillisecond);
    cluster.network().heal_all();
    cluster.run_for(kRoundTrip / 10);
    leader.crash(true);
    for (Node* peer : {&follower, &other}) peer->disconnected(leader.self());
    EXPECT_TRUE(cluster.run_until(cluster.options().request_timeout(), [&] { return *is_served; }));
  });
}

}  // namespace
}  // namespace sim::distance_test
