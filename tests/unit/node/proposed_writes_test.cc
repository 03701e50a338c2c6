#include "libraft/replica/proposed_writes.h"

#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

namespace raft::proposed_writes_test {
namespace {

using namespace std::chrono_literals;

using Proposals = std::vector<std::pair<std::uint64_t, Term>>;

/// A command is a byte for its number, one for its term, and padding.
void set_term(std::string& command, Term term) {
  command.at(1) = static_cast<char>(term.value());
}

class ProposedWritesTest : public ::testing::Test {
 protected:
  explicit ProposedWritesTest(ProposedWrites::Options options = {.timeout = 10s, .set_term = set_term})
      : writes_(options) {}

  void add(std::uint64_t number, std::function<bool()> is_abandoned = nullptr, std::size_t bytes = 1) {
    std::string command(1 + bytes, static_cast<char>(number));
    EXPECT_TRUE(
        writes_.add(number, {.command = std::move(command), .is_abandoned = std::move(is_abandoned)}, now_));
  }
  /// The numbers of the writes that are due, and the terms for which they are proposed.
  Proposals due() {
    Proposals all;
    writes_.propose_due(now_, [&](const SharedBytes& payload, Term term) {
      all.emplace_back(payload->at(0), term);
      last_ = payload;
    });
    return all;
  }
  Proposals due_after_entry_of(Term term) {
    writes_.applied_entry_of(term);
    return due();
  }

  ProposedWrites writes_;
  SharedBytes last_;
  ProposedWrites::Time now_{1h};
};

TEST_F(ProposedWritesTest, AWriteIsProposedForTheCurrentTerm) {
  writes_.enter(Term(4), true);
  add(7);
  EXPECT_EQ(due(), (Proposals{{7, Term(4)}}));
  EXPECT_EQ(*last_, "\7\4");
  EXPECT_EQ(due_after_entry_of(Term(5)), (Proposals{{7, Term(5)}}));
  EXPECT_EQ(*last_, "\7\5");
}

TEST_F(ProposedWritesTest, AWriteIsLostOnceAnEntryOfALaterTermIsApplied) {
  writes_.enter(Term(4), true);
  for (const std::uint64_t number : {1U, 2U, 3U}) add(number);
  EXPECT_EQ(due().size(), 3U);
  EXPECT_EQ(due_after_entry_of(Term(4)), Proposals());
  writes_.applied(2, now_);
  writes_.enter(Term(5), true);
  add(4);
  EXPECT_EQ(due(), (Proposals{{4, Term(5)}}));
  EXPECT_EQ(due_after_entry_of(Term(5)), (Proposals{{1, Term(5)}, {3, Term(5)}}));
  EXPECT_EQ(due_after_entry_of(Term(5)), Proposals()) << "they may be applied in this term";
  EXPECT_EQ(due_after_entry_of(Term(6)), (Proposals{{1, Term(6)}, {3, Term(6)}, {4, Term(6)}}));
}

TEST_F(ProposedWritesTest, AWriteWhoseClientHasGoneIsNotProposedAgain) {
  add(1, [] { return true; });
  add(2, [] { return false; });
  EXPECT_EQ(due().size(), 2U);
  EXPECT_EQ(due_after_entry_of(Term(1)), (Proposals{{2, Term(1)}}));
  EXPECT_EQ(writes_.repeated(), 1U);
}

TEST_F(ProposedWritesTest, AWriteWithoutATermIsNotProposedAgain) {
  const std::string command = "put";
  ASSERT_TRUE(writes_.add(1, {.command = command, .has_term = false}, now_));
  ASSERT_EQ(due().size(), 1U);
  EXPECT_EQ(*last_, command);
  EXPECT_EQ(due_after_entry_of(Term(1)), Proposals());
}

TEST_F(ProposedWritesTest, WritesWaitForALeaderAsLongAsTheirClientsDo) {
  writes_.enter(Term(2), false);
  add(1, [] { return true; });
  add(2);
  EXPECT_EQ(due(), Proposals());
  now_ += 1s;
  writes_.enter(Term(3), true);
  EXPECT_EQ(due(), (Proposals{{2, Term(3)}}));
  EXPECT_EQ(due_after_entry_of(Term(3)), Proposals());
  EXPECT_EQ(writes_.repeated(), 0U);
}

TEST_F(ProposedWritesTest, AfterASnapshotItIsUnknownWhatIsLost) {
  add(1);
  EXPECT_EQ(due().size(), 1U);
  add(2);
  writes_.forget_proposed();
  EXPECT_EQ(due_after_entry_of(Term(6)), (Proposals{{2, Term(6)}})) << "it was never proposed";
}

TEST_F(ProposedWritesTest, AfterItsDeadlineAWriteIsNotProposedAgain) {
  for (const std::uint64_t number : {1U, 2U}) {
    add(number);
    EXPECT_EQ(due().size(), 1U);
    now_ += 5s;
  }
  EXPECT_TRUE(writes_.expire(now_).empty());
  EXPECT_EQ(due_after_entry_of(Term(1)), (Proposals{{2, Term(1)}}));
}

TEST_F(ProposedWritesTest, LargeWritesWaitForTheirTurnAndSurviveEveryChangeOfTheLeader) {
  for (std::uint64_t number = 1; number <= 20; ++number) add(number, nullptr, 1U << 20U);
  EXPECT_EQ(due().size(), 2U);
  for (std::uint64_t first = 1; first < 20; first += 2) {
    const Term term(first);
    Proposals expected{{first, term}, {first + 1, term}};
    EXPECT_EQ(due_after_entry_of(term), expected);
    writes_.applied(first, now_);
    writes_.applied(first + 1, now_);
    EXPECT_EQ(due().size(), first < 19 ? 2U : 0U);
  }
}

class OrderedWritesTest : public ProposedWritesTest {
 protected:
  OrderedWritesTest() : ProposedWritesTest({.timeout = 10s, .keeps_order = true}) {
    writes_.applied_entry_of(Term(4));
  }
};

TEST_F(OrderedWritesTest, NewWritesWaitForTheLostOnesWhichAreNotCopied) {
  add(1);
  EXPECT_EQ(due(), (Proposals{{1, Term(4)}}));
  const SharedBytes first = last_;
  EXPECT_EQ(due_after_entry_of(Term(5)), (Proposals{{1, Term(5)}}));
  EXPECT_EQ(last_, first);
  writes_.enter(Term(6), true);
  add(2);
  EXPECT_EQ(due(), Proposals());
  EXPECT_EQ(due_after_entry_of(Term(6)), (Proposals{{1, Term(6)}, {2, Term(6)}}));
}

TEST_F(OrderedWritesTest, OnlyWritesProposedAfterTheLastAppliedOneAreRepeated) {
  for (const std::uint64_t number : {1U, 3U, 2U}) add(number);  // as two threads may
  EXPECT_EQ(due().size(), 3U);
  writes_.applied(3, now_);
  EXPECT_EQ(due_after_entry_of(Term(5)), (Proposals{{2, Term(5)}}));
}

TEST_F(OrderedWritesTest, RepeatedWritesTakeRoomInTheWindow) {
  for (std::uint64_t number = 1; number <= 5; ++number) add(number, nullptr, 1U << 20U);
  EXPECT_EQ(due().size(), 2U);
  writes_.enter(Term(5), false);
  EXPECT_EQ(due(), Proposals());
  writes_.enter(Term(5), true);
  EXPECT_EQ(due_after_entry_of(Term(5)), (Proposals{{1, Term(5)}, {2, Term(5)}}));
}

}  // namespace
}  // namespace raft::proposed_writes_test
