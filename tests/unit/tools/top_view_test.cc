#include "tools/kvctl/diagnosis/top_view.h"

#include <gtest/gtest.h>

#include "tests/unit/tools/cluster_report_fixture.h"

namespace tools::kvctl {
namespace {

TEST(MetricValues, ReadsThePageOfPrometheus) {
  const MetricValues values(
      "# TYPE a counter\na{x=\"1\",y=\"q\\\"\\\\n\\n}\"} 2.5\na{x=\"2\"} 1e+03 1700000000000\n"
      "b +Inf\nbroken{x=\"1\nbroken 1x\nbroken{x=1} 1\nbroken\n");
  EXPECT_EQ(values.sum("a"), 1002.5);
  EXPECT_EQ(values.sum("a", [](const auto& series) { return series.label("x") == "2"; }), 1000);
  EXPECT_EQ(values.series("a")[0].label("y"), "q\"\\n\n}");
  EXPECT_EQ(values.sum("b"), std::numeric_limits<double>::infinity());
  EXPECT_EQ(values.sum("broken"), std::nullopt);
}

TEST(MetricValues, DurationsAreThoseSinceAnEarlierPage) {
  const auto durations = [](int fast, int all, double sum) {
    return MetricValues("d_bucket{le=\"0.1\"} " + std::to_string(fast) + "\nd_bucket{le=\"1\"} " +
                        std::to_string(all) + "\nd_bucket{le=\"+Inf\"} " + std::to_string(all) + "\nd_sum " +
                        std::to_string(sum) + "\nd_count " + std::to_string(all) + "\n")
        .durations("d");
  };
  const DurationCounts later = durations(10, 30, 12);
  const DurationCounts between = later.since(durations(10, 10, 2));
  EXPECT_EQ(between.mean(), 0.5);
  EXPECT_EQ(between.quantile(0.5), 1);
  EXPECT_EQ(later.quantile(0.3), 0.1);
  EXPECT_EQ(later.since(durations(50, 50, 50)).count, 30) << "the member has restarted";
  EXPECT_EQ(DurationCounts().quantile(0.5), std::nullopt);
}

std::string page(int calls, int failures, double seconds) {
  const std::string range = R"(grpc_method="Range",grpc_service="etcdserverpb.KV",grpc_type="unary")";
  return "grpc_server_handled_total{grpc_code=\"OK\"," + range + "} " + std::to_string(calls) +
         "\ngrpc_server_handled_total{grpc_code=\"Unavailable\"," + range + "} " + std::to_string(failures) +
         "\ngrpc_server_handling_seconds_bucket{" + range + ",le=\"0.005\"} " + std::to_string(calls) +
         "\ngrpc_server_handling_seconds_sum{" + range + "} " + std::to_string(seconds) +
         "\ngrpc_server_handling_seconds_count{" + range + "} " + std::to_string(calls) +
         "\nkvd_client_connections 7\netcd_debugging_mvcc_watcher_total 3\n";
}

TEST(TopView, ShowsWhatHappenedBetweenTwoReports) {
  ClusterReport before = testing::healthy_cluster(3);
  ClusterReport now = testing::healthy_cluster(3);
  now.time = before.time + std::chrono::seconds(2);
  now.members[2].status.reset();
  now.members[2].problem = "connection refused";
  before.members[0].metrics = MetricValues(page(1000, 0, 1));
  now.members[0].metrics = MetricValues(page(3000, 20, 3));
  now.members[0].status->mutable_header()->set_revision(1070);
  now.members[0].status->set_dbsize(25000);
  now.members[1].status->set_raftappliedindex(90);
  const std::vector<std::string> expected = {
      "3 members, leader a, revision 1070, 500 writes/s",
      "",
      "MEMBER  ROLE      LAG  REQ/S    MEAN   P99  FSYNC   SIZE  CLIENTS  WATCHES",
      "a       leader      0   1010  1.00ms  <5ms      -  25 kB        7        3",
      "b       follower   10      0       -     -      -    0 B       10        -",
      "c       does not respond: connection refused",
      "",
      "REQUEST   REQ/S  ERRORS/S    MEAN   P99",
      "KV/Range   1010        10  1.00ms  <5ms",
  };
  JsonWriter json;
  EXPECT_EQ(top_lines(before, now, json.begin_object()), expected);
  EXPECT_EQ(json.end_object().text(),
            R"({"leader":"a","revision":1070,"writes_per_second":500.0,"alarms":[],"members":[)"
            R"({"name":"a","role":"leader","lag":0,"per_second":1010,"mean_seconds":0.001000,)"
            R"("p99_seconds":0.005000,"bytes":25000,"clients":7,"watches":3},)"
            R"({"name":"b","role":"follower","lag":10,"per_second":0,"bytes":0,"clients":10},)"
            R"({"name":"c","role":"does not respond"}],"requests":[{"request":"KV/Range","per_second":1010,)"
            R"("errors_per_second":10,"mean_seconds":0.001000,"p99_seconds":0.005000}]})");
}

TEST(TopView, GroupsKeysByTheirDirectories) {
  const std::vector<std::string> keys = {"/pods/a/1", "x", "/pods/a/2", "/pods/b/1"};
  const std::vector<PrefixShare> expected = {{"/pods/a/", 0.5}, {"", 0.25}};
  EXPECT_EQ(busiest_prefixes(keys, 2), expected);
  EXPECT_TRUE(busiest_prefixes({}, 2).empty());
}

}  // namespace
}  // namespace tools::kvctl
