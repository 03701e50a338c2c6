#include "libkv/server/requests/forwarded_requests.h"

#include <gtest/gtest.h>

#include "tests/unit/server/fake_member_context.h"

namespace kv {
namespace {

using namespace std::chrono_literals;
using raft::NodeId;

/// This is member 1, which asks whether learners can be promoted.
class ForwardedRequestsTest : public ::testing::Test {
 protected:
  using Verdict = std::expected<PromotionVerdict, ServerError>;

  void set_leader(std::optional<NodeId> leader) {
    raft::CoreStatus status;
    status.leader = leader;
    requests_.on_status_changed(status);
  }
  void submit() {
    requests_.submit({.learner = NodeId(9)}, [this](Verdict verdict) { verdicts_.push_back(verdict); });
  }
  /// The members that have been sent a request since the last call.
  std::vector<NodeId> receivers() {
    std::vector<NodeId> to;
    for (const auto& [member, bytes] : std::exchange(context_.sent, {})) to.push_back(member);
    return to;
  }
  void respond(std::uint64_t ticket) {
    const std::string body = encode_promotion_message(
        {.ticket = ticket, .learner = NodeId(9), .answer = PromotionVerdict::kNotInSync});
    requests_.on_message(NodeId(2),
                         {.kind = ComponentMessageKind::kPromotion, .is_response = true, .body = body});
  }

  testing::FakeMemberContext context_{NodeId(1)};
  bool is_leader_ = false;
  std::vector<Verdict> verdicts_;
  ForwardedRequests<PromotionMessage> requests_{
      {.request_timeout = 1h, .requests_max = 2, .first_ticket = 100},
      context_,
      {.encode = encode_promotion_message,
       .decode = decode_promotion_message,
       .answer = [this](const PromotionMessage& /*request*/, auto /*asker*/, const auto& reply) {
         if (is_leader_) reply(PromotionVerdict::kAllowed);
       }}};
  const std::chrono::steady_clock::time_point now_ = std::chrono::steady_clock::now();
};

TEST_F(ForwardedRequestsTest, ARequestIsRepeatedUntilThereIsAResponse) {
  set_leader(NodeId(2));
  submit();
  EXPECT_EQ(receivers(), std::vector{NodeId(2)});
  requests_.on_tick(now_ + 200ms);
  EXPECT_EQ(receivers(), std::vector<NodeId>{});
  requests_.on_tick(now_ + 1min);
  EXPECT_EQ(receivers(), std::vector{NodeId(2)});
  respond(100);
  respond(100);
  EXPECT_EQ(verdicts_, std::vector<Verdict>{PromotionVerdict::kNotInSync});
  requests_.on_tick(now_ + 2min);
  EXPECT_EQ(receivers(), std::vector<NodeId>{});
}

TEST_F(ForwardedRequestsTest, ANewLeaderReceivesAllWaitingRequestsAtTheNextTick) {
  submit();
  EXPECT_EQ(receivers(), std::vector<NodeId>{});
  set_leader(NodeId(2));
  requests_.on_tick(now_);
  EXPECT_EQ(receivers(), std::vector{NodeId(2)});
  set_leader(NodeId(3));
  requests_.on_tick(now_ + 1ms);
  EXPECT_EQ(receivers(), std::vector{NodeId(3)});
  is_leader_ = true;
  set_leader(NodeId(1));
  requests_.on_tick(now_ + 2ms);
  EXPECT_EQ(verdicts_, std::vector<Verdict>{PromotionVerdict::kAllowed});
}

TEST_F(ForwardedRequestsTest, OnlyAnotherLeaderThatIsAskedCanBeSilent) {
  const auto silence = [this] { return requests_.leader_silence(now_ + 1h); };
  set_leader(NodeId(2));
  EXPECT_EQ(silence(), 0s);
  submit();
  EXPECT_GT(silence(), 30min);
  respond(100);
  EXPECT_EQ(silence(), 0s);
  submit();
  set_leader(NodeId(1));
  EXPECT_EQ(silence(), 0s);
}

TEST_F(ForwardedRequestsTest, ARequestFailsAtTheLimitAtTheDeadlineAndWhenTheMemberStops) {
  for (int i = 0; i < 3; ++i) submit();
  EXPECT_EQ(verdicts_, std::vector<Verdict>{std::unexpected(ServerError::kTooManyRequests)});
  requests_.on_tick(now_ + 2h);
  EXPECT_EQ(verdicts_.size(), 3U);
  EXPECT_EQ(verdicts_.back(), Verdict(std::unexpected(ServerError::kNoLeader)));
  submit();
  requests_.fail_requests();
  EXPECT_EQ(verdicts_.back(), Verdict(std::unexpected(ServerError::kStopped)));
  submit();
  EXPECT_EQ(verdicts_.size(), 5U);
  EXPECT_EQ(verdicts_.back(), Verdict(std::unexpected(ServerError::kStopped)));
}

}  // namespace
}  // namespace kv
