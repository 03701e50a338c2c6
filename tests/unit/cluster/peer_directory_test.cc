#include "libraft/cluster/peer_directory.h"

#include <gtest/gtest.h>

namespace raft {
namespace {

MemberInfo member(std::uint64_t id, bool learner = false) {
  return {.id = NodeId(id), .peer_urls = {"http://h" + std::to_string(id)}, .learner = learner};
}

class PeerDirectoryTest : public ::testing::Test {
 protected:
  PeerDirectory directory_{NodeId(1), [this](const std::vector<MemberInfo>& peers) {
                             ++notification_count_;
                             peers_ = peers;
                           }};
  std::vector<MemberInfo> peers_;
  int notification_count_ = 0;
};

TEST_F(PeerDirectoryTest, NotifiesOncePerChange) {
  directory_.update({.members = {member(1), member(2)}, .configuration = {}, .removed = false});
  directory_.update({.members = {member(1), member(2)}, .configuration = {}, .removed = false});
  EXPECT_EQ(notification_count_, 1);
  EXPECT_EQ(peers_, (std::vector<MemberInfo>{member(1), member(2)}));
  MemberInfo moved = member(2);
  moved.peer_urls = {"http://elsewhere"};
  directory_.update({.members = {member(1), moved}, .configuration = {}, .removed = false});
  EXPECT_EQ(peers_[1], moved);
}

TEST_F(PeerDirectoryTest, ReportedUrlsComeFirstUntilTheMemberTableChanges) {
  const PeerDirectory::AppliedState both{
      .members = {member(1), member(2)}, .configuration = {}, .removed = false};
  directory_.update(both);
  directory_.set_reported_urls(NodeId(2), {"http://new"});
  EXPECT_EQ(peers_[1].peer_urls, (std::vector<std::string>{"http://new", "http://h2"}));
  directory_.set_reported_urls(NodeId(2), {"http://new"});
  directory_.update(both);
  EXPECT_EQ(notification_count_, 2);
  PeerDirectory::AppliedState changed = both;
  changed.members[1].peer_urls = {"http://by-hand"};
  directory_.update(changed);
  EXPECT_EQ(peers_[1].peer_urls, std::vector<std::string>{"http://by-hand"});
}

TEST_F(PeerDirectoryTest, AMemberThatIsNotInTheTableYetCanBeReached) {
  directory_.update({.members = {member(1)}, .configuration = {}, .removed = false});
  directory_.set_reported_urls(NodeId(2), {"http://h2"});
  EXPECT_EQ(peers_, (std::vector<MemberInfo>{member(1), member(2)}));
  EXPECT_FALSE(directory_.is_member(NodeId(2))) << "anybody can claim this";
  directory_.update(
      {.members = {member(1)}, .configuration = {}, .removed = false, .removed_members = {NodeId(2)}});
  directory_.set_reported_urls(NodeId(2), {"http://h2"});
  EXPECT_EQ(peers_, std::vector<MemberInfo>{member(1)}) << "it was removed";
}

TEST_F(PeerDirectoryTest, ARemovedMemberRemainsAPeerWhileItIsInTheCurrentConfiguration) {
  directory_.update({.members = {member(1), member(2), member(3)}, .configuration = {}, .removed = false});
  directory_.configured({.voters = {NodeId(1), NodeId(2), NodeId(3)}, .outgoing = {}, .learners = {}});
  directory_.update({.members = {member(1), member(3)}, .configuration = {}, .removed = false});
  EXPECT_EQ(peers_.size(), 3U);
  EXPECT_TRUE(directory_.is_member(NodeId(2)));
  directory_.configured({.voters = {NodeId(1), NodeId(3)}, .outgoing = {}, .learners = {}});
  EXPECT_FALSE(directory_.is_member(NodeId(2)));
  EXPECT_EQ(peers_, (std::vector<MemberInfo>{member(1), member(3)}));
}

TEST_F(PeerDirectoryTest, ARemovedMemberRemainsAPeerWhileItIsInTheAppliedConfiguration) {
  const Membership both{.voters = {NodeId(1), NodeId(2)}, .outgoing = {}, .learners = {}};
  const Membership alone{.voters = {NodeId(1)}, .outgoing = {}, .learners = {}};
  directory_.update({.members = {member(1), member(2)}, .configuration = both, .removed = false});
  directory_.update({.members = {member(1)}, .configuration = both, .removed = false});
  directory_.configured(alone);
  EXPECT_EQ(peers_.size(), 2U);
  directory_.update({.members = {member(1)}, .configuration = alone, .removed = false});
  EXPECT_EQ(peers_, (std::vector<MemberInfo>{member(1)}));
}

TEST_F(PeerDirectoryTest, KnowsWhetherThisMemberIsALearnerOrRemoved) {
  EXPECT_FALSE(directory_.is_learner());
  directory_.update({.members = {member(1, true), member(2)}, .configuration = {}, .removed = false});
  EXPECT_TRUE(directory_.is_learner());
  directory_.update({.members = {member(1), member(2, true)}, .configuration = {}, .removed = false});
  EXPECT_FALSE(directory_.is_learner());
  EXPECT_FALSE(directory_.is_removed());
  directory_.update({.members = {member(2)}, .configuration = {}, .removed = true});
  EXPECT_TRUE(directory_.is_removed());
  EXPECT_FALSE(directory_.is_learner());
}

TEST(PeerDirectory, WorksWithoutACallback) {
  PeerDirectory directory{NodeId(1), {}};
  directory.update({.members = {member(1), member(2)}, .configuration = {}, .removed = false});
  directory.configured({});
}

}  // namespace
}  // namespace raft
