// Disks that go back in time without a sign in their files, and sole voters from before the cluster grew.
#include "tests/sim/cluster/server.h"
#include "tests/sim/run/aftermath.h"
#include "tests/sim/scenarios/scenario.h"

namespace sim {
namespace {

/// The running members other than the leader.
std::vector<Node*> all_followers(Scenario& s) {
  const Node* const leader = &s.leader();
  std::vector<Node*> others = s.cluster().running();
  std::erase(others, leader);
  return others;
}

bool gets_leader_soon(Scenario& s) {
  return s.cluster().run_until(15 * s.cluster().options().election_timeout(),
                               [&] { return s.cluster().leader() != nullptr; });
}

Node::DiskCopy copy_when_idle(Scenario& s, const Node& member) {
  s.put_to_leader(2);
  s.await_same_state();
  s.wait_election_timeouts(2);
  return member.copy_disk();
}

/// A single write follows the copy, and the witness loses its power. So it knows of that write only if it has
/// stored what the leader told it afterwards.
TEST(Reverts, ADiskDoesNotHelpToElectALeaderThatLacksWrites) {
  for_seeds(3, [](Scenario& s) {
    Node& complete = s.leader();
    Node& reverted = *all_followers(s)[0];
    Node& witness = *all_followers(s)[1];
    const Node::DiskCopy copy = copy_when_idle(s, reverted);
    s.put(complete);
    s.wait_election_timeouts(2);
    s.crash(witness);
    s.put(complete, 5);
    reverted.crash_and_restore(copy);
    s.crash(complete);
    s.cluster().restart(witness);
    s.cluster().restart(reverted);
    ASSERT_FALSE(gets_leader_soon(s));
    EXPECT_TRUE(reverted.status().is_reverted);

    s.crash_all();
    s.cluster().restart(reverted);
    s.wait_election_timeouts(2);
    EXPECT_TRUE(reverted.core().shared().copied) << "it remembers that without the witness";
    s.start_all();
    EXPECT_EQ(s.leader().self(), complete.self());
    s.wait_election_timeouts(3);
    s.crash_all();
    s.cluster().restart(witness);
    s.cluster().restart(reverted);
    s.put_to_leader();
  });
}

/// One voter is down all the time. The candidate has all entries that the witness has, but has not heard who
/// else has stored them.
TEST(Reverts, AWitnessNeedNotBeTheCandidate) {
  for_seeds(5, [](Scenario& s) {
    Node& complete = s.leader();
    const std::vector<Node*> others = all_followers(s);
    Node& reverted = *others[0];
    Node& witness = *others[1];
    Node& candidate = *others[2];
    Node& dead = *others[3];
    const Node::DiskCopy copy = copy_when_idle(s, reverted);
    s.crash(dead);
    s.put(complete);
    s.await_same_state();
    s.crash(candidate);
    s.wait_election_timeouts(2);
    s.crash(witness);
    s.cluster().restart(dead);
    s.put(complete, 5);
    reverted.crash_and_restore(copy);
    s.crash_all();
    s.cluster().network().cut_both(witness.self(), reverted.self());
    for (Node* node : {&reverted, &witness, &candidate}) s.cluster().restart(*node);
    witness.set_clock_rate(100'000);  // so that it starts no election, and only answers
    EXPECT_FALSE(gets_leader_soon(s));
    witness.set_clock_rate(1000);
  });
}

/// Grows the cluster to three voters, and reverts `first` to `copy`. Returns the leader of the other two.
Node& grow_and_revert(Scenario& s, Node& first, const Node::DiskCopy& copy, bool is_harmless) {
  while (s.leader().membership().voters.size() < 3 && !s.cluster().failed()) s.await_voter(s.add_member());
  s.put_to_leader(2);
  s.await_same_state();
  s.wait_election_timeouts(2);
  first.crash_and_restore(copy, is_harmless);
  s.put(s.leader(first.self()));
  return s.leader();
}

void expect_to_catch_up(Scenario& s, Node& first) {
  EXPECT_FALSE(s.cluster().run_until(10 * kSecond, [&] {
    return first.running() && first.status().role == raft::RoleName::kLeader &&
           first.membership().voters.size() == 1;
  }));
  s.await_same_state();
  ASSERT_TRUE(first.running());
  EXPECT_EQ(first.membership().voters.size(), 3U);
}

TEST(Reverts, ACopyOfASoleVoterWaitsForTheOthersToCall) {
  for_seeds(1, [](Scenario& s) {
    Node& first = s.leader();
    grow_and_revert(s, first, copy_when_idle(s, first), true);
    first.host().disk().replace_by_copy();
    s.cluster().restart(first);
    expect_to_catch_up(s, first);
  });
}

TEST(Reverts, ASoleVoterAtANewAddressFindsTheMembersInItsSettings) {
  for_seeds(1, [](Scenario& s) {
    Node& first = s.leader();
    grow_and_revert(s, first, copy_when_idle(s, first), true);
    s.cluster().servers().rotate_addresses({&first});
    expect_to_catch_up(s, first);
  });
}

/// The old log does not name the voter that has the last writes.
void revert_sole_voter_without_leader(bool is_copy) {
  for_seeds(1, [is_copy](Scenario& s) {
    Node& first = s.leader();
    const Node::DiskCopy copy = copy_when_idle(s, first);
    for (int added = 0; added < 2; ++added) s.await_voter(s.add_member());
    s.put_to_leader(2);
    s.wait_election_timeouts(2);
    Node& behind = *all_followers(s).back();
    s.crash(behind);
    s.put_to_leader(5);
    first.crash_and_restore(copy);
    if (is_copy) first.host().disk().replace_by_copy();
    s.crash_all();
    s.cluster().restart(behind);
    s.wait_election_timeouts(1);
    is_copy ? s.cluster().restart(first) : s.cluster().servers().rotate_addresses({&first});
    EXPECT_FALSE(gets_leader_soon(s));
  });
}

TEST(Reverts, AFormerSoleVoterWaitsForTheVotersThatACandidateNames) {
  revert_sole_voter_without_leader(true);
}

TEST(Reverts, AFormerSoleVoterDoesNotLeadOnceACandidateHasCalled) {
  revert_sole_voter_without_leader(false);
}

/// The copy knows one of the others as a learner, and sends it entries. Its restarts take it to the term of
/// the real leader, and beyond.
TEST(Reverts, ASoleVoterThatHasLedStopsAndTheMajorityGoesOn) {
  for (std::uint64_t seed = 1; seed <= kScenarioSeeds; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    SimOptions options = fault_free_options(seed);
    options.members = 1;
    options.faults.is_careless = true;  // so that both histories are recorded
    Scenario s(options);
    Cluster& cluster = s.cluster();
    Node& first = s.leader();
    const raft::NodeId second = s.add_member(false);
    const Node::DiskCopy copy = copy_when_idle(s, first);
    cluster.clients().write(first, kv::PromoteMemberOp{second}, 5 * kSecond);
    s.await_voter(second);
    Node& leader = grow_and_revert(s, first, copy, false);
    const std::vector<Node*> majority = cluster.running();
    const raft::Term term = leader.status().term;
    for (const Node* other : majority) cluster.network().cut_both(other->self(), first.self());
    for (std::uint64_t start = 0; start <= seed % 4; ++start) {
      if (first.running()) s.crash(first);
      cluster.restart(first);
      s.wait_election_timeouts(3);
      s.put(first, static_cast<int>(1 + (seed % 2 * 20)));
    }
    cluster.network().heal_all();
    for (const Node* other : majority) cluster.network().cut(other->self(), first.self());
    s.wait_election_timeouts(3);
    cluster.network().heal_all();
    s.wait_election_timeouts(3);
    EXPECT_FALSE(first.running());
    EXPECT_TRUE(cluster.servers().reported_loss().contains("has led as the only voter"));
    for (const Node* other : majority) ASSERT_TRUE(other->running());
    EXPECT_EQ(leader.status().term, term);
    EXPECT_TRUE(await_one_history(cluster));
    EXPECT_FALSE(cluster.failed()) << cluster.failure();
  }
}

TEST(Reverts, AClusterThatWasReducedToOneStarts) {
  for_seeds(3, [](Scenario& s) {
    s.put_to_leader(2);
    Node& last = s.follower();
    for (const Node* other : s.cluster().running()) {
      if (other == &last) continue;
      const raft::NodeId id = other->self();
      s.cluster().clients().write(last, kv::RemoveMemberOp{id}, 5 * kSecond);
      ASSERT_TRUE(s.cluster().run_until(20 * kSecond, [&] { return !last.membership().has(id); }));
      s.put(last);
    }
    s.crash(last);
    last.host().disk().replace_by_copy();
    s.cluster().restart(last);
    s.put(s.leader());
  });
}

}  // namespace
}  // namespace sim
