// A member whose log was copied, and may lack what it has acknowledged.
#include <gtest/gtest.h>

#include "libraft/core/core.h"

namespace raft {
namespace {

constexpr NodeId kBehind(2);
constexpr NodeId kComplete(3);
constexpr EntryId kOwnLast{Index(20), Term(3)};
constexpr EntryId kNewest{Index(21), Term(3)};

template <class Wanted>
std::optional<Wanted> sent(const Effects& effects) {
  for (const Send& send : effects.sends) {
    if (const auto* found = std::get_if<Wanted>(&send.message)) return *found;
  }
  return std::nullopt;
}

class CopiedMember : public ::testing::Test {
 protected:
  Effects receive(NodeId from, Message message) { return core_.step({Received{from, std::move(message)}}); }
  bool grants(NodeId from, std::uint64_t term, EntryId last, bool pre_vote = true) {
    return sent<VoteReply>(receive(from, RequestVote{Term(term), pre_vote, false, last})).value().granted;
  }
  /// Whether it gets beyond the pre-vote with the help of one other voter.
  bool campaigns() {
    while (core_.status().role != RoleName::kPreCandidate) static_cast<void>(core_.step({Tick{}}));
    static_cast<void>(receive(kBehind, VoteReply{Term(4), true, true}));
    return core_.status().role == RoleName::kCandidate;
  }

  Core core_{{.self = NodeId(1),
              .configurations = {{Index(1), {.voters = {NodeId(1), kBehind, kComplete}}}},
              .hard_state = {.term = Term(3)},
              .log = LogView({Index(10), Term(2)}, kOwnLast.index, {{Index(11), Term(3)}}),
              .applied = Index(10),
              .commit = kOwnLast.index,
              .is_copy = true}};
};

TEST_F(CopiedMember, VotesOnlyForTheNewestLogOfAllVoters) {
  EXPECT_FALSE(grants(kBehind, 4, kOwnLast));
  EXPECT_FALSE(grants(NodeId(9), 4, kNewest)) << "it is no voter";
  EXPECT_TRUE(grants(kComplete, 4, kNewest));
  EXPECT_FALSE(grants(kBehind, 4, kOwnLast));
  EXPECT_FALSE(campaigns());
  EXPECT_FALSE(grants(kBehind, 4, kOwnLast, false));
  EXPECT_TRUE(grants(kComplete, 4, kNewest, false));
}

TEST_F(CopiedMember, RespectsTheLogOfAVoterThatWasAddedAfterTheCopy) {
  EXPECT_FALSE(grants(NodeId(4), 4, kNewest));
  EXPECT_FALSE(grants(kComplete, 4, kOwnLast));
  EXPECT_FALSE(grants(kBehind, 4, kOwnLast));
  EXPECT_TRUE(grants(NodeId(4), 4, kNewest));
}

TEST_F(CopiedMember, DoesNotVoteInATermThatAnotherVoterHasSeen) {
  EXPECT_FALSE(grants(kComplete, 6, kOwnLast));
  EXPECT_FALSE(grants(kBehind, 5, kOwnLast, false));
  EXPECT_TRUE(grants(kBehind, 6, kOwnLast, false));
}

TEST_F(CopiedMember, IsACandidateOnlyAfterItHasHeardFromAllVoters) {
  EXPECT_FALSE(grants(kBehind, 4, kOwnLast));
  EXPECT_FALSE(campaigns());
  EXPECT_TRUE(grants(kComplete, 4, kOwnLast));
  EXPECT_TRUE(campaigns());
}

TEST_F(CopiedMember, HasCaughtUpWhenAReadIndexIsCommittedAndDurable) {
  EXPECT_FALSE(
      sent<ReadIndexRequest>(receive(kComplete, AppendEntries{.term = Term(3), .previous = kNewest})));
  const Effects appended = receive(kComplete, {AppendEntries{.term = Term(3),
                                                             .previous = kOwnLast,
                                                             .commit = kOwnLast.index,
                                                             .entries = {{kNewest.index, Term(3)}}}});
  EXPECT_FALSE(appended.has_copy_caught_up) << "it may have committed more than the leader knows";
  const std::uint64_t id = sent<ReadIndexRequest>(appended).value().id;
  EXPECT_FALSE(receive(kComplete, ReadIndexReply{Term(3), id + 1, kOwnLast.index}).has_copy_caught_up);
  EXPECT_FALSE(receive(kComplete, ReadIndexReply{Term(3), id, kNewest.index}).has_copy_caught_up);
  EXPECT_FALSE(
      receive(kComplete, AppendEntries{.term = Term(3), .previous = kNewest, .commit = kNewest.index})
          .has_copy_caught_up);
  EXPECT_FALSE(sent<RequestVote>(receive(kComplete, TimeoutNow{Term(3)})));
  EXPECT_TRUE(core_.step({Persisted{appended.persist.value().sequence}}).has_copy_caught_up);
  EXPECT_TRUE(sent<RequestVote>(receive(kComplete, TimeoutNow{Term(3)})));
}

}  // namespace
}  // namespace raft
