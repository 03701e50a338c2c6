// A part of a member's data is lost or was replaced. A majority of the members must go on.
#include "tests/sim/scenarios/scenario.h"

namespace sim {
namespace {

using raft::NodeId;

/// All members stop. The first one never comes back, and `victims` lose the end of their states, but not of
/// their logs, in a power failure.
void lose_first_member_and_end_of_states(Scenario& s, const std::vector<NodeId>& victims) {
  s.put_to_leader(3);
  s.await_same_state();
  for (const NodeId victim : victims) s.cluster().node(victim)->crash_without_end_of_state();
  for (Node* other : s.cluster().running()) other->crash(false);
  s.cluster().retire(NodeId(1));
  s.start_all();
  s.put_to_leader(2);
}

TEST(LostData, MembersWhoseStatesLackAnAdditionReachTheAddedMember) {
  for_seeds(1, [](Scenario& s) {
    const NodeId second = s.add_member();
    s.await_voter(second);
    const NodeId third = s.add_member();
    s.await_voter(third);
    lose_first_member_and_end_of_states(s, {second, third});
  });
}

void lose_promotion(Scenario& s) {
  const NodeId learner = s.add_member(false);
  s.await_same_state();
  const NodeId victim = s.add_member();
  s.await_voter(victim);
  s.cluster().clients().write(s.leader(), kv::PromoteMemberOp{learner}, 5 * kSecond);
  s.await_voter(learner);
  lose_first_member_and_end_of_states(s, {victim});
}

TEST(LostData, AMemberWhoseStateLacksAPromotionDoesNotUndoIt) {
  for_seeds(1, lose_promotion);
}

TEST(LostData, APromotionIsNotUndoneBeforeAnUpgradeIsConfirmed) {
  for_seeds_with(
      [](SimOptions& options) {
        options.members = 1;
        options.command_version = kv::kCommitIndexVersion - 1;
      },
      lose_promotion);
}

/// With these commands, the state does not keep the address of a member that is being removed. The other
/// member needs its vote to complete the removal.
TEST(LostData, AMemberThatRestartsLearnsTheAddressOfOneThatIsBeingRemoved) {
  for_seeds_with(
      [](SimOptions& options) {
        options.members = 2;
        options.command_version = kv::kRemovedUrlsVersion - 1;
      },
      [](Scenario& s) {
        s.put_to_leader();
        Node& leader = s.leader();
        const NodeId leaving = s.follower().self();
        s.cluster().clients().write(leader, kv::RemoveMemberOp{leaving}, 5 * kSecond);
        ASSERT_TRUE(
            s.cluster().run_until(5 * kSecond, [&] { return leader.machine().members().size() == 1; }));
        leader.crash(false);
        s.start_all();
        EXPECT_FALSE(leader.knows_address_of(leaving));
        s.put(leader);
      });
}

TEST(LostData, AMemberWhoseDiskForgetsAcknowledgedEntriesIsSentThemAgain) {
  for_seeds(3, [](Scenario& s) {
    s.put_to_leader(3);
    Node& follower = s.follower();
    const NodeId leader = s.leader().self();
    const Node::DiskCopy copy = follower.copy_disk();
    s.put_to_leader(5);
    s.await_same_state();
    follower.crash_and_restore(copy);
    s.start_all();
    s.await_same_state();
    EXPECT_EQ(s.leader().self(), leader);
    EXPECT_EQ(s.cluster().coverage().count_of(CoverageEvent::kLossFound), 1U);
  });
}

TEST(LostData, AMemberStartsWithAStateFromALaterTerm) {
  for_seeds(3, [](Scenario& s) {
    s.put_to_leader(3);
    const NodeId first = s.leader().self();
    Node& down = s.follower();
    s.crash(down);
    const NodeId next(6 - first.value() - down.self().value());
    s.leader().transfer(next);
    s.put(s.leader(first));
    down.take_state_of(*s.cluster().node(next));
    s.start_all();
    s.await_same_state();
  });
}

}  // namespace
}  // namespace sim
