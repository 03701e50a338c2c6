#include "libkv/server/membership/version_monitor.h"

#include <gtest/gtest.h>

#include "tests/support/wait_limit.h"
#include "tests/unit/server/fake_member_context.h"
#include "tests/unit/server/members_fixture.h"

namespace kv {
namespace {

using testing::TestMember;

const std::vector<MemberInfo> kTwo{{.id = raft::NodeId(1)}, {.id = raft::NodeId(2), .name = "two"}};
constexpr VersionMonitor::Time kNow{std::chrono::seconds(100)};

std::string version_message(std::uint32_t supported, std::uint32_t cluster) {
  return encode_component_message(
      {.kind = ComponentMessageKind::kVersion,
       .body = encode_version_message({.supported = supported, .cluster = cluster})});
}

/// Member 1 supports version 5 and the cluster uses version 1.
class VersionMonitorTest : public ::testing::Test {
 protected:
  testing::FakeMemberContext context_{raft::NodeId(1)};
  VersionMonitor monitor_{5, context_, [] { return 1U; }};
};

TEST_F(VersionMonitorTest, RaisesToTheVersionThatAllMembersSupport) {
  EXPECT_FALSE(monitor_.due(kNow, kTwo, 1)) << "of one that has not told";
  monitor_.add_report(kNow, raft::NodeId(2), {.supported = 3, .cluster = 1});
  const RaiseVersionOp expected{.version = 3, .members = {raft::NodeId(1), raft::NodeId(2)}};
  EXPECT_EQ(monitor_.due(kNow, kTwo, 1), expected);
  EXPECT_FALSE(monitor_.due(kNow, kTwo, 3)) << "it is there already";
}

TEST_F(VersionMonitorTest, OnlyANewClusterGoesOnWithoutALateMember) {
  for (const std::uint32_t cluster : {1U, 2U}) {
    const VersionMonitor monitor(5, context_, [cluster] { return cluster; }, {raft::NodeId(2)});
    EXPECT_EQ(monitor.due(kNow, kTwo, cluster).has_value(), cluster == 1);
  }
}

TEST_F(VersionMonitorTest, IgnoresOldReports) {
  monitor_.add_report(kNow, raft::NodeId(2), {.supported = 3, .cluster = 1});
  EXPECT_TRUE(monitor_.due(kNow + kVersionReportLifetime, kTwo, 1));
  EXPECT_FALSE(monitor_.due(kNow + kVersionReportLifetime + kVersionReportInterval, kTwo, 1));
}

TEST_F(VersionMonitorTest, ListsTheMembersWithoutSupport) {
  EXPECT_EQ(monitor_.missing_support(kNow, kTwo, 5).text, "member 2 (two) has not reported what it supports");
  monitor_.add_report(kNow, raft::NodeId(2), {.supported = 3, .cluster = 1});
  EXPECT_EQ(monitor_.missing_support(kNow, kTwo, 5).text, "member 2 (two) supports version 3");
}

TEST_F(VersionMonitorTest, ReportsAfterALeaderChangeAndThenAtIntervals) {
  context_.table = kTwo;
  monitor_.on_tick(kNow);
  EXPECT_EQ(context_.sent.size(), 1U);
  monitor_.on_tick(kNow + kVersionReportInterval / 2);
  EXPECT_EQ(context_.sent.size(), 1U);
  raft::CoreStatus status;
  status.leader = raft::NodeId(2);
  monitor_.on_status_changed(status);
  monitor_.on_tick(kNow + kVersionReportInterval / 2);
  ASSERT_EQ(context_.sent.size(), 2U);
  EXPECT_EQ(context_.sent[1], std::pair(raft::NodeId(2), version_message(5, 1)));
  status.leader.reset();
  monitor_.on_status_changed(status);
  monitor_.on_tick(kNow + kVersionReportInterval);
  EXPECT_EQ(context_.sent.size(), 2U) << "nobody waits for it";
  monitor_.on_tick(kNow + kVersionReportInterval * 3 / 2);
  EXPECT_EQ(context_.sent.size(), 3U);
}

TEST_F(VersionMonitorTest, ALeaderRaisesTheVersionAfterTheLastReport) {
  context_.table = kTwo;
  context_.leading = true;
  const auto now = VersionMonitor::Clock::now();
  monitor_.on_tick(now);
  EXPECT_TRUE(context_.proposed.empty());
  const std::string body = encode_version_message({.supported = 3, .cluster = 1});
  monitor_.on_message(raft::NodeId(2), {.kind = ComponentMessageKind::kVersion, .body = body});
  monitor_.on_tick(now + kVersionReportInterval / 4);
  ASSERT_EQ(context_.proposed.size(), 1U);
  EXPECT_EQ(std::get<RaiseVersionOp>(context_.proposed[0]).version, 3U);
  monitor_.on_message(raft::NodeId(2), {.kind = ComponentMessageKind::kVersion, .body = body});
  monitor_.on_tick(now + kVersionReportInterval / 2);
  EXPECT_EQ(context_.proposed.size(), 1U) << "it is not applied yet";
  monitor_.on_tick(now + kVersionReportInterval * 3 / 2);
  EXPECT_EQ(context_.proposed.size(), 2U) << "it may have been lost";
}

/// Member 1 after an upgrade: it supports version 5, and the cluster uses version 2.
class UpgradeTest : public ::testing::Test {
 protected:
  UpgradeTest() {
    context_.table = kTwo;
    context_.leading = true;
  }
  /// Runs a tick after the other member has reported its version.
  void tick(VersionMonitor::Time now, std::uint32_t other_knows = 5) {
    monitor_.add_report(now, raft::NodeId(2), {.supported = other_knows, .cluster = 2});
    monitor_.on_tick(now);
  }

  testing::FakeMemberContext context_{raft::NodeId(1)};
  VersionMonitor monitor_{5, context_, [] { return 2U; }};
};

TEST_F(UpgradeTest, IsConfirmedEarlyByAnyMemberOnceAllSupportTheVersion) {
  context_.leading = false;
  std::optional<bool> has_confirmed;
  monitor_.confirm_early(5, kNow, [&](bool result) { has_confirmed = result; });
  tick(kNow, 4);
  EXPECT_EQ(has_confirmed, std::nullopt);
  tick(kNow + kEarlyConfirmationWait, 4);
  EXPECT_EQ(has_confirmed, false);
  EXPECT_TRUE(context_.proposed.empty());
  tick(kNow + 2 * kEarlyConfirmationWait);
  EXPECT_EQ(context_.proposed.size(), 1U);
}

TEST_F(UpgradeTest, IsConfirmedAfterTheRollbackPeriod) {
  tick(kNow, 4);
  tick(kNow + kRollbackPeriod - kVersionReportInterval, 4);
  EXPECT_TRUE(context_.proposed.empty());
  tick(kNow + kRollbackPeriod, 4);
  ASSERT_EQ(context_.proposed.size(), 1U);
  EXPECT_EQ(std::get<RaiseVersionOp>(context_.proposed[0]).version, 4U);
}

TEST_F(UpgradeTest, TheRollbackPeriodBeginsAgainWhenAMemberWasRolledBack) {
  tick(kNow);
  const auto back = kNow + kRollbackPeriod / 2;
  tick(back, 2);
  EXPECT_FALSE(monitor_.unconfirmed(back));
  tick(back + kVersionReportInterval);
  tick(kNow + kRollbackPeriod);
  EXPECT_TRUE(context_.proposed.empty());
  tick(back + kVersionReportInterval + kRollbackPeriod);
  EXPECT_EQ(context_.proposed.size(), 1U);
}

TEST_F(UpgradeTest, NeedsAConfirmationWhenAllMembersSupportTheNewCommands) {
  EXPECT_FALSE(monitor_.unconfirmed(kNow)) << "member 2 has not reported";
  tick(kNow);
  const RaiseVersionOp expected{.version = 5, .members = {raft::NodeId(1), raft::NodeId(2)}};
  EXPECT_EQ(monitor_.unconfirmed(kNow), expected);
  EXPECT_NE(monitor_.missing_support(kNow, kTwo, 5).text.find("kvctl upgrade status"), std::string::npos);
}

TEST(VersionMessage, EncodesTheExampleInFormatMdAndRejectsOtherBytes) {
  const VersionMessage message{.supported = 2, .cluster = 1};
  const auto read = [](const std::string& bytes) {
    return decode_version_message(*decode_component_message(bytes));
  };
  const std::string bytes = version_message(2, 1);
  EXPECT_EQ(bytes, std::string("\x01\x03\x02\x00\x00\x00\x01\x00\x00\x00", 10));
  EXPECT_EQ(read(bytes), message);
  EXPECT_FALSE(read(bytes + "x"));
  EXPECT_FALSE(read("\x01\x83" + bytes.substr(2))) << "an answer to what nobody asks";
  for (std::size_t size = 2; size < bytes.size(); ++size) EXPECT_FALSE(read(bytes.substr(0, size)));
}

/// In these tests, puts require command version 2.
class Versions : public testing::Members {
 protected:
  void start_with(const std::vector<std::uint32_t>& known) {
    for (std::size_t i = 0; i < known.size(); ++i) {
      members_.push_back(std::make_unique<TestMember>(network_, i + 1, known.size()));
      members_.back()->options_.supported_version = known[i];
      members_.back()->options_.required_version = [](const Operation& operation) {
        return std::holds_alternative<PutOp>(operation) ? 2U : kBaseVersion;
      };
    }
    for (auto& member : members_) member->start();
  }
  static bool reaches(const TestMember& member, std::uint32_t version) {
    const auto until = std::chrono::steady_clock::now() + raft::testing::kWaitLimit;
    while (member.server->status().command_version != version) {
      if (std::chrono::steady_clock::now() >= until) return false;
      std::this_thread::yield();
    }
    return true;
  }
};

TEST_F(Versions, ACommandIsOnlyProposedIfAllMembersSupportIt) {
  start_with({2, 1, 2});
  const auto refused = leader().write(PutOp{.key = "k", .value = "v"});
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().error, ServerError::kNotCapable);
  EXPECT_EQ(refused.error().stage, Stage::kQueued);
  EXPECT_NE(refused.error().detail.find("requires command version 2, the cluster uses 1: "),
            std::string::npos);
  EXPECT_NE(refused.error().detail.find("member 2 "), std::string::npos) << refused.error().detail;
  members_[1]->stop();
  members_[1]->options_.supported_version = 3;
  members_[1]->start();
  for (auto& member : members_) ASSERT_TRUE(reaches(*member, 2));
  for (auto& member : members_) EXPECT_TRUE(member->write(PutOp{.key = "k", .value = "v"}));
}

TEST_F(Versions, AnUpgradedClusterCanBeRolledBackUntilItIsConfirmed) {
  start_with({2});
  TestMember& member = *members_[0];
  const auto restart_as = [&member](std::uint32_t known) {
    member.stop();
    member.options_.supported_version = known;
    member.start();
  };
  ASSERT_TRUE(reaches(member, 2));
  EXPECT_FALSE(member.server->unconfirmed_upgrade()) << "a new cluster needs no confirmation";
  restart_as(3);
  EXPECT_TRUE(member.write(PutOp{.key = "k", .value = "new"}));
  EXPECT_TRUE(member.server->unconfirmed_upgrade());
  restart_as(2);
  EXPECT_TRUE(member.write(PutOp{.key = "k", .value = "old"}));
  restart_as(3);
  const auto confirmation = member.server->unconfirmed_upgrade();
  ASSERT_TRUE(confirmation);
  EXPECT_TRUE(member.write(*confirmation));
  EXPECT_TRUE(reaches(member, 3));
  EXPECT_FALSE(member.server->unconfirmed_upgrade());
}

TEST_F(Versions, AMemberStopsIfAnotherMemberSaysThatTheClusterUsesUnsupportedCommands) {
  start_with({2, 2});
  const auto receive_from = [this](std::uint64_t sender) {
    std::vector<raft::Message> messages;
    messages.emplace_back(raft::PeerMessage{
        .term = raft::Term(1), .bytes = std::make_shared<const std::string>(version_message(3, 3))});
    members_[0]->server->receive(raft::NodeId(sender), std::move(messages));
  };
  receive_from(7);
  EXPECT_FALSE(members_[0]->failed) << "the sender is not a member";
  receive_from(2);
  EXPECT_TRUE(members_[0]->failed);
  EXPECT_EQ(members_[0]->failed_with, raft::ErrorCode::kMismatch);
}

}  // namespace
}  // namespace kv
