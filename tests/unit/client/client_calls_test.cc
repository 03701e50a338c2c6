// The client of libkv over real connections: short forms, cancellation, and calls beside a watch.
#include <gtest/gtest.h>

#include "libkv/client/lease.h"
#include "libkv/client/snapshot.h"
#include "libkv/client/watcher.h"
#include "tests/support/wait_limit.h"
#include "tests/unit/client/fake_watch_server.h"
#include "tests/unit/tools/fake_etcd.h"

namespace kv::client {
namespace {

Settings patient_settings(const std::string& endpoint) {
  return {.endpoints = parse_endpoints(endpoint).value(),
          .dial_timeout = raft::testing::kWaitLimit,
          .timeout = raft::testing::kWaitLimit};
}

/// Grants leases of a second. It never answers `path`, and requests a stop when that is called.
class SilentServer {
 public:
  explicit SilentServer(std::string_view path) {
    server_->add_unary(std::string(path), [this](const rpc::CallPtr& call, std::string_view) {
      calls_.push_back(call);
      called_.request_stop();
    });
    server_->add_unary(std::string(etcdserverpb::Lease::LeaseGrant),
                       [](const rpc::CallPtr& call, std::string_view) {
                         etcdserverpb::LeaseGrantResponse response;
                         response.set_id(7);
                         response.set_ttl(1);
                         call->reply(response.SerializeAsString());
                       });
    port_ = server_->listen("127.0.0.1", 0, std::nullopt).value();
    server_->start();
  }
  [[nodiscard]] Settings settings() const { return patient_settings("127.0.0.1:" + std::to_string(port_)); }
  [[nodiscard]] Until until_called() const { return {.stop = called_.get_token()}; }

 private:
  std::stop_source called_;
  std::vector<rpc::CallPtr> calls_;
  std::uint16_t port_ = 0;
  std::unique_ptr<rpc::Server> server_ = rpc::Server::create({.io_threads = 1}, {}, {});
};

TEST(ClientCalls, TheShortFormsReadAndWriteKeys) {
  tools::kvctl::FakeEtcd etcd;
  Client client(patient_settings(etcd.endpoint()));
  EXPECT_FALSE(client.get("a/1").value().has_value());
  const std::int64_t revision = client.put("a/1", "old").value();
  EXPECT_FALSE(client.compare_and_swap("a/1", 0, "wrong").value());
  EXPECT_TRUE(client.compare_and_swap("a/1", revision, "new").value());
  EXPECT_FALSE(client.compare_and_swap("a/1", revision, "wrong").value());
  EXPECT_EQ(client.get("a/1").value()->value(), "new");
  EXPECT_TRUE(client.compare_and_swap("a/2", 0, "created").value());
  EXPECT_EQ(client.remove(prefix_range("a/")).value(), 2);
}

TEST(ClientCalls, AReadInProgressCanBeCancelled) {
  SilentServer server(etcdserverpb::KV::Range);
  Settings settings = server.settings();
  settings.timeout = {};  // only the stop can end the call
  EXPECT_EQ(Client(settings).get("k", server.until_called()).error().code, ErrorCode::kCancelled);
}

TEST(ClientCalls, AWriteThatIsCancelledInProgressHasAnUnknownOutcome) {
  SilentServer server(etcdserverpb::KV::Put);
  EXPECT_EQ(Client(server.settings()).put("k", "v", server.until_called()).error().code,
            ErrorCode::kOutcomeUnknown);
}

TEST(ClientCalls, ADownloadEndsAtAStopAndWithoutData) {
  SilentServer server(etcdserverpb::Maintenance::Snapshot);
  Client client(server.settings());
  EXPECT_EQ(SnapshotDownload(client).next(server.until_called()).error().code, ErrorCode::kCancelled);
  EXPECT_EQ(SnapshotDownload(client, {.idle_timeout = {}}).next().error().code, ErrorCode::kTimeout);
}

TEST(ClientCalls, ALeaseThatCannotBeRenewedCancelsTheWorkThatDependsOnIt) {
  SilentServer server(etcdserverpb::KV::Range);
  Client client(server.settings());
  Lease lease(client);
  ASSERT_TRUE(lease.grant(std::chrono::seconds(1)));
  EXPECT_EQ(client.get("k", {.stop = lease.lost()}).error().code, ErrorCode::kCancelled);
  EXPECT_TRUE(lease.loss_reason().starts_with("the lease could not be renewed in time"))
      << lease.loss_reason();
  EXPECT_EQ(lease.grant(std::chrono::seconds(1)).error().code, ErrorCode::kLost);
}

TEST(ClientCalls, TheDestructorOfALeaseDoesNotWaitBeyondItsExpiry) {
  SilentServer server(etcdserverpb::Lease::LeaseRevoke);
  Settings settings = server.settings();
  settings.timeout = {};  // a request without another limit never ends
  Client client(settings);
  EXPECT_TRUE(Lease(client).grant(std::chrono::seconds(1)));
}

TEST(ClientCalls, AWatchThatIsNotReadDelaysNoOtherCall) {
  tools::kvctl::StreamScript script{{tools::kvctl::created_at(1)}, {}};
  for (int revision = 2; revision < 1000; ++revision)
    script.responses.push_back(tools::kvctl::puts_at({revision}));
  const tools::kvctl::FakeWatchServer server({script});
  Client client(patient_settings(server.endpoint()));
  Watcher watcher(client, {.range = {"k"}, .buffer_bytes = 1});
  ASSERT_TRUE(watcher.open().value());
  EXPECT_EQ(client.get("k").error().code,
            ErrorCode::kProtocol);  // the answer of a server that only has watches
}

TEST(ClientCalls, WithoutEndpointsNothingCanBeReached) {
  Client client({.dial_timeout = std::chrono::milliseconds(1)});
  EXPECT_EQ(client.put("k", "v").error().code, ErrorCode::kUnreachable);
  EXPECT_EQ(Watcher(client, {.range = {"k"}}).next().error().code, ErrorCode::kUnreachable);
  EXPECT_EQ(SnapshotDownload(client).next().error().code, ErrorCode::kUnreachable);
}

}  // namespace
}  // namespace kv::client
