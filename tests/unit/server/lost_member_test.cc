// The leader replaces a member that runs with an empty data directory.
#include <gtest/gtest.h>

#include <algorithm>

#include "libkv/machine/command_version.h"
#include "libkv/machine/tables/ids.h"
#include "libraft/membership/identity.h"
#include "libraft/membership/reconfiguration.h"
#include "tests/unit/server/members_fixture.h"

namespace kv {
namespace {

using testing::TestMember;

constexpr std::uint64_t kNonce = 77;
const std::vector<std::string> kUrls{"http://c:1"};

class LostMember : public testing::Members {
 protected:
  /// Returns when all members can use the commands of `version`.
  void start_three(bool replace_lost_members, std::uint32_t version = kSupportedVersion) {
    for (std::uint64_t id = 1; id <= 3; ++id) {
      members_.push_back(std::make_unique<TestMember>(network_, id, 3));
      members_.back()->members_.back().peer_urls = kUrls;
      members_.back()->options_.strict_reconfig_check = false;
      members_.back()->options_.replace_lost_members = replace_lost_members;
      members_.back()->options_.supported_version = version;
      members_.back()->start();
    }
    const auto deadline = std::chrono::steady_clock::now() + raft::testing::kWaitLimit;
    const auto is_ready = [version](const auto& member) {
      return member->server->status().command_version == version;
    };
    while (!std::ranges::all_of(members_, is_ready) && std::chrono::steady_clock::now() < deadline)
      std::this_thread::yield();
  }
  /// Stops member 3, and returns the leader of the others.
  TestMember& leader_without_the_lost_one() {
    members_[2]->stop();
    return leader();
  }
  static std::string ask(TestMember& member, raft::NodeId lost = raft::NodeId(3),
                         std::uint64_t nonce = kNonce) {
    return member.server->replace_lost_member(lost, nonce);
  }
  /// Asks again as long as the member does not know the leader, or the leader is completing a change.
  static std::string ask_until_ready(TestMember& member, raft::NodeId lost = raft::NodeId(3),
                                     std::uint64_t nonce = kNonce) {
    std::string response;
    do {
      response = ask(member, lost, nonce);
    } while (response == "the cluster has no leader" || response == "the leader is changing the members");
    return response;
  }
  /// Waits until the member is in the table, or no longer in it, and returns it.
  static std::optional<MemberInfo> await(TestMember& leader, raft::NodeId id, bool exists) {
    const auto deadline = std::chrono::steady_clock::now() + raft::testing::kWaitLimit;
    while (true) {
      const auto all = leader.server->members();
      const auto found = std::ranges::find(all, id, &MemberInfo::id);
      const bool is_due = exists == (found != all.end()) || std::chrono::steady_clock::now() > deadline;
      if (is_due) return found == all.end() ? std::nullopt : std::optional(*found);
      std::this_thread::yield();
    }
  }
};

TEST_F(LostMember, IsReplacedByANewOneAtTheSameUrls) {
  start_three(true);
  TestMember& leader = leader_without_the_lost_one();
  TestMember& follower = &leader == members_[0].get() ? *members_[1] : *members_[0];
  EXPECT_EQ(ask_until_ready(follower), "") << "only the leader decides";
  const raft::NodeId successor(raft::successor_id(kUrls, kNonce));
  EXPECT_EQ(ask(leader), "the leader is adding the new member");
  const auto added = await(leader, successor, true);
  ASSERT_TRUE(added);
  EXPECT_EQ(added->peer_urls, kUrls);
  EXPECT_EQ(added->replaces, raft::NodeId(3));
  EXPECT_TRUE(added->learner && added->promote_when_caught_up);
  EXPECT_EQ(ask(leader), "") << "that is done";
}

TEST_F(LostMember, IsReplacedAlthoughTheNewMemberIsLostBeforeItCanVote) {
  start_three(true);
  TestMember& leader = leader_without_the_lost_one();
  const raft::NodeId first(raft::successor_id(kUrls, kNonce));
  const raft::NodeId second(raft::successor_id(kUrls, kNonce + 1));
  ask(leader);
  ASSERT_TRUE(await(leader, first, true));
  EXPECT_EQ(find_lost_member(leader.server->members(), kUrls)->id, first);
  EXPECT_EQ(ask_until_ready(leader, first, kNonce + 1), "the leader is adding the new member");
  const auto added = await(leader, second, true);
  ASSERT_TRUE(added);
  EXPECT_EQ(added->replaces, raft::NodeId(3));
  EXPECT_EQ(find_member(leader.server->members(), first), nullptr);
}

TEST_F(LostMember, IsReplacedInTwoStepsBeforeCommandVersion5) {
  start_three(true, kInheritedUrlsVersion - 1);
  TestMember& leader = leader_without_the_lost_one();
  const raft::NodeId first(raft::successor_id(kUrls, kNonce));
  const raft::NodeId second(raft::successor_id(kUrls, kNonce + 1));
  ask(leader);
  ASSERT_TRUE(await(leader, first, true));
  EXPECT_EQ(find_lost_member(leader.server->members(), kUrls)->id, first);
  EXPECT_EQ(ask_until_ready(leader, first, kNonce + 1),
            "the leader is removing the learner whose data was lost");
  ASSERT_FALSE(await(leader, first, false));
  EXPECT_EQ(find_lost_member(leader.server->members(), kUrls)->id, raft::NodeId(3));
  EXPECT_EQ(ask_until_ready(leader, raft::NodeId(3), kNonce + 1), "the leader is adding the new member");
  EXPECT_TRUE(await(leader, second, true));
}

TEST_F(LostMember, IsReplacedWithoutAMajorityIfItHasNoVoteYet) {
  members_.push_back(std::make_unique<TestMember>(network_, 1, 1));
  members_[0]->members_[0].name = "started";
  members_[0]->start();
  ASSERT_TRUE(leader().change(AddMemberOp{.member = {.id = raft::NodeId(2), .peer_urls = kUrls}}));
  EXPECT_EQ(leader().server->replace_lost_member(raft::NodeId(2), kNonce),
            "the leader is adding the new member");
}

TEST_F(LostMember, IsNotReplacedWhileItIsConnected) {
  start_three(true);
  EXPECT_EQ(leader().server->replace_lost_member(raft::NodeId(leader().self() == raft::NodeId(3) ? 2 : 3), 1),
            "that member is running, with another data directory");
}

TEST_F(LostMember, IsNotReplacedIfThatIsDisabled) {
  start_three(false);
  TestMember& leader = leader_without_the_lost_one();
  EXPECT_EQ(ask(leader),
            "the leader has --replace-lost-members=false; stop this member, run kvctl member replace 3 NAME "
            "--peer-urls=http://c:1 --expect-cluster=c1 and start this member with the settings that the "
            "command prints");
  EXPECT_EQ(leader.server->members().size(), 3U);
}

}  // namespace
}  // namespace kv
