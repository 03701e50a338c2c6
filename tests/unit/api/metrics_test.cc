#include "libkv/api/metrics.h"

#include <gtest/gtest.h>

#include "libkv/api/context.h"
#include "libkv/api/monitoring/call_counters.h"
#include "libkv/api/monitoring/metrics_page.h"
#include "tests/unit/api/fake_member.h"

namespace kv::api {
namespace {

using std::chrono::milliseconds;

class MetricsTest : public ::testing::Test {
 protected:
  /// Registers a method like a server does.
  rpc::MethodObserver& add(const std::string& path) { return metrics_->observer().method(path); }
  void expect_line(const std::string& line) {
    const std::string page = metrics_->page(member_, {}, {});
    EXPECT_NE(("\n" + page).find("\n" + line + "\n"), std::string::npos) << line << " is not in\n" << page;
  }

  testing::FakeMember member_;
  std::unique_ptr<Metrics> metrics_ = Metrics::create();
};

TEST_F(MetricsTest, RegisteredMethodsHaveSeriesBeforeTheirFirstCall) {
  for (const char* path :
       {"/etcdserverpb.KV/Txn", "/grpc.health.v1.Health/Watch", "/etcdserverpb.Watch/Watch"})
    add(path);
  expect_line(
      R"(grpc_server_started_total{grpc_method="Txn",grpc_service="etcdserverpb.KV",grpc_type="unary"} 0)");
  expect_line(
      R"(grpc_server_handled_total{grpc_code="Unavailable",grpc_method="Watch",grpc_service="grpc.health.v1.Health",grpc_type="server_stream"} 0)");
  expect_line(
      R"(grpc_server_msg_sent_total{grpc_method="Watch",grpc_service="etcdserverpb.Watch",grpc_type="bidi_stream"} 0)");
}

TEST_F(MetricsTest, ConnectionsAreCounted) {
  using enum rpc::ConnectionEvent;
  for (const auto event : {kOpened, kOpened, kClosed, kRefused, kAddressRefused, kRefused})
    metrics_->observer().connection(event);
  expect_line("kvd_client_connections 1");
  expect_line("kvd_client_connections_max 65536");
  expect_line("kvd_client_connections_refused_total 2");
  expect_line("kvd_client_connections_refused_by_address_total 1");
}

TEST_F(MetricsTest, CallsAreCountedByMethodAndCode) {
  rpc::MethodObserver& range = add("/etcdserverpb.KV/Range");
  range.started();
  range.received();
  range.handled(rpc::Code::kOutOfRange, milliseconds(7));
  metrics_->observer().bytes(5, 9);
  expect_line(
      R"(grpc_server_started_total{grpc_method="Range",grpc_service="etcdserverpb.KV",grpc_type="unary"} 1)");
  expect_line(
      R"(grpc_server_handled_total{grpc_code="OutOfRange",grpc_method="Range",grpc_service="etcdserverpb.KV",grpc_type="unary"} 1)");
  expect_line(
      R"(grpc_server_handling_seconds_bucket{grpc_method="Range",grpc_service="etcdserverpb.KV",grpc_type="unary",le="0.005"} 0)");
  expect_line(
      R"(grpc_server_handling_seconds_bucket{grpc_method="Range",grpc_service="etcdserverpb.KV",grpc_type="unary",le="0.01"} 1)");
  expect_line(
      R"(grpc_server_msg_received_total{grpc_method="Range",grpc_service="etcdserverpb.KV",grpc_type="unary"} 1)");
  expect_line(
      R"(grpc_server_msg_sent_total{grpc_method="Range",grpc_service="etcdserverpb.KV",grpc_type="unary"} 0)");
  expect_line("etcd_network_client_grpc_received_bytes_total 5");
  expect_line("etcd_network_client_grpc_sent_bytes_total 9");
}

TEST_F(MetricsTest, RequestsAreMeasuredUnderTheNamesOfEtcd) {
  add("/etcdserverpb.KV/Compact").handled(rpc::Code::kOk, milliseconds(3));
  add("/etcdserverpb.Auth/UserAdd").handled(rpc::Code::kPermissionDenied, milliseconds(3));
  expect_line(
      R"(etcd_server_request_duration_seconds_bucket{success="true",type="Compaction",le="0.004"} 1)");
  expect_line(R"(etcd_server_request_duration_seconds_count{success="false",type="AuthUserAdd"} 1)");
}

TEST_F(MetricsTest, MaintenanceHasMetricsOfItsOwn) {
  add("/etcdserverpb.Maintenance/HashKV").handled(rpc::Code::kOk, milliseconds(15));
  add("/etcdserverpb.Maintenance/Snapshot").handled(rpc::Code::kOk, milliseconds(600000));
  add("/etcdserverpb.Cluster/MemberPromote").handled(rpc::Code::kOk, milliseconds(1));
  expect_line(R"(etcd_mvcc_hash_rev_duration_seconds_bucket{le="0.02"} 1)");
  expect_line("etcd_disk_backend_snapshot_duration_seconds_count 1");
  expect_line("etcd_server_learner_promote_successes 1");
}

TEST_F(MetricsTest, WaitingForALockIsNoLatency) {
  add("/v3lockpb.Lock/Lock").handled(rpc::Code::kOk, milliseconds(60000));
  expect_line(
      R"(grpc_server_handling_seconds_count{grpc_method="Lock",grpc_service="v3lockpb.Lock",grpc_type="unary"} 0)");
}

TEST_F(MetricsTest, GaugesHaveTheCurrentValuesOfTheMember) {
  expect_line("etcd_server_has_leader 1");
  expect_line("etcd_server_is_leader 1");
  expect_line("etcd_server_quota_backend_bytes 2147483648");
  expect_line("etcd_debugging_mvcc_current_revision 1");
  expect_line(R"(etcd_server_id{server_id="7"} 1)");
  expect_line(R"(etcd_server_version{server_version="3.7.1"} 1)");
  member_.leader = false;
  member_.learner = true;
  expect_line("etcd_server_has_leader 0");
  expect_line("etcd_server_is_leader 0");
}

TEST_F(MetricsTest, OperationsAreCountedLikeInEtcd) {
  const auto write = [this](const Operation& operation) { EXPECT_TRUE(member_.apply(operation, {}).result); };
  write(PutOp{.key = "a", .value = "12345"});
  write(TxnOp{.success = {Op{PutOp{.key = "b"}}}});
  write(TxnOp{.success = {Op{PutOp{.key = "c"}}, Op{DeleteRangeOp{.key = "a"}}, Op{RangeOp{.key = "b"}}}});
  write(DeleteRangeOp{.key = "nothing", .range_end = "nowhere"});
  add("/etcdserverpb.KV/Range").handled(rpc::Code::kOk, milliseconds(1));
  add("/etcdserverpb.KV/RangeStream").handled(rpc::Code::kOk, milliseconds(1));
  for (const std::string prefix : {"etcd_mvcc_", "etcd_debugging_mvcc_"}) {
    expect_line(prefix + "put_total 3");
    expect_line(prefix + "delete_total 2");
    expect_line(prefix + "txn_total 1");
    expect_line(prefix + "range_total 2");
  }
  expect_line("etcd_debugging_mvcc_total_put_size_in_bytes 8");
  expect_line("etcd_debugging_mvcc_keys_total 2");
}

TEST_F(MetricsTest, DurationsHaveTheMetricNamesOfEtcd) {
  metrics_->observe(Timed::kLogSync, milliseconds(3));
  metrics_->observe(Timed::kApply, milliseconds(1));
  metrics_->observe(Timed::kApply, milliseconds(101));
  metrics_->observe(Timed::kStateSync, milliseconds(400));
  metrics_->observe(Timed::kDefragment, milliseconds(300));
  metrics_->observe_round_trip("8211f1d0f64f3269", std::chrono::microseconds(150));
  expect_line(R"(etcd_disk_wal_fsync_duration_seconds_bucket{le="0.002"} 0)");
  expect_line(R"(etcd_disk_wal_fsync_duration_seconds_bucket{le="0.004"} 1)");
  expect_line("etcd_disk_backend_commit_duration_seconds_count 2");
  expect_line(R"(etcd_disk_backend_commit_duration_seconds_bucket{le="0.256"} 1)");
  expect_line(
      R"(etcd_server_apply_duration_seconds_bucket{op="Batch",success="true",version="v3",le="0.0016"} 1)");
  expect_line("etcd_server_slow_apply_total 1");
  expect_line(R"(etcd_disk_backend_defrag_duration_seconds_bucket{le="0.4"} 1)");
  expect_line(R"(etcd_network_peer_round_trip_time_seconds_count{To="8211f1d0f64f3269"} 1)");
}

TEST_F(MetricsTest, HealthAndClientsAreCounted) {
  metrics_->count_health(true);
  metrics_->count_health(false);
  metrics_->count_health(false);
  metrics_->count_client("3.6");
  metrics_->count_client("");
  metrics_->count_stream_client("3.6");
  metrics_->observer().limit("too_many_resets");
  expect_line(R"(etcd_server_client_requests_total{client_api_version="3.6",type="stream"} 1)");
  expect_line(R"(kvd_client_limits_reached_total{limit="too_many_resets"} 1)");
  expect_line("etcd_server_health_success 1");
  expect_line("etcd_server_health_failures 2");
  expect_line(R"(etcd_server_client_requests_total{client_api_version="3.6",type="unary"} 1)");
  expect_line(R"(etcd_server_client_requests_total{client_api_version="unknown",type="unary"} 1)");
}

TEST(ClientVersions, TheNumberOfVersionsIsLimited) {
  ClientVersions versions;
  for (int i = 0; i < 100; ++i) versions.count("v" + std::to_string(i));
  versions.count(std::string(1000, '9'));
  const auto read = versions.read();
  ASSERT_EQ(read.size(), 16U);
  EXPECT_EQ(read[0], (std::pair<std::string, std::uint64_t>("other", 86)));
  EXPECT_EQ(read[1], (std::pair<std::string, std::uint64_t>("v0", 1)));
}

TEST(LatencyHistogram, BoundsAreInclusive) {
  LatencyHistogram latency({0.001, 0.01});
  for (int ms : {1, 2, 10, 11}) latency.observe(milliseconds(ms));
  const auto read = latency.read();
  ASSERT_EQ(read.bucket.size(), 2U);
  EXPECT_EQ(read.bucket[0].cumulative_count, 1U);
  EXPECT_EQ(read.bucket[1].cumulative_count, 3U);
  EXPECT_EQ(read.sample_count, 4U);
  EXPECT_EQ(read.sample_sum, 0.024);
}

}  // namespace
}  // namespace kv::api
