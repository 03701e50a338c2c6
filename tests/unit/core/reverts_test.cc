// How members keep track of each other's logs, and notice that their own has gone back in time.
#include <gtest/gtest.h>

#include "libraft/core/core.h"

namespace raft::reverts {
namespace {

constexpr NodeId kOwn(1);
constexpr NodeId kSecond(2);
constexpr NodeId kThird(3);
constexpr EntryId kEnd{Index(20), Term(3)};
constexpr EntryId kLater{Index(21), Term(3)};

CoreStart start_with(std::vector<NodeId> voters) {
  return {.self = kOwn,
          .configurations = {{Index(5), {.voters = std::move(voters)}}},
          .hard_state = {.term = Term(3)},
          .log = LogView({Index(10), Term(2)}, kEnd.index, {{Index(11), Term(3)}}),
          .applied = Index(10),
          .commit = Index(15)};
}

Effects deliver(Core& core, NodeId from, Message message) {
  return core.step({Received{from, std::move(message)}});
}

/// Completes all writes at once, and returns them.
std::vector<Persist> pass_ticks(Core& core, int ticks, const std::optional<Message>& from_second = {}) {
  std::vector<Persist> writes;
  const auto complete = [&](const Effects& effects) {
    if (!effects.persist) return;
    writes.push_back(*effects.persist);
    static_cast<void>(core.step({Persisted{effects.persist->sequence}}));
  };
  for (int tick = 0; tick < ticks; ++tick) {
    complete(core.step({Tick{}}));
    if (from_second) complete(deliver(core, kSecond, *from_second));
  }
  return writes;
}

/// Afterwards, it leads term 4, whose first entry is 21.
void win_election(Core& core) {
  while (core.status().role != RoleName::kPreCandidate) pass_ticks(core, 1);
  pass_ticks(core, 1, VoteReply{Term(4), true, true});
  pass_ticks(core, 1, VoteReply{Term(4), false, true});
  ASSERT_EQ(core.status().role, RoleName::kLeader);
}

bool grants_vote(Core& core, std::vector<StoredEntry> stored) {
  const Effects effects =
      deliver(core, kSecond, RequestVote{Term(5), true, false, kLater, std::move(stored)});
  return std::get<VoteReply>(effects.sends.at(0).message).granted;
}

TEST(StoredEntries, ALeaderRecordsOnlyCommittedOnesAndNeedsNoDeadVoter) {
  Core core(start_with({kOwn, kSecond, kThird}));
  win_election(core);
  pass_ticks(core, 10, AppendReply{.term = Term(4), .success = true, .match = Index(20)});
  const EntryId committed{Index(15), Term(3)};
  EXPECT_EQ(core.shared().stored.voters, (std::vector<StoredEntry>{{kOwn, committed}, {kSecond, committed}}));
  const auto writes =
      pass_ticks(core, 500, AppendReply{.term = Term(4), .success = true, .match = Index(21)});
  ASSERT_EQ(writes.size(), 1U) << "an idle cluster writes once";
  const EntryId first{Index(21), Term(4)};
  EXPECT_EQ(writes[0].stored.value().voters, (std::vector<StoredEntry>{{kOwn, first}, {kSecond, first}}));
}

TEST(StoredEntries, ACandidateThatLearnsOfOneThatItLacksDoesNotWin) {
  Core core(start_with({kOwn, kSecond, kThird}));
  while (core.status().role != RoleName::kPreCandidate) pass_ticks(core, 1);
  pass_ticks(core, 1, VoteReply{Term(4), true, true});
  static_cast<void>(
      deliver(core, kThird, VoteReply{Term(3), true, false, {{kSecond, kLater}, {kThird, kLater}}}));
  pass_ticks(core, 1, VoteReply{Term(4), false, true});
  EXPECT_EQ(core.status().role, RoleName::kCandidate);
}

TEST(StoredEntries, AFollowerWritesThemWithItsNextEntries) {
  Core core(start_with({kOwn, kSecond, kThird}));
  const std::vector<StoredEntry> stored{{kThird, kEnd}};
  EXPECT_FALSE(
      deliver(core, kSecond, AppendEntries{.term = Term(3), .previous = kEnd, .stored = stored}).persist);
  const Effects appended = deliver(
      core, kSecond, AppendEntries{.term = Term(3), .previous = kEnd, .entries = {{kLater.index, Term(3)}}});
  EXPECT_EQ(appended.persist.value().stored, StoredProgress{.voters = stored});
}

TEST(StoredEntries, ThoseOfStrangersAndOfFutureTermsAreNotKept) {
  Core core(start_with({kOwn, kSecond, kThird}));
  EXPECT_TRUE(grants_vote(core, {{NodeId(9), kEnd}, {kThird, {Index(30), Term(4)}}}));
  EXPECT_TRUE(core.shared().stored.voters.empty());
}

TEST(StoredEntries, ASoleVoterWritesNone) {
  Core core(start_with({kOwn}));
  EXPECT_EQ(pass_ticks(core, 500).size(), 1U) << "its election";
}

TEST(RevertedLog, IsNoticedByItsLastEntry) {
  for (const auto& [stored, is_reverted] :
       {std::pair(kEnd, false), std::pair(kLater, true), std::pair(EntryId{Index(18), Term(4)}, true)}) {
    Core core(start_with({kOwn, kSecond, kThird}));
    EXPECT_EQ(grants_vote(core, {{kOwn, stored}}), !is_reverted);
    EXPECT_EQ(core.status().is_reverted, is_reverted);
  }
}

TEST(RevertedLog, IsMarkedInTheWriteThatEndsTheProof) {
  Core core(start_with({kOwn, kSecond, kThird}));
  const Effects effects = deliver(core, kSecond,
                                  AppendEntries{.term = Term(3),
                                                .previous = kEnd,
                                                .entries = {{kLater.index, Term(3)}},
                                                .stored = {{kOwn, kLater}}});
  CoreStart again = start_with({kOwn, kSecond, kThird});
  again.stored = {.voters = {}, .forgotten = effects.persist.value().stored.value().forgotten};
  Core restarted(std::move(again));
  EXPECT_FALSE(grants_vote(restarted, {}));
}

TEST(RevertedLog, DoesNotWinWithTheVoteThatShowsIt) {
  Core core(start_with({kOwn, kSecond, kThird}));
  pass_ticks(core, 300, VoteReply{Term(4), true, true, {{kOwn, kLater}}});
  EXPECT_EQ(core.status().term, Term(3));
}

TEST(RevertedLog, EndsALeadership) {
  Core core(start_with({kOwn, kSecond, kThird}));
  win_election(core);
  EXPECT_FALSE(grants_vote(core, {{kOwn, {Index(30), Term(4)}}}));
  EXPECT_EQ(core.status().role, RoleName::kFollower);
}

TEST(SoleVoter, LeadsAfterItsWaitDespiteMessagesFromBeforeItWasAlone) {
  CoreStart start = start_with({kOwn});
  start.sole_voter_wait_ticks = 200;
  Core core(std::move(start));
  const std::vector<StoredEntry> stored{{kOwn, {Index(4), Term(2)}}, {kSecond, {Index(4), Term(2)}}};
  pass_ticks(core, 199, AppendEntries{.term = Term(3), .commit = Index(4), .stored = stored});
  EXPECT_EQ(core.status().role, RoleName::kFollower);
  pass_ticks(core, 1);
  EXPECT_FALSE(deliver(core, kSecond, AppendEntries{.term = Term(3), .stored = stored}).lost_history);
  EXPECT_EQ(core.status().role, RoleName::kLeader);
}

TEST(SoleVoter, NeverLeadsOnceItHasHeardOfALaterHistory) {
  for (const Message& message : {Message(AppendEntries{.term = Term(4), .commit = kLater.index}),
                                 Message(RequestVote{Term(5), true, false, kLater, {{kSecond, kLater}}})}) {
    Core core(start_with({kOwn}));
    EXPECT_FALSE(deliver(core, kSecond, message).lost_history);
    pass_ticks(core, 1000);
    EXPECT_EQ(core.status().role, RoleName::kFollower);
    EXPECT_FALSE(core.status().leader);
    EXPECT_TRUE(core.status().is_reverted);
  }
}

TEST(SoleVoter, StopsIfItHasLedWhateverTheTermOfTheOtherLeader) {
  for (const AppendEntries& append :
       {AppendEntries{.term = Term(4)}, AppendEntries{.term = Term(5), .commit = Index(30)},
        AppendEntries{.term = Term(3), .commit = Index(12), .stored = {{kSecond, {Index(12), Term(3)}}}}}) {
    Core core(start_with({kOwn}));
    pass_ticks(core, 1);
    EXPECT_TRUE(deliver(core, kSecond, append).lost_history.value().was_sole_voter);
  }
}

TEST(SoleVoter, IsReportedAndIgnoredByALeaderWithAMajority) {
  for (const Term term : {Term(3), Term(4), Term(9)}) {
    Core core(start_with({kOwn, kSecond, kThird}));
    win_election(core);
    const Effects effects =
        deliver(core, kThird, AppendEntries{.term = term, .commit = Index(99), .is_sole_voter = true});
    EXPECT_EQ(effects.second_leader, (SecondLeader{kThird, term}));
    EXPECT_EQ(core.status().role, RoleName::kLeader);
  }
}

TEST(SoleVoter, IsFollowedByAMemberThatHasMissedTheChange) {
  Core core(start_with({kOwn, kSecond, kThird}));
  EXPECT_FALSE(
      deliver(core, kThird, AppendEntries{.term = Term(4), .commit = Index(30), .is_sole_voter = true})
          .second_leader);
  EXPECT_EQ(core.status().leader, kThird);
}

}  // namespace
}  // namespace raft::reverts
