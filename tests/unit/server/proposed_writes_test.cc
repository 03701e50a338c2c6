#include "libkv/server/requests/proposed_writes.h"

#include <gtest/gtest.h>

#include "libkv/machine/command.h"

namespace kv {
namespace {

using namespace std::chrono_literals;
using raft::Term;

constexpr ProposedWrites::Time kDeadline{1s};

std::string command(std::uint64_t number) {
  return encode_command(raft::NodeId(1), number, PutOp{.key = "k", .value = "v"}, std::nullopt, std::nullopt,
                        Term(0));
}

using Proposals = std::vector<std::pair<std::uint64_t, Term>>;

/// The numbers of the writes, and the terms for which they are proposed.
Proposals decode(const std::vector<raft::SharedBytes>& payloads) {
  Proposals all;
  for (const raft::SharedBytes& payload : payloads) {
    const Command decoded = *decode_command(*payload);
    all.emplace_back(decoded.sequence, *decoded.term);
  }
  return all;
}

TEST(ProposedWrites, AWriteIsProposedForTheCurrentTerm) {
  ProposedWrites writes;
  writes.enter(Term(4));
  EXPECT_EQ(decode({writes.add(7, command(7), kDeadline)}), (Proposals{{7, Term(4)}}));
}

TEST(ProposedWrites, AWriteIsLostOnceAnEntryOfALaterTermIsApplied) {
  ProposedWrites writes;
  writes.enter(Term(4));
  for (const std::uint64_t number : {1U, 2U, 3U}) (void)writes.add(number, command(number), kDeadline);
  EXPECT_TRUE(writes.applied_entry_of(Term(4)).empty());
  writes.remove(2);
  writes.enter(Term(5));
  EXPECT_EQ(decode({writes.add(4, command(4), kDeadline)}), (Proposals{{4, Term(5)}}));
  EXPECT_EQ(decode(writes.applied_entry_of(Term(5))), (Proposals{{1, Term(5)}, {3, Term(5)}}));
  EXPECT_TRUE(writes.applied_entry_of(Term(5)).empty()) << "they may be applied in this term";
  EXPECT_EQ(decode(writes.applied_entry_of(Term(6))), (Proposals{{1, Term(6)}, {3, Term(6)}, {4, Term(6)}}));
}

TEST(ProposedWrites, AWriteWhoseClientHasGoneIsNotProposedAgain) {
  ProposedWrites writes;
  (void)writes.add(1, command(1), kDeadline, [] { return true; });
  (void)writes.add(2, command(2), kDeadline, [] { return false; });
  EXPECT_EQ(decode(writes.applied_entry_of(Term(1))), (Proposals{{2, Term(1)}}));
  EXPECT_EQ(writes.repeated(), 1U);
}

TEST(ProposedWrites, WritesWaitForALeaderAsLongAsTheirClientsDo) {
  ProposedWrites writes;
  EXPECT_TRUE(writes.set_leader_known(false).empty());
  EXPECT_EQ(writes.add(1, command(1), kDeadline, [] { return true; }), nullptr);
  EXPECT_EQ(writes.add(2, command(2), kDeadline), nullptr);
  writes.enter(Term(3));
  EXPECT_EQ(decode(writes.set_leader_known(true)), (Proposals{{2, Term(3)}}));
  EXPECT_TRUE(writes.set_leader_known(true).empty());
  EXPECT_TRUE(writes.applied_entry_of(Term(3)).empty());
  EXPECT_EQ(writes.repeated(), 0U);
}

TEST(ProposedWrites, AfterASnapshotItIsUnknownWhatIsLost) {
  ProposedWrites writes;
  (void)writes.add(1, command(1), kDeadline);
  writes.forget_all();
  EXPECT_TRUE(writes.applied_entry_of(Term(6)).empty());
}

TEST(ProposedWrites, AfterItsDeadlineAWriteIsNotProposedAgain) {
  ProposedWrites writes;
  (void)writes.add(1, command(1), kDeadline);
  (void)writes.add(2, command(2), kDeadline + 1s);
  writes.expire(kDeadline);
  EXPECT_EQ(decode(writes.applied_entry_of(Term(1))), (Proposals{{2, Term(1)}}));
}

TEST(ProposedWrites, OnlyALimitedNumberOfBytesIsKept) {
  ProposedWrites writes;
  const std::string large =
      encode_command(raft::NodeId(1), 1, PutOp{.key = "k", .value = std::string(1U << 20U, 'v')},
                     std::nullopt, std::nullopt, Term(0));
  for (std::uint64_t number = 1; number <= 20; ++number) {
    EXPECT_NE(writes.add(number, large, kDeadline), nullptr);
  }
  EXPECT_EQ(writes.applied_entry_of(Term(1)).size(), ProposedWrites::kBytesMax / large.size());
  writes.remove(1);
  (void)writes.add(21, large, kDeadline);
  EXPECT_EQ(writes.applied_entry_of(Term(2)).size(), ProposedWrites::kBytesMax / large.size());
}

}  // namespace
}  // namespace kv
