#include <gtest/gtest.h>

#include "libkv/server/component_message.h"
#include "tests/support/wait_limit.h"
#include "tests/unit/server/members_fixture.h"

namespace kv {
namespace {

using testing::TestMember;

TEST(PromotionMessage, EncodesTheExampleInFormatMdAndRejectsOtherBytes) {
  const auto whole = [](const PromotionMessage& message) {
    return encode_component_message({.kind = ComponentMessageKind::kPromotion,
                                     .is_response = message.answer.has_value(),
                                     .body = encode_promotion_message(message)});
  };
  const auto read = [](const std::string& bytes) {
    return decode_promotion_message(*decode_component_message(bytes));
  };
  PromotionMessage message{.ticket = 3, .learner = raft::NodeId(9)};
  EXPECT_EQ(whole(message), std::string("\x01\x04\x03\0\0\0\0\0\0\0\x09\0\0\0\0\0\0\0", 18));
  EXPECT_EQ(read(whole(message)), message);
  message.answer = PromotionVerdict::kNotInSync;
  const std::string bytes = whole(message);
  EXPECT_EQ(bytes, std::string("\x01\x84\x03\0\0\0\0\0\0\0\x09\0\0\0\0\0\0\0\x01", 19));
  EXPECT_EQ(read(bytes), message);
  for (std::size_t size = 2; size < bytes.size(); ++size) {
    EXPECT_FALSE(read(bytes.substr(0, size))) << size;
  }
  EXPECT_FALSE(read(bytes + "x"));
  EXPECT_FALSE(read(bytes.substr(0, 18) + "\x03"));
}

using Addition = testing::Members;

TEST_F(Addition, IsNotRefusedBecauseAFollowerLacksCommittedNames) {
  for (std::uint64_t id = 1; id <= 3; ++id) members_.push_back(std::make_unique<TestMember>(network_, id, 3));
  TestMember& behind = *members_[2];
  behind.options_.replica.core.election_ticks = 100'000;  // it keeps its leader while it is cut off
  behind.options_.replica.core.election_jitter_ticks = 1'000'000'000;  // and does not win the first election
  for (const auto& member : members_) member->start();
  leader();
  ASSERT_TRUE(behind.read());
  network_.isolate(behind.self(), true);
  for (const auto& member : members_)
    ASSERT_TRUE(leader().write(PublishMemberOp{member->self(), "started", {}}));
  network_.isolate(behind.self(), false);
  const auto added = behind.change(AddMemberOp{.member = {.id = raft::NodeId(4)}});
  EXPECT_TRUE(added && added->result);
}

/// Three voters and the learner 4, which is not started at first.
class Promotion : public testing::Members {
 protected:
  void start_with_learner() {
    for (std::uint64_t id = 1; id <= 4; ++id) {
      members_.push_back(std::make_unique<TestMember>(network_, id, 4));
      auto& table = members_.back()->members_;
      table[3].learner = true;
      for (MemberInfo& member : table) member.name = "m" + std::to_string(member.id.value());
    }
    for (std::size_t i = 0; i < 3; ++i) members_[i]->start();
  }
  TestMember& follower() {
    leader();
    return members_[0]->is_leader() ? *members_[1] : *members_[0];
  }
  static ServerError error_of(const testing::WriteAnswer& answer) {
    EXPECT_FALSE(answer);
    return answer ? ServerError::kStopped : answer.error().error;
  }
};

TEST_F(Promotion, AFollowerAsksTheLeaderWhetherTheLearnerIsInSync) {
  start_with_learner();
  ASSERT_TRUE(leader().write(PutOp{.key = "k", .value = "v"}));
  EXPECT_EQ(error_of(follower().change(PromoteMemberOp{raft::NodeId(4)})), ServerError::kLearnerNotReady);
  EXPECT_EQ(error_of(leader().change(PromoteMemberOp{raft::NodeId(4)})), ServerError::kLearnerNotReady);
  members_[3]->start();
  const auto until = std::chrono::steady_clock::now() + raft::testing::kWaitLimit;
  auto promoted = follower().change(PromoteMemberOp{raft::NodeId(4)});
  while (!promoted && std::chrono::steady_clock::now() < until) {
    EXPECT_EQ(promoted.error().error, ServerError::kLearnerNotReady);
    promoted = follower().change(PromoteMemberOp{raft::NodeId(4)});
  }
  ASSERT_TRUE(promoted && promoted->result);
  EXPECT_FALSE(std::get<MembersResult>(*promoted->result).member.learner);
}

TEST_F(Promotion, AFollowerRejectsPromotionsOfVotersAndNonMembers) {
  start_with_learner();
  EXPECT_EQ(follower().change(PromoteMemberOp{raft::NodeId(1)})->result.error(), KvError::kNotLearner);
  EXPECT_EQ(follower().change(PromoteMemberOp{raft::NodeId(77)})->result.error(), KvError::kMemberNotFound);
}

TEST_F(Promotion, WithoutALeaderThePromotionFails) {
  start_with_learner();
  leader();
  for (auto& member : members_) {
    member->stop();
    member->options_.request_timeout = std::chrono::milliseconds(200);
  }
  members_[0]->start();
  EXPECT_EQ(error_of(members_[0]->change(PromoteMemberOp{raft::NodeId(4)})), ServerError::kNoLeader);
}

}  // namespace
}  // namespace kv
