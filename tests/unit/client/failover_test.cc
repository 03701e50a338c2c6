// Endpoints that are silent or cannot serve, and connections that are used up, over real sockets.
#include <arpa/inet.h>
#include <gtest/gtest.h>
#include <netinet/in.h>
#include <nghttp2/nghttp2.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <atomic>
#include <cstdint>
#include <deque>
#include <future>
#include <limits>
#include <set>

#include "libkv/client/lease.h"
#include "libkv/client/lease_hub.h"
#include "libkv/client/snapshot.h"
#include "libkv/client/watcher.h"
#include "libkv/rpc/server.h"
#include "libraft/base/waiting.h"
#include "tests/support/wait_limit.h"
#include "tests/unit/client/fake_watch_server.h"

namespace {

/// If it is not 0, new connections begin with this stream ID.
std::atomic<std::int32_t> first_stream_id = 0;

}  // namespace

// Takes the place of the library's function, because a billion calls would take too long.
extern "C" int nghttp2_session_client_new2(nghttp2_session** session_ptr,
                                           const nghttp2_session_callbacks* callbacks, void* user_data,
                                           const nghttp2_option* option) {
  const int error = nghttp2_session_client_new3(session_ptr, callbacks, user_data, option, nullptr);
  if (error != 0 || first_stream_id == 0) return error;
  return nghttp2_session_set_next_stream_id(*session_ptr, first_stream_id);
}

namespace kv::client {
namespace {

using std::chrono::milliseconds;

/// The kernel accepts connections for it, but it never responds.
class SilentEndpoint {
 public:
  SilentEndpoint() : listener_(socket(AF_INET, SOCK_STREAM, 0)) {
    sockaddr_in address{.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    socklen_t size = sizeof(address);
    auto* const generic = reinterpret_cast<sockaddr*>(&address);
    EXPECT_EQ(bind(listener_, generic, size), 0);
    EXPECT_EQ(listen(listener_, SOMAXCONN), 0);
    EXPECT_EQ(getsockname(listener_, generic, &size), 0);
    port_ = ntohs(address.sin_port);
  }
  ~SilentEndpoint() { close(listener_); }
  SilentEndpoint(const SilentEndpoint&) = delete;
  SilentEndpoint& operator=(const SilentEndpoint&) = delete;

  [[nodiscard]] std::string endpoint() const { return "127.0.0.1:" + std::to_string(port_); }
  [[nodiscard]] bool is_contacted(milliseconds within = {}) const {
    pollfd pending{.fd = listener_, .events = POLLIN};
    return poll(&pending, 1, static_cast<int>(within.count())) == 1;
  }

 private:
  int listener_;
  std::uint16_t port_ = 0;
};

/// Answers reads, writes, renewals and requests for a snapshot, after it has redirected the first
/// `redirects`.
class FakeMember {
 public:
  explicit FakeMember(int redirects = 0, bool starts = true) : redirects_(redirects) {
    for (const std::string_view path : {etcdserverpb::KV::Range.path, etcdserverpb::KV::Put.path,
                                        etcdserverpb::Maintenance::Snapshot.path}) {
      server_->add_unary(std::string(path),
                         [this](const rpc::CallPtr& call, std::string_view) { answer(call); });
    }
    server_->add_stream(std::string(etcdserverpb::Lease::LeaseKeepAlive),
                        [this](const rpc::CallPtr& call) { return std::make_unique<Renewer>(*this, call); });
    server_->add_unary(std::string(etcdserverpb::Lease::LeaseGrant),
                       [this](const rpc::CallPtr& call, std::string_view) {
                         etcdserverpb::LeaseGrantResponse response;
                         response.set_id(++last_lease_);
                         response.set_ttl(kTtl.count());
                         call->reply(response.SerializeAsString());
                       });
    port_ = server_->listen("127.0.0.1", 0, std::nullopt).value();
    if (starts) start();
  }
  void start() { server_->start(); }
  [[nodiscard]] std::string endpoint() const { return "127.0.0.1:" + std::to_string(port_); }
  [[nodiscard]] int calls() const { return calls_; }

  static constexpr std::chrono::seconds kTtl{1};
  std::atomic<bool> hangs = false;  // these two concern only renewals
  std::atomic<bool> denies = false;

 private:
  struct Renewer final : rpc::StreamHandler {
    Renewer(FakeMember& owner, rpc::CallPtr stream) : member(owner), call(std::move(stream)) {}
    void on_message(std::string_view message) override {
      etcdserverpb::LeaseKeepAliveRequest request;
      ASSERT_TRUE(request.ParseFromString(std::string(message)));
      etcdserverpb::LeaseKeepAliveResponse response;
      response.set_id(request.id());
      response.set_ttl(kTtl.count());
      EXPECT_TRUE(renewed.insert(request.id()).second)
          << "the gRPC proxy of etcd would hold this request back";
      if (member.denies) return call->finish({rpc::Code::kPermissionDenied, "etcdserver: permission denied"});
      if (!member.redirects(call) && !member.hangs) call->send(response.SerializeAsString());
    }
    void on_half_close() override {}
    void on_done() override {}

    FakeMember& member;
    rpc::CallPtr call;
    std::set<std::int64_t> renewed;
  };

  bool redirects(const rpc::CallPtr& call) {
    if (calls_++ >= redirects_ || rpc::find(call->metadata(), "kvd-retries") != "true") return false;
    call->finish({rpc::Code::kUnavailable, "there is no connection available"});
    return true;
  }
  void answer(const rpc::CallPtr& call) {
    if (!redirects(call)) call->reply({});
  }

  const int redirects_;
  std::atomic<int> calls_ = 0;
  std::int64_t last_lease_ = 0;
  std::uint16_t port_ = 0;
  std::unique_ptr<rpc::Server> server_ = rpc::Server::create({.io_threads = 1}, {}, {});
};

constexpr int kAlways = std::numeric_limits<int>::max();

/// A client that waits for a silent endpoint, even only in its destructor, does not finish the test.
Settings settings_with(const auto&... servers) {
  return {.endpoints = {parse_endpoint(servers.endpoint()).value()...},
          .dial_timeout = std::chrono::hours(1),
          .timeout = std::chrono::hours(1)};
}

Until within_limit() {
  return {SteadyTime::clock::now() + raft::testing::kWaitLimit};
}

TEST(Failover, ACallDoesNotWaitForSilentEndpoints) {
  const SilentEndpoint first;
  const SilentEndpoint second;
  const FakeMember member;
  EXPECT_TRUE(Client(settings_with(first, second, member)).put("k", "v", within_limit()));
  EXPECT_EQ(member.calls(), 1);
}

TEST(Failover, StreamsDoNotWaitForASilentEndpoint) {
  const SilentEndpoint silent;
  const FakeMember member;
  Client renewing(settings_with(silent, member));
  EXPECT_TRUE(renew_lease(renewing, 1, std::chrono::hours(1)));
  Client saving(settings_with(silent, member));
  EXPECT_TRUE(SnapshotDownload(saving).next(within_limit()));
  const tools::kvctl::FakeWatchServer server({{{tools::kvctl::created_at(1)}, {}}});
  Client watching(settings_with(silent, server));
  EXPECT_TRUE(Watcher(watching, {.range = {"k"}}).open(within_limit()).value());
}

TEST(Failover, ASlowEndpointIsNotGivenUp) {
  FakeMember slow(0, false);
  const SilentEndpoint silent;
  Client client(settings_with(slow, silent));
  auto written = std::async(std::launch::async, [&] { return client.put("k", "v", within_limit()); });
  EXPECT_TRUE(silent.is_contacted(raft::testing::kWaitLimit));
  slow.start();
  EXPECT_TRUE(written.get());
}

TEST(Failover, ASilentEndpointDoesNotDelayTheRetriesAtAnother) {
  const SilentEndpoint silent;
  const FakeMember for_writes(3);
  EXPECT_TRUE(Client(settings_with(silent, for_writes)).put("k", "v", within_limit()));
  EXPECT_EQ(for_writes.calls(), 4);
  const FakeMember for_renewals(3);
  Client client(settings_with(silent, for_renewals));
  EXPECT_TRUE(renew_lease(client, 1, std::chrono::hours(1)));
  EXPECT_EQ(for_renewals.calls(), 4);
}

TEST(Failover, AStopEndsAnAttemptToConnect) {
  const SilentEndpoint silent;
  Client client(settings_with(silent));
  std::stop_source stop;
  auto read = std::async(std::launch::async, [&] { return client.get("k", {.stop = stop.get_token()}); });
  EXPECT_TRUE(silent.is_contacted(raft::testing::kWaitLimit));
  stop.request_stop();
  EXPECT_EQ(read.get().error().code, ErrorCode::kCancelled);
}

TEST(Failover, OnlyOneOfSeveralHealthyEndpointsIsContacted) {
  const FakeMember member;
  // On an overloaded machine, a healthy member can miss its head start, but not every time.
  bool was_contacted = true;
  for (const Until limit = within_limit(); was_contacted && !limit.is_over();) {
    const SilentEndpoint other;
    Client client(settings_with(member, other));
    ASSERT_TRUE(client.put("k", "v"));
    ASSERT_TRUE(renew_lease(client, 1, std::chrono::hours(1)));
    was_contacted = other.is_contacted();
  }
  EXPECT_FALSE(was_contacted);
}

TEST(Failover, ARenewalThatIsAlwaysRedirectedTimesOut) {
  const FakeMember first(kAlways);
  const FakeMember second(kAlways);
  Client client(settings_with(first, second));
  const SteadyTime began = SteadyTime::clock::now();
  const auto renewed = renew_lease(client, 1, milliseconds(500));
  EXPECT_GE(SteadyTime::clock::now() - began, milliseconds(500));
  EXPECT_TRUE(renewed.error().is_temporary()) << renewed.error().text;
}

TEST(Failover, AllLeasesLeaveAMemberWhoseRenewalsHang) {
  FakeMember first;
  const FakeMember second;
  first.hangs = true;
  Client client(settings_with(first, second));
  std::deque<Lease> leases;
  while (leases.size() < 20) {
    leases.emplace_back(client).tolerate_outages();
    ASSERT_TRUE(leases.back().grant(FakeMember::kTtl));
  }
  const auto after_the_grants = raft::BootClock::now() + FakeMember::kTtl;
  const Until limit = within_limit();
  for (const Lease& lease : leases) {
    while (lease.valid_until() <= after_the_grants && !limit.is_over()) pause_for(milliseconds(2), limit);
    EXPECT_GT(lease.valid_until(), after_the_grants);
  }
  EXPECT_GE(second.calls(), 20);
}

TEST(Failover, RenewalsLeaveAMemberThatDeniesThemAndDoNotRepeatOnAStream) {
  FakeMember first;
  const FakeMember second;
  first.denies = true;
  Client client(settings_with(first, second));
  const Until limit = within_limit();
  // If this process stalls after the refusal, the lease is rightly lost.
  while (second.calls() < 3 && !limit.is_over()) {
    Lease lease(client);
    ASSERT_TRUE(lease.grant(FakeMember::kTtl));
    while (second.calls() < 3 && !limit.is_over() && !lease.lost().stop_requested())
      pause_for(milliseconds(2), limit);
  }
  EXPECT_GE(second.calls(), 3);
}

TEST(Failover, ACallbackThatBlocksDoesNotDelayTheLossOfOtherLeases) {
  FakeMember member;
  member.hangs = true;
  Client client(settings_with(member));
  constexpr int kLeases = 100;
  raft::Latch all_lost(kLeases + 1);
  std::deque<Lease> leases;
  while (leases.size() < kLeases) {
    ASSERT_TRUE(leases.emplace_back(client).on_lost([&all_lost] {
      all_lost.count_down();
      all_lost.wait();
    }));
    ASSERT_TRUE(leases.back().grant(FakeMember::kTtl));
  }
  all_lost.count_down();
  all_lost.wait();
  for (const Lease& lease : leases)
    EXPECT_TRUE(lease.loss_reason().starts_with("the lease could not be renewed in time"));
}

TEST(Failover, CallsGoOnAfterTheLastStreamIdOfAConnection) {
  constexpr int kWrites = 20;
  const FakeMember member;
  Client client(settings_with(member));
  first_stream_id = std::numeric_limits<std::int32_t>::max() - 10;
  int written = 0;
  while (written < kWrites && client.put("k", "v", within_limit())) ++written;
  first_stream_id = 0;
  EXPECT_EQ(written, kWrites);
  EXPECT_EQ(member.calls(), kWrites);
}

}  // namespace
}  // namespace kv::client
