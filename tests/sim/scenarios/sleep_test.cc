// Idle members sleep through ticks, but not through deadlines.
#include <cstdint>
#include <memory>

#include "tests/sim/scenarios/scenario.h"

namespace sim {
namespace {

constexpr std::int64_t kIdleLease = 7;
constexpr Micros kIdleLeaseTtl = 4 * kSecond;
constexpr Micros kTickOfKvd = 10 * kMillisecond;

void use_timers_of_kvd(SimOptions& options) {
  options.members = 3;
  options.tick = kTickOfKvd;
  options.replica.core = {};
  options.load.lease_checkpoints = kSecond;
  options.network.delay_min = options.network.delay_typical = options.write_typical = options.apply_typical =
      10;
}

/// Returns when the leader has applied the grant. Its distance from a heartbeat depends on the seed.
Node& grant_idle_lease(Scenario& s) {
  s.put_to_leader();
  Node& leader = s.leader();
  s.cluster().run_for(kSecond + (s.cluster().options().seed * kTickOfKvd));
  s.cluster().clients().write(leader, kv::LeaseGrantOp{.lease = kIdleLease, .ttl = kIdleLeaseTtl / kSecond},
                              kSecond);
  EXPECT_TRUE(
      s.cluster().run_until(kSecond, [&] { return leader.machine().leases().table().exists(kIdleLease); }));
  return leader;
}

TEST(Sleep, IdleMembersOnlyStepForHeartbeats) {
  for_seeds_with(use_timers_of_kvd, [](Scenario& s) {
    s.put_to_leader();
    s.wait_election_timeouts(1);
    const Node& leader = s.leader();
    const Node& follower = s.follower();
    const std::uint64_t of_leader = leader.steps();
    const std::uint64_t of_follower = follower.steps();
    s.cluster().run_for(kSecond);
    EXPECT_LE(leader.steps() - of_leader, 33U) << "ten heartbeats, each with two responses";
    EXPECT_GE(follower.steps() - of_follower, 9U);
    EXPECT_LE(follower.steps() - of_follower, 11U);
  });
}

TEST(Sleep, ALeaseExpiresBetweenHeartbeats) {
  for_seeds_with(use_timers_of_kvd, [](Scenario& s) {
    const Node& leader = grant_idle_lease(s);
    s.cluster().run_for(kIdleLeaseTtl - kTickOfKvd);
    EXPECT_TRUE(leader.machine().leases().table().exists(kIdleLease));
    s.cluster().run_for(4 * kTickOfKvd);
    EXPECT_FALSE(leader.machine().leases().table().exists(kIdleLease));
  });
}

TEST(Sleep, ARenewalThatNeedsACheckpointDoesNotWaitForAHeartbeat) {
  for_seeds_with(use_timers_of_kvd, [](Scenario& s) {
    Node& leader = grant_idle_lease(s);
    s.cluster().run_for(3 * kSecond / 2);
    const raft::Index before = leader.status().commit;
    const auto renewed = std::make_shared<bool>(false);
    leader.keep_alive(kIdleLease, [renewed](const auto& answer) { *renewed = answer && answer->ttl > 0; });
    s.cluster().run_for(2 * kTickOfKvd);
    EXPECT_TRUE(*renewed);
    EXPECT_GT(leader.status().commit, before);
  });
}

}  // namespace
}  // namespace sim
