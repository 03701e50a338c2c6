// Members that fall silent, for a moment or for good, with the timers of kvd.
#include <cstdint>

#include "tests/sim/scenarios/scenario.h"

namespace sim {
namespace {

template <class Script>
void with_default_timers(std::uint32_t members, Script script) {
  for_seeds_with(
      [=](SimOptions& options) {
        options.members = members;
        options.tick = 10 * kMillisecond;
        options.replica.core = {};
        options.network.delay_min = options.network.delay_typical = options.write_typical = 200;
      },
      [&](Scenario& s) {
        s.put_to_leader();
        s.wait_election_timeouts(1);
        s.put_to_leader();
        script(s, s.cluster());
      });
}

std::uint64_t term_of(Scenario& s) {
  return s.leader().status().term.value();
}

TEST(SilentMember, ALeaderThatIsCutOffIsReplacedWithinHalfASecond) {
  for (const std::uint32_t members : {3U, 5U}) {
    with_default_timers(members, [](Scenario& s, Cluster& cluster) {
      const Node& old = s.leader();
      cluster.isolate(old.self());
      EXPECT_TRUE(cluster.run_until(500 * kMillisecond, [&] {
        return cluster.leader() != nullptr && cluster.leader() != &old && !old.verdict().serves();
      }));
      EXPECT_TRUE(cluster.run_until(600 * kMillisecond, [&] { return old.verdict().cannot_serve(); }));
    });
  }
}

TEST(SilentMember, RepeatedStallsOfLeadersCauseFewElections) {
  with_default_timers(3, [](Scenario& s, Cluster& cluster) {
    const std::uint64_t first = term_of(s);
    for (int i = 0; i < 15; ++i) {
      s.leader().pause(600 * kMillisecond);
      cluster.run_for(2 * kSecond);
    }
    EXPECT_LE(term_of(s), first + 4);
  });
}

TEST(SilentMember, StallsOfAFollowerCauseNoElection) {
  with_default_timers(3, [](Scenario& s, Cluster& cluster) {
    const std::uint64_t first = term_of(s);
    for (const Micros ms : {400U, 800U, 1500U, 3000U}) {
      s.follower().pause(ms * kMillisecond);
      cluster.run_for((ms * kMillisecond) + kSecond);
    }
    EXPECT_EQ(term_of(s), first);
  });
}

TEST(SilentMember, WithOneMemberDownAShortStallCausesNoElection) {
  with_default_timers(3, [](Scenario& s, Cluster& cluster) {
    s.crash(s.follower());
    cluster.run_for(2 * kSecond);
    const std::uint64_t first = term_of(s);
    for (const Micros ms : {400U, 800U}) {
      for (Node* stalled : cluster.running()) {
        stalled->pause(ms * kMillisecond);
        cluster.run_for(2 * kSecond);
      }
    }
    EXPECT_EQ(term_of(s), first);
  });
}

TEST(SilentMember, WithOneMemberDownTheClusterGoesOnSoonAfterALongStall) {
  with_default_timers(3, [](Scenario& s, Cluster& cluster) {
    s.crash(s.follower());
    for (Node* stalled : cluster.running()) {
      stalled->pause(3 * kSecond);
      cluster.run_for(3 * kSecond);
      const Micros resumed = cluster.now();
      s.put_to_leader();
      EXPECT_LE(cluster.now() - resumed, 2 * kSecond);
    }
  });
}

TEST(SilentMember, AStalledDiskIsNoSilence) {
  with_default_timers(3, [](Scenario& s, Cluster& cluster) {
    const std::uint64_t first = term_of(s);
    for (Node* member : cluster.running()) member->stall_disk(cluster.now() + (3 * kSecond));
    s.put_to_leader();
    EXPECT_EQ(term_of(s), first);
  });
}

TEST(SilentMember, OnSlowDisksAShortStallCausesNoElection) {
  with_default_timers(3, [](Scenario& s, Cluster& cluster) {
    const std::uint64_t first = term_of(s);
    for (Node* member : cluster.running()) member->slow_down_log(800 * kMillisecond);
    s.put_to_leader();
    cluster.run_for(kSecond);
    s.leader().pause(600 * kMillisecond);
    cluster.run_for(2 * kSecond);
    EXPECT_EQ(term_of(s), first);
    for (Node* member : cluster.running()) member->slow_down_log(0);
  });
}

TEST(SilentMember, LongLinksCauseNoElection) {
  with_default_timers(3, [](Scenario& s, Cluster& cluster) {
    const std::uint64_t first = term_of(s);
    for (Micros ms = 25; ms <= 100; ms += 25) {
      for (const Node* member : cluster.running())
        cluster.network().set_distance(member->self(), ms * kMillisecond);
      s.put_to_leader(3);
      cluster.run_for(2 * kSecond);
    }
    EXPECT_EQ(term_of(s), first);
    for (const Node* member : cluster.running()) cluster.network().set_distance(member->self(), 0);
  });
}

}  // namespace
}  // namespace sim
