// A follower compares what it has committed with what a leader sends.
#include <gtest/gtest.h>

#include "libraft/core/core.h"

namespace raft {
namespace {

constexpr NodeId kSender(2);
constexpr Term kNewTerm(5);
constexpr TermStart kOwnTerm{Index(11), Term(3), Term(2), 1000};

/// Its log has the entries 11 to 20 of term 3, after a base of term 2. Those up to 18 are committed.
class CommittedEntries : public ::testing::Test {
 protected:
  Effects receive(Message message) { return core_.step({Received{kSender, std::move(message)}}); }
  Effects append_after(std::uint64_t index, std::uint64_t term, std::vector<Entry> entries = {}) {
    return receive(AppendEntries{
        .term = kNewTerm, .previous = {Index(index), Term(term)}, .entries = std::move(entries)});
  }
  std::optional<Index> lost_with_snapshot(std::vector<TermStart> starts, Term last = kNewTerm) {
    const SnapshotChunk chunk{.term = kNewTerm, .last = {Index(99), last}, .term_starts = std::move(starts)};
    return core_.check_snapshot(kSender, chunk).transform([](const LostHistory& lost) { return lost.first; });
  }

  Core core_{{.self = NodeId(1),
              .configurations = {{Index(1), {.voters = {NodeId(1), kSender, NodeId(3)}}}},
              .hard_state = {.term = kNewTerm},
              .log = LogView({Index(10), Term(2)}, Index(20), {{Index(11), Term(3)}}),
              .applied = Index(10),
              .commit = Index(18),
              .term_starts = {kOwnTerm}}};
};

TEST_F(CommittedEntries, MayBeSentAgain) {
  EXPECT_FALSE(append_after(0, 0).lost_history);
  EXPECT_FALSE(append_after(4, 1, {{Index(5), Term(2)}}).lost_history);
  EXPECT_FALSE(append_after(18, 3, {{Index(19), kNewTerm}}).lost_history);
}

TEST_F(CommittedEntries, ThatDifferAreReportedAndNotAcknowledged) {
  const Effects effects = append_after(12, 3, {{Index(13), Term(3)}, {Index(14), kNewTerm}});
  ASSERT_TRUE(effects.lost_history);
  EXPECT_EQ(effects.lost_history->first, Index(14));
  EXPECT_EQ(effects.lost_history->last, Index(18));
  EXPECT_TRUE(effects.sends.empty());
  EXPECT_FALSE(effects.persist);
  EXPECT_TRUE(append_after(18, 4).lost_history);
}

TEST_F(CommittedEntries, BeforeTheBaseCannotHaveAHigherTerm) {
  EXPECT_TRUE(append_after(4, 3).lost_history);
}

TEST_F(CommittedEntries, ThatAReadIndexDoesNotReachAreReported) {
  static_cast<void>(append_after(12, 3));
  static_cast<void>(core_.step({ReadIndex{7}}));
  EXPECT_FALSE(receive(ReadIndexReply{kNewTerm, 99, Index(12)}).lost_history) << "it was not asked for";
  EXPECT_EQ(receive(ReadIndexReply{kNewTerm, 7, Index(18)}).reads_ready.size(), 1U);
  const Effects effects = receive(ReadIndexReply{kNewTerm, 7, Index(12)});
  EXPECT_TRUE(effects.lost_history);
  EXPECT_TRUE(effects.reads_ready.empty());
}

TEST_F(CommittedEntries, MayBeReplacedByASnapshotThatHasThem) {
  EXPECT_FALSE(lost_with_snapshot({}));
  EXPECT_FALSE(lost_with_snapshot({kOwnTerm, {Index(19), kNewTerm, Term(3)}}))
      << "19 and 20 are not committed";
  EXPECT_FALSE(lost_with_snapshot({{Index(2), Term(2), Term(1)}, {Index(50), kNewTerm, Term(4)}})) << "a gap";
  EXPECT_FALSE(lost_with_snapshot({{Index(11), Term(3), Term(2), 0}})) << "a time that is not known";
}

TEST_F(CommittedEntries, ThatASnapshotLacksAreReported) {
  EXPECT_EQ(lost_with_snapshot({kOwnTerm, {Index(18), kNewTerm, Term(3)}}), Index(18));
  EXPECT_EQ(lost_with_snapshot({{Index(19), kNewTerm, Term(2)}}), Index(11));
  EXPECT_EQ(lost_with_snapshot({}, Term(2)), Index(11));
  EXPECT_EQ(lost_with_snapshot({{Index(12), Term(3), Term(2), 0}}), Index(11));
  EXPECT_EQ(lost_with_snapshot({{Index(11), Term(3), Term(2), 2000}}), Index(11));
}

TEST_F(CommittedEntries, AreFollowedByTheTermsOfASnapshotAndNotByThoseThatItReplaces) {
  static_cast<void>(append_after(20, 3, {{Index(21), Term(4)}}));
  const TermStart theirs{Index(19), kNewTerm, Term(3), 2000};
  const Effects effects =
      core_.step({Restore{{Index(99), kNewTerm}, {Index(1), core_.membership()}, {theirs}}});
  EXPECT_EQ(effects.persist.value().term_starts, (std::vector{kOwnTerm, theirs}));
}

}  // namespace
}  // namespace raft
