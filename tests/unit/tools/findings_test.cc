#include "tools/kvctl/diagnosis/findings.h"

#include <gtest/gtest.h>

#include <functional>

#include "tests/unit/tools/cluster_report_fixture.h"

namespace tools::kvctl {
namespace {

using testing::healthy_cluster;
using enum Severity;

std::string page_with_backups() {
  return testing::with_value(testing::healthy_page(),
                             R"(kvd_backup_complete_timestamp_seconds{place="archive"})",
                             std::to_string(testing::kNow - 1));
}

std::string next_of(const Finding& finding) {
  return next_step(finding.next, {.id = 0xc1});
}

std::string describe(const std::vector<Finding>& findings) {
  std::string text;
  for (const Finding& finding : findings) {
    text += std::to_string(static_cast<int>(finding.severity)) + " " + finding.member + ": " + finding.text +
            "\n    " + next_of(finding) + "\n";
  }
  return text;
}

std::vector<Finding> examine(const ClusterReport& cluster) {
  return find_problems(cluster, cluster, std::chrono::sys_seconds(std::chrono::seconds(testing::kNow)));
}

/// What is wrong in a cluster of three, and the only finding that this leads to.
struct Case {
  const char* name;
  std::function<void(ClusterReport&)> change;
  Severity severity;
  std::string member;
  std::string text;  ///< is part of the sentence
  std::string next;  ///< is part of the next command
};

void set_metric(ClusterReport& cluster, std::size_t member, const std::string& name,
                const std::string& value) {
  cluster.members[member].metrics = MetricValues(testing::with_value(testing::healthy_page(), name, value));
}

void stop(ClusterReport& cluster, std::size_t member) {
  cluster.members[member].status.reset();
  cluster.members[member].metrics = {};
  cluster.members[member].clock.reset();
  cluster.members[member].problem = "connection refused";
}

void raise(ClusterReport& cluster, etcdserverpb::AlarmType type) {
  auto& alarm = cluster.alarms.emplace_back();
  alarm.set_memberid(2);
  alarm.set_alarm(type);
}

const std::vector<Case> kCases = {
    {"a member that was added",
     [](auto& cluster) {
       cluster.members.push_back(healthy_cluster(4).members[3]);
       stop(cluster, 3);
       cluster.members[3].member.clear_name();
       cluster.members[3].member.set_islearner(true);
     },
     kWarning, "4", "has not started yet",
     "start it. If it is not wanted any more, remove it: kvctl member remove 4 --expect-cluster=c1"},
    {"a member that only other members can reach",
     [](auto& cluster) {
       stop(cluster, 2);
       set_metric(cluster, 0, R"(etcd_network_active_peers{Local="1",Remote="3"})", "1");
     },
     kWarning, "c", "is connected to it: connection refused", "systemctl status kvd"},
    {"a member that waits for the data of its repair",
     [](auto& cluster) {
       stop(cluster, 2);
       cluster.members[2].is_repairing = true;
       set_metric(cluster, 0, R"(etcd_network_active_peers{Local="1",Remote="3"})", "1");
     },
     kWarning, "c", "it is replacing damaged data", "repair-started"},
    {"a member that cannot serve",
     [](auto& cluster) {
       set_metric(cluster, 1, R"(kvd_condition_seconds{condition="cannot-serve",reason="behind"})", "9");
     },
     kWarning, "b", "to other members for 9s, because it is behind", "condition-began"},
    {"a member that cannot serve, and so does not learn the token",
     [](auto& cluster) {
       stop(cluster, 2);
       cluster.members[2].outage = "behind";
       set_metric(cluster, 0, R"(etcd_network_active_peers{Local="1",Remote="3"})", "1");
     },
     kWarning, "c", "it runs, but sends its clients to other members", "condition-began"},
    {"metrics that do not arrive",
     [](auto& cluster) {
       cluster.members[1].metrics = {};
       cluster.members[1].metrics_error = "timed out";
     },
     kWarning, "b", "not checked, because its metrics cannot be read: timed out", "--timeout"},
    {"a remote copy that is behind",
     [](auto& cluster) {
       const std::string name = "\nkvd_backup_complete_timestamp_seconds";
       cluster.members[1].metrics = MetricValues(
           testing::healthy_page() + name + R"({place="archive"} )" + std::to_string(testing::kNow - 2) +
           name + R"({place="remote"} )" + std::to_string(testing::kNow - 90) + "\n");
     },
     kWarning, "b", "the remote copy of its backups lacks the last", "kvsnap status"},
    {"no leader",
     [](auto& cluster) {
       for (auto& member : cluster.members) member.status->set_leader(0);
     },
     kError, "", "no leader", "kvctl wait leader"},
    {"a full database", [](auto& cluster) { raise(cluster, etcdserverpb::NOSPACE); }, kError, "b", "NOSPACE",
     "kvctl compaction 70"},
    {"corrupt data", [](auto& cluster) { raise(cluster, etcdserverpb::CORRUPT); }, kError, "b", "CORRUPT",
     "kvctl endpoint hashkv"},
    {"a clock that is ahead", [](auto& cluster) { cluster.members[0].clock = {.min = 60, .max = 61.1}; },
     kWarning, "a", "at least 59s ahead of", "timedatectl"},
    {"a clock that is behind", [](auto& cluster) { cluster.members[1].clock = {.min = -10, .max = -8.9}; },
     kWarning, "b", "at least 8s behind", "timedatectl"},
    {"different quotas",
     [](auto& cluster) { set_metric(cluster, 1, "etcd_server_quota_backend_bytes", "8e+09"); }, kWarning, "",
     "--quota-backend-bytes: a 2.1 GB, b 8.0 GB, c 2.1 GB", "systemctl restart kvd"},
    {"different versions",
     [](auto& cluster) {
       cluster.members[2].metrics = MetricValues("kvd_build_info{version=\"0.2.0\"} 1\n");
     },
     kWarning, "", "different versions: a 0.1.0, b 0.1.0, c 0.2.0", "UPGRADES"},
    {"an upgrade that is not confirmed",
     [](auto& cluster) { cluster.members[0].status->mutable_downgradeinfo()->set_enabled(true); }, kNote, "",
     "still uses the commands of an older release", "kvctl upgrade confirm --expect-cluster=c1"},
    {"an endpoint of another cluster", [](auto& cluster) { cluster.foreign_endpoints.push_back("x:2379"); },
     kError, "", "x:2379 belongs to another cluster", "--endpoints x:2379"},
    {"a read that fails", [](auto& cluster) { cluster.reads[2] = "timed out"; }, kError, "b",
     "a linearizable read failed: timed out", "journalctl"},
    {"a client URL that works only locally",
     [](auto& cluster) { cluster.members[1].member.set_peerurls(0, "https://10.0.0.2:2380"); }, kWarning, "b",
     "https://127.0.0.2:2379, which works only on its own machine", "--advertise-client-urls"},
    {"connections without TLS",
     [](auto& cluster) { cluster.members[1].member.set_clienturls(0, "http://10.0.0.2:2379"); }, kNote, "",
     "not encrypted, for example to http://10.0.0.2:2379", "cert create"},
    {"diverged data", [](auto& cluster) { set_metric(cluster, 2, "kvd_state_diverged", "1"); }, kError, "c",
     "diverged", "journalctl"},
    {"a slow disk",
     [](auto& cluster) {
       set_metric(cluster, 1, R"(kvd_condition_seconds{condition="disk-slow",disk="state"})", "0.9");
     },
     kWarning, "b", "the disk of its state is slow: a write takes 900ms", "iostat"},
    {"a disk that hangs",
     [](auto& cluster) {
       set_metric(cluster, 1, R"(kvd_condition_seconds{condition="disk-hung",disk="log"})", "25");
     },
     kError, "b", "the disk of its log has hung for 25s", "dmesg"},
    {"a link that works in one direction",
     [](auto& cluster) {
       set_metric(cluster, 0, R"(kvd_condition_seconds{condition="link-down",direction="from",peer="3"})",
                  "4");
     },
     kWarning, "a", "nothing from c for 4s", "on the machine of c"},
    {"a distant member",
     [](auto& cluster) {
       set_metric(cluster, 0, R"(kvd_condition_seconds{condition="link-slow",direction="both",peer="2"})",
                  "0.3");
     },
     kNote, "a", "a round trip to b takes 300ms", "ss --tcp"},
    {"a disk that loses writes",
     [](auto& cluster) { set_metric(cluster, 0, "kvd_peer_lost_entries_total", "1"); }, kError, "a",
     "had lost acknowledged writes", "journalctl"},
    {"a leader that changes all the time",
     [](auto& cluster) { set_metric(cluster, 0, "etcd_server_leader_changes_seen_total", "5"); }, kWarning,
     "a", "5 changes of the leader in 1h0m0s", "journalctl"},
    {"a learner",
     [](auto& cluster) {
       cluster.members.push_back(healthy_cluster(4).members[3]);
       cluster.members[3].member.set_islearner(true);
     },
     kNote, "d", "learner", "kvctl member promote 4 --expect-cluster=c1"},
    {"a database that will be full",
     [](auto& cluster) { set_metric(cluster, 1, "etcd_mvcc_db_total_size_in_bytes", "1.8e+09"); }, kWarning,
     "b", "84% of the quota of 2.1 GB", "kvctl compaction 70"},
    {"a disk that will have no inodes",
     [](auto& cluster) { set_metric(cluster, 1, "kvd_disk_free_inodes", "100"); }, kWarning, "b",
     "100 inodes are free", "df -i"},
    {"a disk that will be full",
     [](auto& cluster) { set_metric(cluster, 1, "kvd_disk_free_bytes", "1e+09"); }, kWarning, "b",
     "1.0 GB are free", "df -h"},
    {"a full disk", [](auto& cluster) { set_metric(cluster, 1, "kvd_disk_free_bytes", "1e+08"); }, kError,
     "b", "100 MB are free", "df -h"},
    {"a certificate that expires",
     [](auto& cluster) {
       set_metric(
           cluster, 1,
           R"(kvd_certificate_renewal_timestamp_seconds{option="cert-file",file="/etc/kvd/server.crt"})",
           "1799999999");
     },
     kWarning, "b", "/etc/kvd/server.crt (--cert-file) expires in 27777h46m40s", "kvctl help cert create"},
    {"a slow disk",
     [](auto& cluster) {
       set_metric(cluster, 2, R"(etcd_disk_wal_fsync_duration_seconds_bucket{le="0.256"})", "950");
     },
     kWarning, "c", "5% of the writes to its log took more than 250ms", "--wal-dir"},
    {"too many files", [](auto& cluster) { set_metric(cluster, 0, "process_open_fds", "1000"); }, kWarning,
     "a", "98% of its 1024 file descriptors", "LimitNOFILE"},
};

TEST(Findings, EachProblemIsFoundOnce) {
  for (const Case& problem : kCases) {
    SCOPED_TRACE(problem.name);
    ClusterReport cluster = healthy_cluster(3);
    problem.change(cluster);
    const auto findings = examine(cluster);
    ASSERT_EQ(findings.size(), 1U) << describe(findings);
    EXPECT_EQ(findings[0].severity, problem.severity);
    EXPECT_EQ(findings[0].member, problem.member);
    EXPECT_TRUE(findings[0].text.contains(problem.text)) << findings[0].text;
    EXPECT_TRUE(next_of(findings[0]).contains(problem.next)) << describe(findings);
  }
}

TEST(Findings, ThereAreNoneInAHealthyCluster) {
  EXPECT_EQ(describe(examine(healthy_cluster(3))), "");
  EXPECT_EQ(describe(examine(healthy_cluster(5))), "");
}

TEST(Findings, ASingleMemberIsNoProblemButMeansARisk) {
  const auto findings = examine(healthy_cluster(1));
  ASSERT_EQ(findings.size(), 1U) << describe(findings);
  EXPECT_EQ(findings[0].severity, kNote);
  EXPECT_TRUE(next_of(findings[0]).starts_with("kvctl snapshot save")) << describe(findings);
}

TEST(Findings, AClusterWithoutBackupsGetsANoteOnceAllMembersHaveSaidSo) {
  ClusterReport cluster = healthy_cluster(3);
  const Finding note = note_missing_backups(cluster).value_or(Finding{.severity = kError});
  EXPECT_EQ(note.severity, kNote);
  EXPECT_TRUE(next_of(note).contains("kvsnap setup"));
  cluster.members[2].metrics = MetricValues(page_with_backups());
  EXPECT_FALSE(note_missing_backups(cluster).has_value()) << "one member is enough";
  stop(cluster, 2);
  EXPECT_FALSE(note_missing_backups(cluster).has_value()) << "that member may come back";
}

TEST(Findings, SayHowManyMoreFailuresTheClusterTolerates) {
  ClusterReport cluster = healthy_cluster(5);
  stop(cluster, 4);
  EXPECT_EQ(examine(cluster).size(), 1U) << "two more may fail";
  stop(cluster, 3);
  EXPECT_TRUE(examine(cluster)[0].text.starts_with("if one more voting member fails"));
  stop(cluster, 2);
  EXPECT_TRUE(examine(cluster)[0].text.starts_with("the cluster has no quorum: 2 of 5"));
}

TEST(Findings, NoElectionIsPromisedWhileACopiedMemberWaitsForADeadOne) {
  const auto leaderless = [](std::size_t members) {
    ClusterReport cluster = healthy_cluster(members);
    for (auto& member : cluster.members) member.status->set_leader(0);
    set_metric(cluster, 1, "kvd_log_copied", "1");
    stop(cluster, 2);
    return examine(cluster).at(0);
  };
  const Finding blocked = leaderless(3);
  EXPECT_TRUE(blocked.text.contains("the files of b were copied")) << blocked.text;
  EXPECT_TRUE(blocked.text.ends_with("it waits for c")) << blocked.text;
  EXPECT_TRUE(next_of(blocked).starts_with("start the other voting members")) << next_of(blocked);
  EXPECT_TRUE(next_of(blocked).contains("waiting-for-members")) << next_of(blocked);
  EXPECT_EQ(blocked.next.machine, "the machine of b");
  EXPECT_EQ(leaderless(5).next.text, "wait for an election") << "three members can vote";
}

TEST(Findings, ARevertedMemberThatWaitsForADeadOneNeedsARecovery) {
  ClusterReport cluster = healthy_cluster(3);
  for (auto& member : cluster.members) member.status->set_leader(0);
  cluster.members[1].metrics = MetricValues("kvd_log_copied 1\nkvd_log_reverted 1\n");
  stop(cluster, 2);
  const Finding blocked = examine(cluster).at(0);
  EXPECT_TRUE(blocked.text.contains("the files of b were copied or reverted")) << blocked.text;
  EXPECT_TRUE(next_of(blocked).contains("kvd recover")) << next_of(blocked);
}

TEST(Findings, TwoLeadersAreAnErrorUnlessTheLeaderHasJustChanged) {
  ClusterReport split = healthy_cluster(3);
  split.members[1].status->set_leader(split.members[1].member.id());
  EXPECT_EQ(examine(split).at(0).severity, kError);
  EXPECT_TRUE(examine(split).at(0).text.starts_with("the cluster has 2 leaders, a and b"));
  EXPECT_TRUE(
      find_problems(healthy_cluster(3), split, std::chrono::sys_seconds(std::chrono::seconds(testing::kNow)))
          .empty());

  ClusterReport seen_by_copy = healthy_cluster(1);
  seen_by_copy.unlisted = {split.members[1]};
  EXPECT_TRUE(examine(seen_by_copy).at(0).text.starts_with("the cluster has 2 leaders, a and 2"));
}

TEST(Findings, AMemberThatHasNotStartedVotesOnlyInEtcd) {
  ClusterReport cluster = healthy_cluster(2);
  stop(cluster, 1);
  cluster.members[1].member.clear_name();
  const auto findings = examine(cluster);
  EXPECT_EQ(findings.at(0).severity, kWarning) << describe(findings);
  EXPECT_TRUE(findings.at(0).text.contains("has not started yet")) << describe(findings);
  cluster.members[0].metrics = {};
  EXPECT_EQ(examine(cluster).at(0).severity, kWarning) << "there is a leader";
  cluster.members[0].metrics = MetricValues("etcd_server_version{server_version=\"3.7.1\"} 1\n");
  EXPECT_TRUE(examine(cluster).at(0).text.starts_with("the cluster has no quorum"));
}

TEST(Findings, AllMembersOfARestoredClusterVoteBeforeTheyHaveNames) {
  ClusterReport cluster = healthy_cluster(3);
  stop(cluster, 2);
  cluster.members[2].member.clear_name();
  EXPECT_FALSE(describe(examine(cluster)).contains("member add")) << "the third one only has to start";
  stop(cluster, 1);
  for (MemberReport& member : cluster.members) member.member.clear_name();
  const std::string text = describe(examine(cluster));
  EXPECT_TRUE(text.contains("no quorum: 1 of 3 voting members respond, and 2 are needed")) << text;
  EXPECT_FALSE(text.contains("kvctl member")) << text;
  EXPECT_FALSE(describe(examine(ClusterReport())).contains("voting"));
}

TEST(Findings, ALowQuotaCountsOnlyIfAMajorityHasItOrTheMembersAreEtcd) {
  const auto is_short = [](bool is_kvd, const std::vector<std::string>& quotas) {
    const std::string page = std::string(is_kvd ? "kvd_build_info{version=\"0.7.0\"} 1\n" : "") +
                             "etcd_mvcc_db_total_size_in_bytes 90\n";
    ClusterReport cluster = healthy_cluster(quotas.size());
    for (std::size_t i = 0; i < quotas.size(); ++i)
      cluster.members[i].metrics =
          MetricValues(testing::with_value(page, "etcd_server_quota_backend_bytes", quotas[i]));
    EXPECT_EQ(describe(examine(cluster)).contains("clients cannot add data"), is_short_of_quota(cluster));
    return is_short_of_quota(cluster);
  };
  EXPECT_FALSE(is_short(true, {"100", "1000", "1000"}));
  EXPECT_FALSE(is_short(true, {"100", "-1", "-1"}));
  EXPECT_FALSE(is_short(true, {"100", "1000"}));
  EXPECT_TRUE(is_short(true, {"100", "100", "1000"}));
  EXPECT_TRUE(is_short(false, {"100", "1000", "1000"}));
}

TEST(Findings, NoAdviceHasStoredTextThatAShellWouldRun) {
  for (const Case& problem : kCases) {
    ClusterReport cluster = healthy_cluster(3);
    cluster.history = HistorySize{.bytes = 1, .is_complete = false, .prefix = "$(reboot)/"};
    problem.change(cluster);
    for (MemberReport& member : cluster.members) {
      if (!member.member.name().empty()) member.member.set_name("$(reboot)");
    }
    const Finding finding = examine(cluster).at(0);
    const std::string advice = next_of(finding) + advice_lines("", finding.next, {}, 0);
    EXPECT_FALSE(advice.contains("reboot")) << problem.name << ": " << advice;
  }
}

TEST(Findings, AUserWithoutTheRoleRootGetsNoCommandThatNeedsIt) {
  for (const Case& problem : kCases) {
    ClusterReport cluster = healthy_cluster(3);
    problem.change(cluster);
    const std::string for_root = next_of(examine(cluster).at(0));
    const bool needs_root = for_root.contains("--expect-cluster") || for_root.contains("hashkv");
    cluster.lacks_root = true;
    const Advice advice = examine(cluster).at(0).next;
    EXPECT_EQ(advice.commands.empty() && advice.text.contains("role root"), needs_root) << problem.name;
  }
}

TEST(Findings, AdviceHasItsProseFirstAndEachCommandOnALine) {
  const Advice advice{
      "think twice",
      {guarded_command({"del", "--prefix"}, {"-a b"}), kvctl_command({"top", "--endpoints", "b:1"})}};
  EXPECT_EQ(advice_lines("> ", advice, {{"--endpoints=a:1"}, 0xc1}, 20),
            "> think twice:\n"
            "    kvctl del --prefix --endpoints=a:1 --expect-cluster=c1 -- '-a b'\n"
            "    kvctl top --endpoints b:1\n");
  EXPECT_EQ(advice_in_one_line(advice, {}), "think twice: " + next_step(advice, {}));
  EXPECT_TRUE(next_step(advice, {}).starts_with("kvctl del --prefix --expect-cluster=ID -- "));
  EXPECT_EQ(next_step({"", {local_command({"df"}), local_command({"du"})}, "the machine of a"}, {}),
            "on the machine of a: df; du");
  EXPECT_TRUE(next_step(advice, {}).ends_with(" && kvctl top --endpoints b:1"));
}

TEST(Findings, AMemberIsBehindIfItLacksWhatHadBeenCommittedBefore) {
  const ClusterReport earlier = healthy_cluster(3);
  ClusterReport now = healthy_cluster(3);
  for (MemberReport& member : now.members) member.status->set_raftindex(5000);
  now.members[0].status->set_raftappliedindex(5000);
  const std::chrono::sys_seconds time{std::chrono::seconds(testing::kNow)};
  EXPECT_EQ(describe(find_problems(earlier, now, time)), "") << "the members were asked at different times";
  now.members[2].status->set_raftappliedindex(40);
  const auto findings = find_problems(earlier, now, time);
  ASSERT_EQ(findings.size(), 1U) << describe(findings);
  EXPECT_EQ(findings[0].member, "c");
  EXPECT_TRUE(findings[0].text.contains("has not applied 60 log entries")) << findings[0].text;
}

TEST(Findings, TheMetricsAloneShowAMissingLeaderButLeadToNoCompaction) {
  ClusterReport cluster = healthy_cluster(2);
  cluster.obstacle = "timed out";
  cluster.lacks_root = true;
  raise(cluster, etcdserverpb::CORRUPT);
  for (MemberReport& member : cluster.members) member.status.reset();
  set_metric(cluster, 0, "etcd_server_has_leader", "0");
  set_metric(cluster, 1, "etcd_mvcc_db_total_size_in_bytes", "1.8e+09");
  const std::string text = describe(examine(cluster));
  EXPECT_TRUE(text.starts_with("2 b: the alarm CORRUPT is active")) << text;
  EXPECT_TRUE(text.contains("2 a: it runs, but knows no leader")) << text;
  EXPECT_TRUE(text.contains("were checked: timed out") && text.contains("84% of the quota")) << text;
  EXPECT_FALSE(text.contains("kvctl compaction")) << text;
}

/// etcd 3.4 reports less.
TEST(Findings, AMemberWithoutMetricsIsNotSuspected) {
  ClusterReport cluster = healthy_cluster(3);
  for (MemberReport& member : cluster.members) member.metrics = {};
  EXPECT_EQ(describe(examine(cluster)), "");
}

}  // namespace
}  // namespace tools::kvctl
