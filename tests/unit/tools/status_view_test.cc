#include "tools/kvctl/diagnosis/status_view.h"

#include <gtest/gtest.h>

#include <string>

#include "tests/unit/tools/cluster_report_fixture.h"
#include "tools/common/output/layout.h"
#include "tools/kvctl/diagnosis/upgrade_state.h"

namespace tools::kvctl {
namespace {

class StatusScreen : public ::testing::Test {
 protected:
  StatusScreen() { status.now.reads = {{1, ""}, {2, ""}, {3, ""}}; }

  void add_metrics(std::size_t member, const std::string& lines) {
    status.now.members[member].metrics = MetricValues(testing::healthy_page() + lines + "\n");
  }
  void stop(std::size_t member) {
    status.now.members[member].status.reset();
    status.now.members[member].metrics = {};
    status.now.reads.erase(member + 1);
  }
  [[nodiscard]] ::testing::AssertionResult shows(const std::string& text) const {
    const std::string screen = status_screen(status, 80);
    return ::testing::AssertionResult(screen.contains(text) && fits(screen, 80)) << screen;
  }
  [[nodiscard]] std::string_view upgrade() const { return upgrade_state(status.now).name(); }

  ClusterStatus status{.earlier = testing::healthy_cluster(3),
                       .now = testing::healthy_cluster(3),
                       .time = std::chrono::sys_seconds(std::chrono::seconds(testing::kNow))};
};

TEST_F(StatusScreen, HealthyNeedsAReadAtEveryVoter) {
  EXPECT_TRUE(shows("Health   healthy: 3 of 3"));
  status.now.reads[2] = "timed out";
  EXPECT_TRUE(shows("UNHEALTHY: 1 error; 2 of 3"));
  EXPECT_TRUE(shows("b: a linearizable read failed: timed out"));
  status.now.reads[1] = status.now.reads[3] = "timed out";
  EXPECT_TRUE(shows("UNAVAILABLE"));
  EXPECT_TRUE(shows("a, but no quorum has confirmed it"));
}

TEST_F(StatusScreen, TheExitCodeAgreesWithTheHealth) {
  add_metrics(1, "process_open_fds 900");
  EXPECT_TRUE(is_well(status)) << "a warning is no failure";
  add_metrics(1, "kvd_condition_seconds{condition=\"disks-full\"} 5");
  EXPECT_FALSE(is_well(status));
  add_metrics(1, "");
  status.now.reads[1] = status.now.reads[2] = status.now.reads[3] = "timed out";
  EXPECT_FALSE(is_well(status)) << "all members respond and one claims to lead, but there is no quorum";
}

TEST_F(StatusScreen, HealthyNeedsAllChecksOfDoctor) {
  status.now.members[1].metrics = {};
  EXPECT_TRUE(shows("partly checked"));
  add_metrics(1, "kvd_condition_seconds{condition=\"disks-full\"} 5");
  EXPECT_TRUE(shows("UNHEALTHY"));
  add_metrics(1, "process_open_fds 900");
  EXPECT_TRUE(shows("needs attention: 1 warning"));
}

TEST_F(StatusScreen, BackupsAreCurrentOnlyWithProof) {
  const std::string metric = "kvd_backup_complete_timestamp_seconds{place=\"archive\"} ";
  EXPECT_TRUE(shows("Backups  none"));
  add_metrics(1, metric + std::to_string(testing::kNow - 1));
  EXPECT_TRUE(shows("Backups  current on b\n"));
  for (const std::int64_t time : {std::int64_t{0}, testing::kNow - 3600}) {
    add_metrics(1, metric + std::to_string(time));
    EXPECT_TRUE(shows("Backups  FAILING on b\n"));
  }
  stop(1);
  EXPECT_TRUE(shows("Backups  unknown: no report from b"));
}

TEST_F(StatusScreen, ShowsTheFullestMemberAndTheLatestLeader) {
  auto& last = *status.now.members[2].status;
  last.set_dbsize(std::int64_t{1} << 30U);
  last.set_raftterm(9);
  last.set_leader(3);
  EXPECT_TRUE(shows("Leader   c (term 9, revision 70)\nStorage  1.1 GB of 2.1 GB (50%); 50 GB free"));
}

TEST_F(StatusScreen, LongNamesFitAndAreEscaped) {
  for (std::size_t size = 1; size < 60; ++size) {
    status.now.members[0].member.set_name(std::string(size, 'n') + "\x1b");
    EXPECT_TRUE(shows(std::string(size, 'n') + "\\x1b"));
  }
}

TEST_F(StatusScreen, FollowsAnUpgrade) {
  const auto run = [this](std::size_t member, const std::string& lines) {
    status.now.members[member].metrics =
        MetricValues("kvd_build_info{version=\"0.3.0\"} 1\nkvd_command_version_supported 8\n" + lines);
  };
  EXPECT_EQ(upgrade(), "none");
  for (std::size_t member = 0; member < 3; ++member) {
    run(member, "kvd_command_version 7\n");
    EXPECT_EQ(upgrade(), member < 2 ? "in-progress" : "unconfirmed");
  }
  status.now.id = 0xc1;
  EXPECT_TRUE(shows("  kvctl upgrade confirm --expect-cluster=c1\n"));
  const std::string option = "--endpoints=" + std::string(70, 'a');
  EXPECT_TRUE(status_screen(status, 80, false, {option})
                  .contains("  kvctl upgrade confirm " + option + " --expect-cluster=c1\n"));
  stop(2);
  EXPECT_EQ(upgrade(), "in-progress");
  run(0, "kvd_command_version 8\nkvd_migration_postponed 1\n");
  EXPECT_EQ(upgrade(), "migration-postponed");
  run(0, "kvd_command_version 8\n");
  EXPECT_EQ(upgrade(), "unknown");
}

TEST_F(StatusScreen, ADowngradeOfEtcdIsNoUpgradeToConfirm) {
  auto& downgrade = *status.now.members[0].status->mutable_downgradeinfo();
  downgrade.set_enabled(true);
  downgrade.set_targetversion("3.6.0");
  EXPECT_EQ(upgrade(), "etcd-downgrade");
}

}  // namespace
}  // namespace tools::kvctl
