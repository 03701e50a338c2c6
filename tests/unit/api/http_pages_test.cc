#include "libkv/api/http_pages.h"

#include <gtest/gtest.h>

#include <future>

#include "tests/unit/api/fake_exchange.h"
#include "tests/unit/api/fake_member.h"

namespace kv::api {
namespace {

class HttpPagesTest : public ::testing::Test {
 protected:
  rpc::HttpResponse get(const std::string& target, const std::string& method = "GET") {
    std::promise<rpc::HttpResponse> answered;
    pages_({.method = method,
            .target = target,
            .body = "",
            .headers = {},
            .exchange = std::make_shared<testing::FakeExchange>()},
           [&](rpc::HttpResponse answer) { answered.set_value(std::move(answer)); });
    return answered.get_future().get();
  }

  testing::FakeMember member_;
  Context context_{member_, {}};
  std::unique_ptr<Metrics> metrics_ = Metrics::create();
  rpc::HttpHandler pages_ = http_pages(context_, *metrics_, [] {
    return std::vector<PeerMetrics>{{.peer = "b", .bytes_sent = 5, .send_failures = 1, .bytes_received = 6}};
  });
};

TEST_F(HttpPagesTest, HealthReturnsTheSameJsonAsEtcd) {
  EXPECT_EQ(get("/health").body, R"({"health":"true","reason":""})");
  EXPECT_EQ(get("/health").status, 200);
  member_.leader = false;
  EXPECT_EQ(get("/health").status, 503);
  EXPECT_EQ(get("/health").body, "{\"health\":\"false\",\"reason\":\"RAFT NO LEADER\"}\n");
  EXPECT_EQ(get("/health?serializable=true").status, 200);
}

TEST_F(HttpPagesTest, HealthReturnsTheReasonOfAFailedRead) {
  member_.failure = RequestFailure{ServerError::kTimeout, Stage::kProposed};
  EXPECT_EQ(get("/health").body,
            "{\"health\":\"false\",\"reason\":\"RANGE ERROR:etcdserver: request timed out\"}\n");
}

TEST_F(HttpPagesTest, HealthHasTheContentTypeOfPlainText) {
  EXPECT_EQ(get("/health").content_type, "text/plain; charset=utf-8");
}

TEST_F(HttpPagesTest, VersionIsOnlyServedOnClientPorts) {
  EXPECT_EQ(get("/version").body, R"({"etcdserver":"3.7.1","etcdcluster":"3.7.0","storage":"3.7.0"})");
  pages_ = http_pages(context_, *metrics_, [] { return std::vector<PeerMetrics>(); }, Pages::kMetrics);
  EXPECT_EQ(get("/version").status, 404);
  EXPECT_EQ(get("/readyz").status, 200);
  EXPECT_EQ(get("/metrics").status, 200);
}

TEST_F(HttpPagesTest, ReadyzRunsItsChecksAndCanExcludeSome) {
  EXPECT_EQ(get("/readyz").body, "ok\n");
  EXPECT_NE(get("/readyz?verbose").body.find("[+]linearizable_read ok\n"), std::string::npos);
  member_.failure = RequestFailure{ServerError::kTimeout, Stage::kProposed};
  EXPECT_EQ(get("/readyz").status, 503);
  EXPECT_NE(get("/readyz").body.find("[-]linearizable_read failed: etcdserver: request timed out\n"),
            std::string::npos);
  EXPECT_EQ(get("/readyz?exclude=linearizable_read").status, 200);
  EXPECT_EQ(get("/readyz/serializable_read").body, "ok\n");
  EXPECT_EQ(get("/readyz/nonsense").status, 404);
  EXPECT_EQ(get("/livez").body, "ok\n") << "a member without a quorum is alive";
}

TEST_F(HttpPagesTest, LearnersAreAliveButNotReady) {
  member_.learner = true;
  EXPECT_EQ(get("/livez").status, 200);
  EXPECT_EQ(get("/readyz").status, 503);
}

TEST_F(HttpPagesTest, OnlyAConditionThatNeedsARestartFailsLiveness) {
  member_.present_conditions = {
      {.kind = Condition::Kind::kDiskSlow, .part = "log", .delay = std::chrono::seconds(30)}};
  EXPECT_EQ(get("/livez").status, 200);
  member_.present_conditions[0].kind = Condition::Kind::kDiskHung;
  EXPECT_EQ(get("/livez").status, 503);
  EXPECT_TRUE(
      get("/readyz").body.contains("[-]progress failed: a write to the disk of the log has hung for 30s"));
  EXPECT_EQ(get("/livez?exclude=progress").status, 200);
  EXPECT_TRUE(get("/metrics").body.contains(R"(kvd_condition_seconds{condition="disk-hung",disk="log"} 30)"));
}

TEST_F(HttpPagesTest, AMemberThatRefusesWritesForFullDisksIsAliveButNeitherHealthyNorReady) {
  member_.present_conditions = {{.kind = Condition::Kind::kDisksFull}};
  EXPECT_EQ(get("/livez").status, 200);
  EXPECT_TRUE(get("/health").body.contains(R"("health":"false","reason":"NOSPACE: writes are refused)"));
  EXPECT_EQ(get("/health?exclude=NOSPACE&serializable=true").status, 200);
  EXPECT_TRUE(get("/readyz").body.contains("[-]disk_space failed: writes are refused"));
  EXPECT_EQ(get("/readyz?exclude=disk_space").status, 200);
}

TEST_F(HttpPagesTest, ForKubeadmOnlyTheStartupProbeIgnoresAFullDisk) {
  pages_ = http_pages(
      context_, *metrics_, [] { return std::vector<PeerMetrics>(); }, Pages::kMetrics,
      ProbeChecks::kForKubeadm);
  member_.present_conditions = {{.kind = Condition::Kind::kDisksFull}};
  for (const char* page : {"/livez", "/readyz", "/health?serializable=false"})
    EXPECT_EQ(get(page).status, 200) << page;
  EXPECT_EQ(get("/health").status, 503);
  member_.present_conditions = {{.kind = Condition::Kind::kDiskHung}};
  for (const char* page : {"/livez", "/readyz"}) EXPECT_EQ(get(page).status, 503) << page;
  member_.present_conditions = {};
  member_.learner = true;
  EXPECT_EQ(get("/readyz").status, 503);
}

TEST_F(HttpPagesTest, AMemberThatCannotServeIsAliveButNeitherHealthyNorReady) {
  member_.outage = ServingOutage{.reason = "behind"};
  for (const char* page : {"/livez", "/health?serializable=true"}) EXPECT_EQ(get(page).status, 200) << page;
  for (const char* page : {"/health", "/readyz"}) {
    EXPECT_EQ(get(page).status, 503) << page;
    EXPECT_TRUE(get(page).body.contains("cannot serve (behind)")) << page;
    EXPECT_EQ(get(std::string(page) + "?exclude=progress").status, 200) << page;
  }
  EXPECT_TRUE(
      get("/metrics").body.contains(R"(kvd_condition_seconds{condition="cannot-serve",reason="behind"})"));
}

TEST_F(HttpPagesTest, OtherMethodsThanGetAreRefused) {
  const rpc::HttpResponse response = get("/health", "POST");
  EXPECT_EQ(response.status, 405);
  EXPECT_EQ(response.headers, (rpc::Metadata{{"allow", "GET"}}));
  EXPECT_EQ(get("/nowhere").status, 404);
}

TEST_F(HttpPagesTest, MetricsHaveEtcdsNames) {
  metrics_->observer().method("/etcdserverpb.KV/Put").handled(rpc::Code::kOk, {});
  const std::string page = get("/metrics").body;
  EXPECT_NE(page.find("etcd_server_has_leader 1"), std::string::npos);
  EXPECT_NE(page.find("grpc_server_handled_total{grpc_code=\"OK\",grpc_method=\"Put\","
                      "grpc_service=\"etcdserverpb.KV\",grpc_type=\"unary\"} 1"),
            std::string::npos)
      << page;
  EXPECT_NE(page.find("etcd_network_peer_sent_bytes_total{To=\"b\"} 5"), std::string::npos);
  EXPECT_NE(page.find("process_resident_memory_bytes"), std::string::npos);
}

}  // namespace
}  // namespace kv::api
