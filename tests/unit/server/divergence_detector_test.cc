#include "libkv/server/divergence/divergence_detector.h"

#include <gtest/gtest.h>

#include <memory>

#include "libkv/server/component_message.h"
#include "tests/unit/server/fake_member_context.h"

namespace kv {
namespace {

using namespace std::chrono_literals;
using raft::NodeId;

constexpr std::uint64_t kTheirs = 0x11;
constexpr std::uint64_t kAnother = 0x22;

/// Up to three members that have applied the same entry. The state hash and its version can differ.
class DivergenceDetectorTest : public ::testing::Test {
 protected:
  struct TestMember {
    TestMember(std::uint64_t id, std::uint64_t hash, std::uint32_t version)
        : context(NodeId(id)),
          detector(1, context,
                   {.state = [hash] { return StateHash{.index = raft::Index(32), .hash = hash}; },
                    .hash_version = version}) {
      context.table = {{.id = NodeId(1)}, {.id = NodeId(2)}, {.id = NodeId(3)}};
    }
    testing::FakeMemberContext context;
    DivergenceDetector detector;
  };

  void add(std::uint64_t hash, std::uint32_t version) {
    members_.push_back(std::make_unique<TestMember>(members_.size() + 1, hash, version));
  }
  /// Lets every member send its hashes to the others and compare those that it has received.
  void talk() {
    for (int round = 0; round < 2; ++round) {
      now_ += kComparisonInterval;
      for (auto& member : members_) member->detector.on_tick(now_);
      for (auto& member : members_) {
        for (const auto& [to, bytes] : std::exchange(member->context.sent, {})) {
          if (to.value() > members_.size()) continue;
          members_[to.value() - 1]->detector.on_message(member->context.self(),
                                                        *decode_component_message(bytes));
        }
      }
    }
  }
  /// Delivers the same message from members 1 and 2, and then runs the comparison.
  void hear_two(TestMember& one, const std::string& body) {
    one.detector.on_message(NodeId(1), {.kind = ComponentMessageKind::kStateHashes, .body = body});
    one.detector.on_message(NodeId(2), {.kind = ComponentMessageKind::kStateHashes, .body = body});
    one.detector.on_tick(now_ + kComparisonInterval);
  }

  MemberComponent::Clock::time_point now_{1000s};
  std::vector<std::unique_ptr<TestMember>> members_;
};

TEST_F(DivergenceDetectorTest, ADivergedMemberRaisesNoAlarm) {
  add(kTheirs, 2);
  add(kTheirs, 2);
  add(kAnother, 2);
  talk();
  EXPECT_EQ(members_[0]->detector.agreed_index(), raft::Index(32));
  EXPECT_FALSE(members_[0]->detector.has_diverged());
  EXPECT_TRUE(members_[2]->detector.has_diverged());
  EXPECT_TRUE(members_[2]->context.proposed.empty());
}

TEST_F(DivergenceDetectorTest, TheVotersOfTheConfigurationDecideWhateverTheMemberTableSays) {
  testing::FakeMemberContext context(NodeId(3));
  context.table = {{.id = NodeId(3)}};
  DivergenceDetector detector(
      1, context,
      {.state = [] { return StateHash{.index = raft::Index(32), .hash = kAnother}; },
       .configuration = [] { return raft::Membership{.voters = {NodeId(1), NodeId(2), NodeId(3)}}; }});
  const std::string body = encode_state_hash_message(
      {.incarnation = 1, .state_hashes = {{.index = raft::Index(32), .hash = kTheirs}}});
  for (const NodeId other : {NodeId(1), NodeId(2)})
    detector.on_message(other, {.kind = ComponentMessageKind::kStateHashes, .body = body});
  detector.on_tick(now_);
  EXPECT_TRUE(detector.has_diverged());
}

TEST_F(DivergenceDetectorTest, HashesOfDifferentVersionsAreNotCompared) {
  add(kTheirs, 1);
  add(kTheirs, 1);
  add(kAnother, 2);
  talk();
  for (const auto& member : members_) {
    EXPECT_FALSE(member->detector.has_diverged());
    EXPECT_TRUE(member->context.proposed.empty());
    EXPECT_TRUE(member->context.lines.empty());
  }
  EXPECT_EQ(members_[0]->detector.agreed_index(), raft::Index(32)) << "the two are a majority";
  EXPECT_EQ(members_[2]->detector.agreed_index(), raft::Index(0));
}

TEST_F(DivergenceDetectorTest, ComparesHashesAgainAfterAllMembersAreUpgraded) {
  add(kTheirs, 2);
  add(kAnother, 2);
  add(kTheirs, 1);
  talk();
  EXPECT_FALSE(members_[1]->detector.has_diverged());
  members_[2] = std::make_unique<TestMember>(3, kTheirs, 2);
  talk();
  EXPECT_TRUE(members_[1]->detector.has_diverged());
}

/// The bytes that members of the first release send.
TEST_F(DivergenceDetectorTest, MessagesOfTheFirstReleaseHaveHashVersion1) {
  const std::string body("\x07\0\0\0\0\0\0\0\x01\x20\0\0\0\0\0\0\0\x11\0\0\0\0\0\0\0", 25);
  TestMember same(3, kAnother, 1);
  hear_two(same, body);
  EXPECT_TRUE(same.detector.has_diverged());
  TestMember newer(3, kAnother, 2);
  hear_two(newer, body);
  EXPECT_FALSE(newer.detector.has_diverged());
}

}  // namespace
}  // namespace kv
