// Scenarios from the Raft paper and from bugs of other implementations, on a cluster that is controlled step
// by step. B numbers: BUGS_OF_OTHERS.md.
#include <gtest/gtest.h>

#include "tests/support/core_cluster.h"

namespace raft {
namespace {

using testing::CoreCluster;
using Commands = std::vector<std::string>;

const NodeId kA(1);
const NodeId kB(2);
const NodeId kC(3);
const NodeId kD(4);
const NodeId kE(5);

CoreOptions quick() {
  CoreOptions options;
  options.election_ticks = 10;
  options.election_jitter_ticks = 10;
  options.heartbeat_ticks = 2;
  return options;
}

/// At the end of every scenario, no invariant of the cluster may be violated.
class Scenario : public ::testing::Test {
 protected:
  explicit Scenario(std::size_t members = 3) : cluster_(members, quick(), 1) {}
  ~Scenario() override { EXPECT_EQ(cluster_.violation, std::nullopt); }

  /// Ticks all members until one other than `old` is the leader. `old` may still believe that it is the
  /// leader.
  NodeId next_leader(NodeId old) {
    for (int i = 0; i < 400; ++i) {
      cluster_.tick_all(1);
      for (NodeId id : cluster_.ids()) {
        if (id != old && cluster_.leads(id)) return id;
      }
    }
    ADD_FAILURE() << "there is no leader";
    return old;
  }
  void expect_everywhere(const Commands& commands) {
    for (NodeId id : cluster_.ids()) EXPECT_EQ(cluster_.applied(id), commands) << "member " << id.value();
  }

  CoreCluster cluster_;
};

class FiveMemberScenario : public Scenario {
 protected:
  FiveMemberScenario() : Scenario(5) {}
};

TEST_F(Scenario, AnElectionHasOneWinnerThatAllMembersFollow) {
  ASSERT_TRUE(cluster_.elect(kA));
  for (NodeId id : cluster_.ids()) EXPECT_EQ(cluster_.status(id).leader, kA);
  EXPECT_EQ(cluster_.status(kA).term, Term(1));
}

TEST_F(Scenario, ACommandIsAppliedEverywhereInOrder) {
  ASSERT_TRUE(cluster_.elect(kA));
  cluster_.propose(kA, "x");
  cluster_.propose(kA, "y");
  cluster_.tick_all(4);
  expect_everywhere({"x", "y"});
}

TEST_F(Scenario, EntriesHaveTheTimeOfTheLeaderWhichNeverDecreases) {
  const auto times = [&](NodeId id) {
    std::vector<std::uint64_t> found;
    for (const Entry& entry : cluster_.disk(id).entries) found.push_back(entry.time);
    return found;
  };
  ASSERT_TRUE(cluster_.elect(kA));
  cluster_.set_wall_time(kA, 1000);
  cluster_.propose(kA, "x");
  cluster_.set_wall_time(kA, 900);
  cluster_.propose(kB, "the clock was set back");
  cluster_.settle();
  cluster_.crash(kB);
  cluster_.restart(kB);
  cluster_.transfer(kA, kB);
  cluster_.settle();
  ASSERT_TRUE(cluster_.leads(kB));
  cluster_.propose(kB, "the new leader has no clock");
  cluster_.set_wall_time(kB, 1001);
  cluster_.propose(kB, "y");
  cluster_.settle();
  const std::vector<std::uint64_t> expected{0, 1000, 1000, 1000, 1000, 1001};
  for (const NodeId id : {kA, kB, kC}) EXPECT_EQ(times(id), expected);
}

/// A follower of three needs no such message: see pairs_test.cc.
TEST_F(FiveMemberScenario, AMessageThatOnlyAnnouncesACommitGetsNoResponse) {
  ASSERT_TRUE(cluster_.elect(kA));
  const auto deliver_to_b = [&] {
    while (cluster_.deliver(kA, kB)) continue;
    return cluster_.in_flight(kB, kA);
  };
  cluster_.propose(kA, "x");
  for (const NodeId id : {kA, kC, kD}) {
    while (cluster_.deliver(kA, id)) continue;
    while (cluster_.complete_write(id)) continue;
    while (cluster_.deliver(id, kA)) continue;
  }
  ASSERT_EQ(deliver_to_b(), 0U) << "the write is not complete";
  while (cluster_.complete_write(kB)) continue;
  ASSERT_TRUE(cluster_.deliver(kB, kA));
  EXPECT_EQ(cluster_.in_flight(kA, kB), 1U);
  EXPECT_EQ(deliver_to_b(), 0U);
  EXPECT_EQ(cluster_.applied(kB), Commands{"x"});

  for (std::uint32_t i = 0; i < quick().heartbeat_ticks; ++i) cluster_.tick(kA);
  EXPECT_EQ(deliver_to_b(), 1U) << "a heartbeat gets a response";
  cluster_.settle();
  cluster_.read(kA, 1);
  EXPECT_EQ(deliver_to_b(), 1U) << "a read round gets a response";
}

TEST_F(Scenario, ALeaderHearsFromAFollowerWhoseDiskStallsWhileEveryHeartbeatBringsACommit) {
  ASSERT_TRUE(cluster_.elect(kA));
  cluster_.isolate(kC, true);
  const auto exchange = [&] {
    while (cluster_.deliver(kA, kB)) continue;
    while (cluster_.deliver(kB, kA)) continue;
  };
  // B has written many entries, and the leader none of them.
  for (int i = 0; i < 50; ++i) {
    cluster_.propose(kA, "x");
    exchange();
    while (cluster_.complete_write(kB)) continue;
  }
  exchange();
  cluster_.propose(kA, "not written by B");
  exchange();
  while (cluster_.writes_under_way(kA) > 0) {
    cluster_.complete_write(kA);
    for (std::uint32_t i = 0; i < quick().heartbeat_ticks; ++i) cluster_.tick(kA);
    exchange();
    ASSERT_TRUE(cluster_.leads(kA)) << cluster_.writes_under_way(kA) << " writes left";
  }
}

TEST_F(Scenario, AFollowerForwardsProposalsToTheLeader) {
  ASSERT_TRUE(cluster_.elect(kA));
  cluster_.propose(kB, "from b");
  cluster_.tick_all(4);
  expect_everywhere({"from b"});
}

TEST_F(Scenario, WithoutALeaderProposalsAreRejected) {
  cluster_.propose(kA, "early");
  EXPECT_EQ(cluster_.rejected_proposals, Commands{"early"});
}

TEST_F(Scenario, NothingIsCommittedWithoutAQuorum) {
  ASSERT_TRUE(cluster_.elect(kA));
  cluster_.crash(kB);
  cluster_.crash(kC);
  cluster_.propose(kA, "alone");
  cluster_.settle();
  EXPECT_EQ(cluster_.applied(kA), Commands{});
}

TEST_F(Scenario, EntriesCanBeCommittedBeforeTheLeaderHasWrittenThem) {
  ASSERT_TRUE(cluster_.elect(kA));
  cluster_.propose(kA, "x");
  while (cluster_.deliver(kA, kB)) continue;
  cluster_.complete_write(kB);
  while (cluster_.deliver(kB, kA)) continue;
  EXPECT_EQ(cluster_.applied(kA), Commands{}) << "one disk of three";
  while (cluster_.deliver(kA, kC)) continue;
  cluster_.complete_write(kC);
  while (cluster_.deliver(kC, kA)) continue;
  EXPECT_EQ(cluster_.status(kA).commit, Index(2)) << "two disks of three, the leader's not among them";
  EXPECT_EQ(cluster_.applied(kA), Commands{}) << "but it applies only what its own disk holds";
  cluster_.complete_write(kA);
  EXPECT_EQ(cluster_.applied(kA), Commands{"x"});
}

TEST_F(Scenario, AVoteIsSentOnlyAfterItIsDurable) {
  for (int i = 0; i < 40 && cluster_.in_flight(kA, kB) == 0; ++i) {
    cluster_.tick(kA);
    cluster_.complete_write(kA);
  }
  ASSERT_TRUE(cluster_.deliver(kA, kB));  // the pre-vote
  ASSERT_TRUE(cluster_.deliver(kB, kA));
  EXPECT_EQ(cluster_.in_flight(kA, kC), 1U) << "only the pre-vote: the candidate's own vote is not on disk";
  cluster_.complete_write(kA);
  ASSERT_TRUE(cluster_.deliver(kA, kB));
  EXPECT_EQ(cluster_.in_flight(kB, kA), 0U) << "the vote waits for the disk";
  cluster_.complete_write(kB);
  EXPECT_EQ(cluster_.in_flight(kB, kA), 1U);
}

TEST_F(Scenario, AnIsolatedMemberDoesNotDisruptTheClusterWhenItReconnects) {  // BUGS_OF_OTHERS.md#b8
  ASSERT_TRUE(cluster_.elect(kA));
  cluster_.isolate(kC, true);
  cluster_.tick_all(200);
  cluster_.heal();
  cluster_.tick_all(50);
  EXPECT_TRUE(cluster_.leads(kA));
  EXPECT_EQ(cluster_.status(kA).term, Term(1));
  EXPECT_EQ(cluster_.status(kC).leader, kA);
}

TEST_F(Scenario, ALeaderThatReceivesNoResponsesStepsDown) {  // BUGS_OF_OTHERS.md#b10
  ASSERT_TRUE(cluster_.elect(kA));
  cluster_.cut(kB, kA, true);
  cluster_.cut(kC, kA, true);
  cluster_.tick_all(21);
  EXPECT_FALSE(cluster_.leads(kA));
}

TEST_F(Scenario, AnIsolatedLeaderIsReplaced) {  // BUGS_OF_OTHERS.md#b6
  ASSERT_TRUE(cluster_.elect(kA));
  cluster_.isolate(kA, true);
  cluster_.tick_all(60);
  EXPECT_TRUE(cluster_.leads(kB) || cluster_.leads(kC));
  EXPECT_FALSE(cluster_.leads(kA));
  cluster_.heal();
  EXPECT_TRUE(cluster_.await_leader());
}

TEST_F(Scenario, AfterTheEndOfTheLeadersProcessThereIsANewLeaderAtOnce) {
  for (std::uint64_t seed = 1; seed <= 50; ++seed) {
    CoreOptions options;  // the defaults, in which an election timeout takes 100 ticks
    CoreCluster cluster(3, options, seed);
    ASSERT_TRUE(cluster.elect(kA));
    cluster.crash(kA);
    for (NodeId id : {kB, kC}) cluster.disconnect(id, kA);
    std::uint32_t ticks = 0;
    for (; !cluster.leads(kB) && !cluster.leads(kC); ++ticks) {
      ASSERT_LT(ticks, 1U) << "seed " << seed;
      cluster.tick_all(1);
    }
    EXPECT_EQ(cluster.violation, std::nullopt);
  }
}

TEST_F(Scenario, IfTheFirstFollowerLacksEntriesTheSecondIsElectedInItsTurn) {
  for (std::uint64_t seed = 1; seed <= 50; ++seed) {
    CoreCluster cluster(3, CoreOptions(), seed);
    ASSERT_TRUE(cluster.elect(kA));
    cluster.isolate(kB, true);
    cluster.propose(kA, "only for C");
    cluster.settle();
    cluster.crash(kA);
    cluster.heal();
    for (NodeId id : {kB, kC}) cluster.disconnect(id, kA);
    cluster.tick_all(4);
    EXPECT_TRUE(cluster.leads(kC)) << "seed " << seed;
  }
}

TEST_F(Scenario, ALeaderThatHasLostAConnectionRemainsTheLeader) {
  ASSERT_TRUE(cluster_.elect(kA));
  cluster_.disconnect(kB, kA);
  EXPECT_EQ(cluster_.status(kB).leader, std::nullopt);
  cluster_.tick_all(50);
  EXPECT_TRUE(cluster_.leads(kA));
  EXPECT_EQ(cluster_.status(kA).term, Term(1));
  EXPECT_EQ(cluster_.status(kB).leader, kA);
}

TEST_F(Scenario, UncommittedEntriesAreReplacedByThoseOfTheNewLeader) {  // Rejoin3B
  ASSERT_TRUE(cluster_.elect(kA));
  cluster_.isolate(kA, true);
  for (int i = 0; i < 5; ++i) cluster_.propose(kA, "lost " + std::to_string(i));
  const NodeId next = next_leader(kA);
  cluster_.propose(next, "kept");
  cluster_.tick_all(4);
  cluster_.heal();
  cluster_.tick_all(40);
  expect_everywhere({"kept"});
}

// Figure 8; BUGS_OF_OTHERS.md#b1
TEST_F(FiveMemberScenario, EntriesOfOldTermsAreNotCommittedByCountingReplicas) {
  ASSERT_TRUE(cluster_.elect(kA));
  const Index before = cluster_.status(kA).commit;
  // (a) A appends an entry that only B receives.
  for (NodeId id : {kC, kD, kE}) cluster_.isolate(id, true);
  cluster_.propose(kA, "2");
  cluster_.settle();
  cluster_.crash(kA);
  // (b) C, D or E is elected by the others, and crashes.
  for (NodeId id : {kC, kD, kE}) cluster_.isolate(id, false);
  cluster_.isolate(kB, true);
  const NodeId second = next_leader(kA);
  cluster_.crash(second);
  cluster_.heal();
  // (c) A restarts, is elected, and replicates its old entry to a majority. This is safe because of A's own
  // no-op entry.
  cluster_.restart(kA);
  const Term old_term = cluster_.status(kA).term;
  for (int i = 0; i < 200 && !cluster_.leads(kA); ++i) cluster_.tick_all(1);
  const auto leader = cluster_.await_leader();
  ASSERT_TRUE(leader);
  cluster_.restart(second);
  cluster_.tick_all(60);
  EXPECT_GT(cluster_.status(*leader).term, old_term);
  EXPECT_GT(cluster_.status(*leader).commit, before);
  // In the end all logs must be equal. The cluster compares every entry that is applied with those of the
  // other members.
  const auto applied = cluster_.applied(*leader);
  expect_everywhere(applied);
}

TEST_F(FiveMemberScenario, ConflictingLogsAreRepairedWithFewMessages) {  // Figure 7, Backup3B
  ASSERT_TRUE(cluster_.elect(kA));
  for (NodeId id : {kC, kD, kE}) cluster_.isolate(id, true);
  for (int i = 0; i < 50; ++i) cluster_.propose(kA, "a" + std::to_string(i));
  cluster_.settle();
  cluster_.crash(kA);
  cluster_.heal();
  cluster_.isolate(kB, true);
  const NodeId next = next_leader(kA);
  for (int i = 0; i < 50; ++i) cluster_.propose(next, "c" + std::to_string(i));
  cluster_.settle();
  cluster_.heal();
  cluster_.restart(kA);
  cluster_.tick_all(30);
  EXPECT_EQ(cluster_.applied(kA).size(), 50U);
  expect_everywhere(cluster_.applied(next));
}

TEST_F(Scenario, LostEntriesAreSentAgain) {
  ASSERT_TRUE(cluster_.elect(kA));
  cluster_.propose(kA, "x");
  while (cluster_.in_flight(kA, kB) > 0) cluster_.drop(kA, kB);
  cluster_.settle();
  EXPECT_EQ(cluster_.applied(kB), Commands{});
  cluster_.tick_all(6);
  expect_everywhere({"x"});
}

TEST_F(Scenario, HeartbeatsThatOvertakeEntriesDoNotCauseThemToBeSentAgain) {
  ASSERT_TRUE(cluster_.elect(kA));
  cluster_.crash(kC);
  for (const bool probing : {false, true}) {
    if (probing) {
      cluster_.crash(kA);  // it is elected again, and probes with its first entry
      cluster_.restart(kA);
      cluster_.disconnect(kB, kA);
    } else {
      cluster_.propose(kA, "slow");
    }
    // From the first entries on, only what may overtake them reaches b.
    std::vector<AppendEntries> held;
    const auto has_entries = [](const AppendEntries& append) { return !append.entries.empty(); };
    for (std::uint32_t tick = 0; tick < 5 * quick().election_ticks; ++tick) {
      cluster_.tick(kA);
      for (const NodeId id : {kA, kB}) cluster_.complete_write(id);
      while (cluster_.in_flight(kA, kB) > 0) {
        const auto* append = std::get_if<AppendEntries>(&cluster_.link(kA, kB).front());
        if (append != nullptr && !append->may_overtake && (has_entries(*append) || !held.empty())) {
          held.push_back(*append);
          cluster_.drop(kA, kB);
        } else {
          cluster_.deliver(kA, kB);
        }
      }
      while (cluster_.deliver(kB, kA)) {
      }
    }
    EXPECT_EQ(std::ranges::count_if(held, has_entries), 1) << "probing: " << probing;
    EXPECT_TRUE(cluster_.leads(kA));
    for (const AppendEntries& append : held) cluster_.link(kA, kB).emplace_back(append);
    cluster_.tick_all(4);
    EXPECT_EQ(cluster_.status(kB).commit, cluster_.status(kA).last.index);
  }
}

TEST_F(Scenario, ADelayedDuplicateOfAnAppendChangesNothing) {  // BUGS_OF_OTHERS.md#b18 and #b19
  ASSERT_TRUE(cluster_.elect(kA));
  cluster_.propose(kA, "x");
  const Message old = cluster_.link(kA, kB).back();
  cluster_.settle();
  cluster_.propose(kA, "y");
  cluster_.tick_all(4);
  cluster_.link(kA, kB).push_back(old);
  cluster_.settle();
  cluster_.tick_all(4);
  expect_everywhere({"x", "y"});
}

TEST_F(Scenario, AReadWaitsForTheFirstCommitOfTheTerm) {  // BUGS_OF_OTHERS.md#b29
  for (int i = 0; i < 60 && !cluster_.leads(kA); ++i) {
    cluster_.tick(kA);
    cluster_.complete_write(kA);
    for (NodeId other : {kB, kC}) {
      while (cluster_.deliver(kA, other)) continue;
      cluster_.complete_write(other);
      while (cluster_.deliver(other, kA)) continue;
    }
  }
  ASSERT_TRUE(cluster_.leads(kA));
  cluster_.read(kA, 1);
  if (cluster_.status(kA).commit < Index(1)) {
    EXPECT_TRUE(cluster_.reads_ready.empty());
  }
  cluster_.settle();
  ASSERT_TRUE(cluster_.reads_ready.contains(1));
  EXPECT_GE(cluster_.reads_ready.at(1), Index(1));
}

TEST_F(Scenario, AReplacedLeaderAnswersNoReads) {  // BUGS_OF_OTHERS.md#b30 and #b31
  ASSERT_TRUE(cluster_.elect(kA));
  cluster_.isolate(kA, true);
  cluster_.read(kA, 1);
  const NodeId next = next_leader(kA);
  cluster_.propose(next, "newer");
  cluster_.settle();
  cluster_.heal();
  cluster_.tick_all(30);
  EXPECT_FALSE(cluster_.reads_ready.contains(1));
  EXPECT_TRUE(cluster_.reads_failed.contains(1)) << "the read must be repeated";
}

TEST_F(Scenario, AFollowerGetsItsReadIndexFromTheLeader) {
  ASSERT_TRUE(cluster_.elect(kA));
  cluster_.propose(kA, "x");
  cluster_.settle();
  cluster_.read(kB, 7);
  cluster_.settle();
  ASSERT_TRUE(cluster_.reads_ready.contains(7));
  EXPECT_EQ(cluster_.reads_ready.at(7), cluster_.status(kA).commit);
}

TEST_F(Scenario, LeadershipIsTransferredWithoutLosingAProposal) {  // thesis 3.10; BUGS_OF_OTHERS.md#b16
  ASSERT_TRUE(cluster_.elect(kA));
  cluster_.propose(kA, "before");
  cluster_.transfer(kA, kC);
  cluster_.propose(kA, "during");
  EXPECT_EQ(cluster_.rejected_proposals, Commands{"during"});
  cluster_.settle();
  EXPECT_TRUE(cluster_.leads(kC));
  cluster_.propose(kC, "after");
  cluster_.tick_all(4);
  expect_everywhere({"before", "after"});
}

TEST_F(Scenario, ATransferToAnUnreachableMemberTimesOut) {
  ASSERT_TRUE(cluster_.elect(kA));
  cluster_.isolate(kC, true);
  cluster_.transfer(kA, kC);
  cluster_.tick_all(12);
  cluster_.propose(kA, "x");
  cluster_.settle();
  EXPECT_EQ(cluster_.applied(kA), Commands{"x"});
}

TEST_F(Scenario, CommandsSurviveACrashOfEveryMember) {  // Persist13C
  ASSERT_TRUE(cluster_.elect(kA));
  cluster_.propose(kA, "x");
  cluster_.tick_all(4);
  for (NodeId id : cluster_.ids()) cluster_.crash(id);
  for (NodeId id : cluster_.ids()) cluster_.restart(id);
  const auto leader = cluster_.await_leader();
  ASSERT_TRUE(leader);
  cluster_.propose(*leader, "y");
  cluster_.tick_all(4);
  expect_everywhere({"x", "y"});
}

// An entry is overwritten, and a later leader appends it again while its first write is still in progress
// (BUGS_OF_OTHERS.md#b21).
TEST_F(Scenario, AWriteDoesNotMakeEntriesDurableThatReplacedItsOwn) {
  const auto entry = [](std::uint64_t term, const char* text) {
    return Entry{Index(1), Term(term), EntryType::kCommand, std::make_shared<const std::string>(text)};
  };
  Core core(
      {.self = kC, .options = quick(), .configurations = {{.members = {.voters = {kA, kB, kC}}}}, .seed = 1});
  const auto receive = [&](std::uint64_t term, Entry what, NodeId from) {
    AppendEntries append{.term = Term(term)};
    append.entries.push_back(std::move(what));
    return core.step({Received{from, std::move(append)}});
  };
  ASSERT_EQ(receive(1, entry(1, "one"), kA).persist->sequence, 1U);
  ASSERT_EQ(receive(2, entry(2, "two"), kB).persist->sequence, 2U);
  ASSERT_EQ(receive(3, entry(1, "one"), kA).persist->sequence, 3U);
  (void)core.step({Persisted{1}});
  EXPECT_EQ(core.status().durable, Index(0));
  (void)core.step({Persisted{3}});
  EXPECT_EQ(core.status().durable, Index(1));
}

TEST_F(Scenario, InvalidAppendsAreIgnored) {
  Core core(
      {.self = kC, .options = quick(), .configurations = {{.members = {.voters = {kA, kB, kC}}}}, .seed = 1});
  AppendEntries gap{.term = Term(1)};
  gap.entries.push_back({Index(2), Term(1), EntryType::kNoop, nullptr});
  EXPECT_TRUE(core.step({Received{kA, gap}}).sends.empty());
  AppendEntries future{.term = Term(1)};
  future.entries.push_back({Index(1), Term(9), EntryType::kNoop, nullptr});
  EXPECT_TRUE(core.step({Received{kA, future}}).sends.empty());
  EXPECT_EQ(core.status().last.index, Index(0));
}

// Found by the simulator: after a restart no entries are in memory, so those for a lagging peer are read from
// disk, where the newest entries may still be missing.
TEST_F(Scenario, ALeaderReadsOnlyDurableEntriesFromItsDisk) {
  LogView log({}, Index(3), {{Index(1), Term(1)}});
  Core core({.self = kA,
             .options = quick(),
             .configurations = {{.members = {.voters = {kA, kB}}}},
             .hard_state = {Term(1), std::nullopt},
             .log = std::move(log),
             .applied = Index(3),
             .seed = 1});
  while (core.status().role == RoleName::kFollower) (void)core.step({Tick{}});
  (void)core.step({Received{kB, VoteReply{core.status().term.next(), true, true}}});
  (void)core.step({Received{kB, VoteReply{core.status().term, false, true}}});
  ASSERT_EQ(core.status().role, RoleName::kLeader);
  // The no-op entry has index 4 and is not durable yet. The peer's log is empty.
  const AppendReply nothing{.term = core.status().term, .match = Index(4), .hint = {}};
  const AppendReply less{.term = core.status().term, .match = Index(3), .hint = {}};
  Effects effects = core.step({Received{kB, nothing}, Received{kB, less}});
  ASSERT_EQ(effects.log_reads.size(), 1U);
  EXPECT_EQ(effects.log_reads[0].first, Index(1));
  EXPECT_EQ(effects.log_reads[0].last, Index(3));
}

// Thesis 4.2.2, found by random schedules (seed 1702): the members whose logs contain the last configuration
// are not voters in it, and the only voter in it does not have it in its log.
TEST_F(Scenario, ARemovedMemberMayLeadUntilItsRemovalIsCommitted) {
  ASSERT_TRUE(cluster_.elect(kB));
  cluster_.tick_all(2);
  cluster_.set_membership_target({.voters = {kA}, .learners = {kC}});
  // A receives the joint configuration and nothing after it. C receives the last one, in which A is the only
  // voter.
  const Membership last{.voters = {kA}, .learners = {kC}};
  for (int i = 0; i < 2000 && cluster_.core(kC).membership() != last; ++i) {
    if (i % 10 == 0) cluster_.tick(kB);
    for (NodeId id : cluster_.ids()) cluster_.complete_write(id);
    for (NodeId other : {kA, kC}) {
      cluster_.deliver(other, kB);
      cluster_.deliver(kB, other);
    }
    if (cluster_.core(kA).membership().joint()) cluster_.cut(kB, kA, true);
  }
  ASSERT_EQ(cluster_.core(kC).membership(), last);
  ASSERT_TRUE(cluster_.core(kA).membership().joint());
  cluster_.crash(kB);
  cluster_.heal();
  cluster_.restart(kB);
  cluster_.tick_all(200);
  ASSERT_TRUE(cluster_.leads(kA));
  EXPECT_EQ(cluster_.core(kA).membership(), last);
}

// Found by random schedules (seed 3218): all entries in a peer's window were lost, and the log removes them
// before they are sent again.
TEST_F(Scenario, APeerIsSentASnapshotIfLostEntriesAreNoLongerInTheLog) {
  ASSERT_TRUE(cluster_.elect(kA));
  cluster_.propose(kA, "x");
  cluster_.tick_all(4);
  cluster_.crash(kC);
  for (int i = 0; i < 200; ++i) cluster_.propose(kA, "lost");
  cluster_.tick_all(4);
  cluster_.compact(kA, cluster_.status(kA).commit);
  cluster_.restart(kC);
  cluster_.tick_all(40);
  EXPECT_EQ(cluster_.snapshots_delivered(), 1U);
  EXPECT_EQ(cluster_.applied(kC), cluster_.applied(kA));
}

TEST_F(Scenario, AMemberWhoseDiskHasLostAcknowledgedEntriesIsSentThemAgain) {
  ASSERT_TRUE(cluster_.elect(kA));
  for (const char* command : {"one", "two", "three", "four"}) cluster_.propose(kA, command);
  cluster_.tick_all(4);
  cluster_.crash(kC);
  cluster_.lose_entries(kC, Index(3));
  cluster_.restart(kC);
  cluster_.tick_all(3 * quick().heartbeat_ticks);
  EXPECT_EQ(cluster_.applied(kC), cluster_.applied(kA));
  ASSERT_EQ(cluster_.lost_entries.size(), 1U);
  EXPECT_EQ(cluster_.lost_entries[0].peer, kC);
  EXPECT_EQ(cluster_.lost_entries[0].acknowledged, Index(5));
  EXPECT_EQ(cluster_.lost_entries[0].last, Index(2));
}

// The leader must not count what a member had acknowledged before it lost it.
TEST_F(Scenario, AnAcknowledgementFromBeforeALossDoesNotCount) {
  ASSERT_TRUE(cluster_.elect(kA));
  cluster_.propose(kA, "one");
  cluster_.tick_all(4);
  cluster_.isolate(kB, true);
  cluster_.propose(kA, "two");
  cluster_.complete_write(kA);
  while (cluster_.deliver(kA, kC)) {
  }
  ASSERT_TRUE(cluster_.complete_write(kC));
  const std::deque<Message> acknowledgements = cluster_.link(kC, kA);
  ASSERT_FALSE(acknowledgements.empty());
  cluster_.tick_all(4);
  cluster_.crash(kC);
  cluster_.lose_entries(kC, Index(2));
  cluster_.restart(kC);
  for (int i = 0; i < 100 && cluster_.lost_entries.empty(); ++i) {
    cluster_.tick(kA);
    while (cluster_.deliver(kA, kC)) {
    }
    cluster_.complete_write(kC);  // it marks its log as reverted
    while (cluster_.deliver(kC, kA)) {
    }
  }
  ASSERT_EQ(cluster_.lost_entries.size(), 1U);
  const auto& peers = std::get<Leader>(cluster_.core(kA).role()).peers;
  EXPECT_EQ(peers.at(kC).match(), Index(0));
  cluster_.link(kC, kA) = acknowledgements;
  while (cluster_.deliver(kC, kA)) {
  }
  EXPECT_EQ(peers.at(kC).match(), Index(0));
}

TEST(ScenarioWithoutPreVote, ARestartedMemberDoesNotReplaceTheLeader) {
  CoreOptions options = quick();
  options.pre_vote = false;
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    CoreCluster cluster(3, options, seed);
    ASSERT_TRUE(cluster.elect(kA));
    const Term term = cluster.status(kA).term;
    cluster.crash(kC);
    cluster.restart(kC);
    cluster.tick_all(2 * options.election_ticks);
    EXPECT_TRUE(cluster.leads(kA)) << "seed " << seed;
    EXPECT_EQ(cluster.status(kA).term, term) << "seed " << seed;
  }
}

TEST_F(Scenario, ANewMemberIsALearnerUntilItHasCaughtUp) {
  ASSERT_TRUE(cluster_.elect(kA));
  cluster_.tick_all(2);
  const NodeId newcomer(4);
  cluster_.set_membership_target({.voters = {kA, kB, kC, newcomer}});
  cluster_.tick_all(20);
  EXPECT_TRUE(cluster_.core(kA).membership().is_learner(newcomer))
      << "a member that has not been started must not become a voter";
  cluster_.propose(kA, "x");
  cluster_.tick_all(2);
  EXPECT_EQ(cluster_.applied(kB).back(), "x");
  cluster_.add(newcomer);
  cluster_.tick_all(20);
  EXPECT_TRUE(cluster_.core(newcomer).membership().is_voter(newcomer));
  EXPECT_EQ(cluster_.applied(newcomer).back(), "x");
}

// After a restart, the state machine may request a membership that is older than the configuration in the
// log.
TEST_F(Scenario, ANewLeaderIgnoresATargetFromBeforeItsTerm) {
  Core core({.self = kA,
             .options = quick(),
             .configurations = {{.members = {.voters = {kA}, .learners = {kB}}}},
             .hard_state = {Term(1), std::nullopt},
             .log = LogView({}, Index(3), {{Index(1), Term(1)}}),
             .applied = Index(1),
             .seed = 1});
  Effects elected;
  while (core.status().role != RoleName::kLeader) elected = core.step({Tick{}});
  const MembershipTarget target{.voters = {kA}};
  (void)core.step({Persisted{elected.persist->sequence}, SetMembershipTarget{target, Index(3)}});
  ASSERT_EQ(core.status().commit, Index(4));
  EXPECT_TRUE(core.membership().is_learner(kB));
  (void)core.step({SetMembershipTarget{target, Index(4)}});
  EXPECT_FALSE(core.membership().is_learner(kB));
}

TEST_F(Scenario, AReplacedMemberStaysAVoterUntilItsReplacementCanVote) {
  ASSERT_TRUE(cluster_.elect(kA));
  cluster_.tick_all(2);
  const NodeId newcomer(4);
  cluster_.set_membership_target({.voters = {kA, kB, newcomer}, .replacements = {{newcomer, kC}}});
  cluster_.tick_all(20);
  EXPECT_TRUE(cluster_.core(kA).membership().is_voter(kC));
  cluster_.add(newcomer);
  cluster_.tick_all(40);
  EXPECT_EQ(cluster_.core(kA).membership(), (Membership{.voters = {kA, kB, newcomer}}));
}

TEST_F(Scenario, ANewMemberIsAddedEvenIfNoPresentVoterIsToStay) {
  ASSERT_TRUE(cluster_.elect(kA));
  cluster_.tick_all(2);
  const NodeId newcomer(4);
  cluster_.set_membership_target({.voters = {newcomer}});
  cluster_.tick_all(20);
  EXPECT_EQ(cluster_.core(kA).membership(), (Membership{.voters = {kA, kB, kC}, .learners = {newcomer}}));
  cluster_.add(newcomer);
  cluster_.tick_all(40);
  EXPECT_EQ(cluster_.core(newcomer).membership(), (Membership{.voters = {newcomer}}));
}

TEST_F(Scenario, ALeaderWithAStalledDiskTransfersItsLeadership) {
  ASSERT_TRUE(cluster_.elect(kA));
  cluster_.propose(kA, "x");
  cluster_.tick_all(4);
  cluster_.propose(kA, "stuck");
  for (int i = 0; i < 400 && cluster_.leads(kA); ++i) {
    for (NodeId id : cluster_.ids()) cluster_.tick(id);
    // All disks except the leader's continue to work.
    for (int again = 0; again < 4; ++again) {
      for (NodeId id : {kB, kC}) {
        while (cluster_.complete_write(id)) {
        }
      }
      for (NodeId from : cluster_.ids()) {
        for (NodeId to : cluster_.ids()) {
          while (cluster_.in_flight(from, to) > 0) cluster_.deliver(from, to);
        }
      }
    }
  }
  EXPECT_FALSE(cluster_.leads(kA));
  const auto leader = cluster_.await_leader();
  ASSERT_TRUE(leader);
  EXPECT_EQ(cluster_.applied(*leader).back(), "stuck");
}

}  // namespace
}  // namespace raft
