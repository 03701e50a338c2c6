#include "libkv/server/divergence/state_comparison.h"

#include <gtest/gtest.h>

#include "libkv/server/component_message.h"

namespace kv {
namespace {

using raft::Index;
using raft::NodeId;
using Result = Comparison::Result;

constexpr std::uint64_t kRight = 0xaa;
constexpr std::uint64_t kWrong = 0xbb;

std::vector<MemberInfo> voters(std::uint64_t count, std::uint64_t learners = 0) {
  std::vector<MemberInfo> members;
  for (std::uint64_t id = 1; id <= count + learners; ++id) {
    members.push_back({.id = NodeId(id), .learner = id > count});
  }
  return members;
}

StateHash at(std::uint64_t index, std::uint64_t hash) {
  return {.index = Index(index), .hash = hash};
}

/// Compares the state of member 1.
class Compare : public ::testing::Test {
 protected:
  void receive_hash(std::uint64_t from, const StateHash& state_hash, std::uint64_t incarnation = 1) {
    comparison_.add_received(NodeId(from), incarnation, {{state_hash}});
  }
  StateComparison comparison_{NodeId(1)};
};

TEST_F(Compare, IsUnknownUntilAMajorityHasReported) {
  EXPECT_EQ(comparison_.compare(voters(3)).result, Result::kUnknown);
  comparison_.add_own(at(32, kRight));
  EXPECT_EQ(comparison_.compare(voters(3)).result, Result::kUnknown);
  receive_hash(2, at(48, kWrong));
  EXPECT_EQ(comparison_.compare(voters(3)).result, Result::kUnknown) << "of another entry";
  receive_hash(2, at(32, kRight), 2);
  EXPECT_EQ(comparison_.compare(voters(3)).result, Result::kAgrees);
  EXPECT_EQ(comparison_.compare(voters(1)).result, Result::kAgrees) << "alone, it is the majority";
}

TEST_F(Compare, DetectsThatThisMemberHasDiverged) {
  comparison_.add_own(at(32, kWrong));
  receive_hash(2, at(32, kRight));
  receive_hash(3, at(32, kRight));
  const Comparison found = comparison_.compare(voters(3));
  EXPECT_EQ(found.result, Result::kDiverged);
  EXPECT_EQ(found.index, Index(32));
  EXPECT_EQ(found.own_hash, kWrong);
  EXPECT_EQ(found.other_hash, kRight);
  EXPECT_EQ(found.others, (std::vector<NodeId>{NodeId(2), NodeId(3)}));
}

TEST_F(Compare, AgreesIfOnlyAnotherMemberHasDiverged) {
  comparison_.add_own(at(32, kRight));
  receive_hash(2, at(32, kWrong));
  receive_hash(3, at(32, kRight));
  EXPECT_EQ(comparison_.compare(voters(3)).result, Result::kAgrees);
}

TEST_F(Compare, FindsNoMajorityIfTwoMembersDiffer) {
  comparison_.add_own(at(32, kRight));
  receive_hash(2, at(32, kWrong));
  const Comparison found = comparison_.compare(voters(2));
  EXPECT_EQ(found.result, Result::kNoMajority);
  EXPECT_EQ(found.other_hash, kWrong);
  EXPECT_EQ(found.others, std::vector<NodeId>{NodeId(2)});
  EXPECT_EQ(comparison_.compare(voters(3)).result, Result::kNoMajority) << "a third may still tell";
}

TEST_F(Compare, LearnersAreComparedButDoNotCountForTheMajority) {
  comparison_.add_own(at(32, kWrong));
  receive_hash(3, at(32, kWrong));
  receive_hash(4, at(32, kWrong));
  receive_hash(2, at(32, kRight));
  EXPECT_EQ(comparison_.compare(voters(2, 2)).result, Result::kNoMajority);
  StateComparison learner{NodeId(2)};
  learner.add_own(at(32, kWrong));
  learner.add_received(NodeId(1), 1, {{at(32, kRight)}});
  EXPECT_EQ(learner.compare(voters(1, 1)).result, Result::kDiverged);
}

TEST_F(Compare, IgnoresHashesOfAnEarlierIncarnation) {
  comparison_.add_own(at(32, kRight));
  receive_hash(2, at(32, kWrong), 1);
  receive_hash(2, at(64, kRight), 2);
  EXPECT_EQ(comparison_.compare(voters(2)).result, Result::kUnknown);
  comparison_.add_own(at(64, kRight));
  EXPECT_EQ(comparison_.compare(voters(2)).result, Result::kAgrees);
  comparison_.clear_own();
  EXPECT_EQ(comparison_.compare(voters(2)).result, Result::kUnknown);
}

TEST_F(Compare, ComparesMembersThatApplyEntriesAtDifferentSpeeds) {
  StateComparison slow{NodeId(2)};
  for (std::uint64_t index = kStateHashInterval; index <= 2'000'000; index += kStateHashInterval) {
    comparison_.add_own(at(index, index * 3));
    if (index <= 1'900'000) slow.add_own(at(index, index * 3));
  }
  const auto state_hashes = slow.hashes_to_send();
  EXPECT_LE(state_hashes.size(), kMessageStateHashesMax);
  comparison_.add_received(NodeId(2), 1, state_hashes);
  const Comparison found = comparison_.compare(voters(2));
  EXPECT_EQ(found.result, Result::kAgrees);
  EXPECT_GT(found.index, Index(1'800'000));
}

}  // namespace
}  // namespace kv
