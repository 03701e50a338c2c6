// The commands for members: those of etcdctl, and those that only kvctl has.
#include "tests/unit/tools/kvctl_fixture.h"
#include "tools/common/cli/outcome.h"
#include "tools/common/cluster/join_token.h"

namespace tools::kvctl {
namespace {

using KvctlMember = Kvctl;

TEST_F(KvctlMember, AddPrintsTheSettingsOfTheNewMember) {
  const RunResult added = run({"member", "add", "two", "--peer-urls", "http://b:1,http://a:1"});
  EXPECT_EQ(added.exit, 0);
  EXPECT_TRUE(
      added.err.starts_with("warning: another machine cannot reach member abc at http://127.0.0.1:1."))
      << added.err;
  EXPECT_EQ(
      added.out,
      "Member             def0 added to cluster               c1\n"
      "\n"
      "ETCD_NAME=\"two\"\n"
      "ETCD_INITIAL_CLUSTER=\"one=http://127.0.0.1:1,two=http://b:1,two=http://a:1\"\n"
      "ETCD_INITIAL_ADVERTISE_PEER_URLS=\"http://b:1,http://a:1\"\n"
      "ETCD_INITIAL_CLUSTER_STATE=\"existing\"\n"
      "\n"
      "# kvd join --peer http://127.0.0.1:1 --token " +
          encode_join_token(
              {.cluster = 0xc1, .member = 0xdef0, .name = "two", .peer_urls = {"http://b:1", "http://a:1"}}) +
          "\n");
}

TEST_F(KvctlMember, LearnersAreAddedAndPromoted) {
  const RunResult added = run({"member", "add", "two", "--learner", "--peer-urls=http://b:1"});
  EXPECT_TRUE(
      added.out.starts_with("Member             def0 added as learner to cluster               c1\n"));
  EXPECT_EQ(run({"member", "list"}).out, "abc, started, one, http://127.0.0.1:1, http://" + etcd.endpoint() +
                                             ", false\ndef0, unstarted, , http://b:1, , true\n");
  EXPECT_EQ(run({"member", "promote", "def0"}),
            ok("Member             def0 promoted in cluster               c1\n"));
  EXPECT_TRUE(run({"member", "list"}).out.ends_with(", false\n"));
}

TEST_F(KvctlMember, UpdatesAndRemovesMembers) {
  run({"member", "add", "two", "--peer-urls=http://b:1"});
  EXPECT_EQ(run({"member", "update", "def0", "--peer-urls", "http://c:1"}),
            ok("Member             def0 updated in cluster               c1\n"));
  EXPECT_NE(run({"member", "list"}).out.find("def0, unstarted, , http://c:1"), std::string::npos);
  EXPECT_EQ(run({"member", "remove", "def0"}),
            ok("Member             def0 removed from cluster               c1\n"));
  EXPECT_EQ(run({"member", "list"}).out.find("def0"), std::string::npos);
}

TEST_F(KvctlMember, ChangesHaveTheFormatsOfEtcdctl) {
  EXPECT_EQ(run({"member", "add", "two", "--peer-urls=http://b:1", "-w", "json"}).out.substr(0, 90),
            "{\"header\":{\"cluster_id\":193,\"revision\":1},\"member\":{\"ID\":57072,\"peerURLs\":"
            "[\"http://b:1\"]},");
  EXPECT_EQ(
      run({"member", "remove", "def0", "-w", "fields"}),
      ok("\"ClusterID\" : 193\n\"MemberID\" : 0\n\"Revision\" : 1\n\"RaftTerm\" : 0\n\"ID\" : 57072\n"));
}

TEST_F(KvctlMember, RefusesAChangeThatCannotBePrinted) {
  EXPECT_EQ(run({"member", "remove", "one", "-w", "table"}).exit, kExitUsage);
  EXPECT_EQ(run({"member", "add", "two", "--peer-urls=http://b:1", "-w", "raw"}).exit, kExitUsage);
  EXPECT_TRUE(run({"member", "list"}).out.starts_with("abc, started, one, "));
  EXPECT_FALSE(run({"member", "list"}).out.contains("def0"));
}

TEST_F(KvctlMember, AReplacementIsPromotedAutomatically) {
  const RunResult replaced = run({"member", "replace", "abc", "two", "--peer-urls=http://127.0.0.1:1"});
  EXPECT_EQ(replaced.exit, 0);
  EXPECT_TRUE(replaced.out.starts_with("Member             def0 added as learner to"));
  EXPECT_NE(run({"member", "list", "-w", "json"}).out.find("\"replaces\":2748"), std::string::npos);
}

TEST_F(KvctlMember, ReportsServersWithoutAutomaticPromotion) {
  etcd.ignore_kvd_extensions();
  const RunResult added = run({"member", "add", "two", "--promote", "--peer-urls=http://b:1"});
  EXPECT_EQ(added.exit, kExitProtocol);
  EXPECT_NE(added.err.find("kvctl member promote def0"), std::string::npos) << added.err;
  const RunResult replaced = run({"member", "replace", "abc", "three", "--peer-urls=http://c:1"});
  EXPECT_EQ(replaced.exit, kExitProtocol);
  EXPECT_TRUE(replaced.err.ends_with(
      ":\n  kvctl member promote def1 --expect-cluster=c1\n  kvctl member remove abc --expect-cluster=c1\n"))
      << replaced.err;
}

TEST_F(KvctlMember, ReportsUsageErrorsBeforeAnyRequest) {
  EXPECT_EQ(run({"member", "add", "two"}).exit, kExitUsage);
  EXPECT_EQ(run({"member", "add", "--peer-urls=http://b:1"}).exit, kExitUsage);
  EXPECT_EQ(run({"member", "update", "abc"}).exit, kExitUsage);
  EXPECT_EQ(run({"wait", "member", "abc", "happy"}).exit, kExitUsage);
  EXPECT_EQ(run({"wait"}).exit, kExitUsage);
}

TEST_F(KvctlMember, MoveLeaderFindsTheLeader) {
  run({"member", "add", "two", "--peer-urls=http://b:1"});
  EXPECT_EQ(run({"move-leader", "def0"}), ok("Leadership transferred from abc to def0\n"));
  const RunResult away = run({"move-leader", "abc", "--dial-timeout=100ms"});
  EXPECT_EQ(away.exit, kExitUnavailable) << "the new leader listens nowhere";
  etcd.report_leader(0);
  EXPECT_EQ(run({"move-leader", "abc"}).exit, kExitTemporary);
}

TEST_F(KvctlMember, WaitingEndsWhenTheConditionIsMet) {
  EXPECT_EQ(run({"wait", "quorum"}), ok(""));
  EXPECT_EQ(run({"wait", "leader"}), ok(""));
  EXPECT_EQ(run({"wait", "member", "abc"}), ok(""));
  EXPECT_EQ(run({"wait", "member", "abc", "voter"}), ok(""));
  EXPECT_EQ(run({"wait", "member", "eee", "gone"}), ok(""));
  EXPECT_EQ(run({"wait", "member", "eee"}),
            (RunResult{kExitNo, "", "Error: there is no member \"eee\"; the members are one (abc)\n"}));
}

TEST_F(KvctlMember, WaitsForAMemberThatHasNoNameYet) {
  run({"member", "add", "two", "--peer-urls=http://b:1"});
  EXPECT_EQ(run({"wait", "member", "two", "--timeout=200ms"}),
            (RunResult{kExitTimeout, "",
                       "Error: timed out after 200ms: there is no member \"two\"; the members are one (abc), "
                       "def0 (not started)\n"}));
  EXPECT_EQ(run({"wait", "member", "two", "gone"}), ok(""));
}

TEST_F(KvctlMember, EveryCommandAcceptsMemberNames) {
  run({"member", "add", "two", "--learner", "--peer-urls=http://b:1"});
  etcd.start_member(0xdef0, "two");
  EXPECT_EQ(run({"wait", "member", "one"}), ok(""));
  EXPECT_EQ(run({"member", "promote", "two"}),
            ok("Member             def0 promoted in cluster               c1\n"));
  EXPECT_EQ(run({"member", "update", "two", "--peer-urls=http://c:1"}).exit, 0);
  EXPECT_EQ(run({"move-leader", "two"}), ok("Leadership transferred from abc to def0\n"));
  EXPECT_EQ(run({"member", "replace", "one", "three", "--peer-urls=http://d:1"}).exit, 0);
  EXPECT_NE(run({"member", "list", "-w", "json"}).out.find("\"replaces\":2748"), std::string::npos);
  EXPECT_EQ(run({"member", "remove", "two"}),
            ok("Member             def0 removed from cluster               c1\n"));
  EXPECT_EQ(
      run({"member", "remove", "two"}),
      (RunResult{kExitNo, "",
                 "Error: there is no member \"two\"; the members are one (abc), def1 (not started)\n"}));
}

TEST_F(KvctlMember, WaitingEndsAfterTheTimeout) {
  run({"member", "add", "two", "--learner", "--peer-urls=http://b:1"});
  EXPECT_EQ(run({"wait", "member", "def0", "--timeout=200ms"}).exit, kExitTimeout);
  EXPECT_EQ(run({"wait", "member", "def0", "voter", "--timeout=200ms"}).err,
            "Error: timed out after 200ms: the member is a learner\n");
  EXPECT_EQ(run({"wait", "member", "def0", "gone", "--timeout=200ms"}).exit, kExitTimeout);
  etcd.report_leader(0);
  EXPECT_EQ(run({"wait", "leader", "--timeout=200ms"}).err,
            "Error: timed out after 200ms: the cluster has no leader\n");
  EXPECT_EQ(run({"wait", "leader", "--timeout=200ms", "--endpoints=127.0.0.1:1"}).exit, kExitTimeout);
}

TEST_F(KvctlMember, AVoterThatCannotBeReachedIsWaitedForWithAdvice) {
  run({"member", "add", "two", "--peer-urls=http://b:1"});
  etcd.start_member(0xdef0, "two", "http://127.0.0.1:1");
  const RunResult waited = run({"wait", "member", "two", "voter", "--timeout=2s"});
  EXPECT_EQ(waited.exit, kExitTimeout);
  EXPECT_TRUE(waited.err.contains("add that to --endpoints")) << waited.err;
}

TEST_F(KvctlMember, ACommandForAnotherClusterChangesNothing) {
  const RunResult refused = run({"put", "k", "v", "--expect-cluster=c2"});
  EXPECT_EQ(refused.exit, kExitConfig);
  EXPECT_TRUE(refused.err.contains("for the cluster c2, but the cluster c1 responds")) << refused.err;
  for (const char* const option : {"--expect-cluster=", "--expect-cluster=0", "--expect-cluster=ID"})
    EXPECT_EQ(run({"put", "k", "v", option}).exit, kExitUsage) << option;
  EXPECT_EQ(run({"get", "k"}).exit, kExitNo);
  EXPECT_EQ(run({"put", "k", "v", "--expect-cluster=c1"}), ok("OK\n"));
}

TEST_F(KvctlMember, StatusIsPrintedRepeatedly) {
  const std::string once = run({"endpoint", "status"}).out;
  EXPECT_EQ(run({"endpoint", "status", "-q", "--watch=1ms", "--times=3"}),
            ok(once + "\n" + once + "\n" + once));
}

}  // namespace
}  // namespace tools::kvctl
