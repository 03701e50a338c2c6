// Continuing a watch: from which revision, at which endpoint, and when it fails.
#include "libkv/client/watcher.h"

#include <gtest/gtest.h>

#include <array>
#include <future>
#include <sstream>
#include <thread>

#include "libkv/client/probe.h"
#include "tests/support/wait_limit.h"
#include "tests/unit/client/fake_watch_server.h"
#include "tools/kvctl/settings.h"

namespace tools::kvctl {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr auto kLater = FakeWatchServer::Start::kLater;
const kv::rpc::Status kNoLeader{kv::rpc::Code::kUnavailable, "etcdserver: no leader"};
const kv::rpc::Status kStopped{kv::rpc::Code::kUnavailable, "etcdserver: server stopped"};

/// A Watcher that is connected to one or more test servers.
class TestWatcher {
 public:
  explicit TestWatcher(const std::vector<const FakeWatchServer*>& servers,
                       WatchOptions options = {.range = {"k", ""}})
      : client_(settings_for(servers)), watcher_(client_, with_notices(std::move(options), notices_)) {}

  /// Returns the revisions of the events in the next response, or the failure as text.
  std::string next(std::chrono::milliseconds timeout = raft::testing::kWaitLimit) {
    const auto response = outcome_of(watcher_.next({std::chrono::steady_clock::now() + timeout}));
    if (!response) return std::to_string(response.error().exit) + " " + response.error().text;
    if (!*response) return "nothing";
    std::string text;
    for (const auto& event : (*response)->events()) {
      text += (text.empty() ? "" : " ") + std::to_string(event.kv().mod_revision());
    }
    return text.empty() ? "progress " + std::to_string((*response)->header().revision()) : text;
  }
  Client& client() { return client_; }
  Watcher& operator*() { return watcher_; }
  [[nodiscard]] std::string notices() const { return notices_.str(); }

 private:
  static Settings settings_for(const std::vector<const FakeWatchServer*>& servers) {
    Settings settings;
    settings.dial_timeout = milliseconds(500);
    for (const FakeWatchServer* server : servers) {
      settings.endpoints.push_back(
          parse_endpoint(server == nullptr ? "127.0.0.1:1" : server->endpoint()).value());
    }
    return settings;
  }

  static WatchOptions with_notices(WatchOptions options, std::ostream& notices) {
    options.notices = &notices;
    return options;
  }

  Client client_;
  std::ostringstream notices_;
  Watcher watcher_;
};

TEST(Watcher, ContinuesAfterTheLastEvent) {
  const FakeWatchServer server(
      {{{created_at(5), puts_at({6, 7})}, kStopped}, {{created_at(9), puts_at({8})}, {}}});
  TestWatcher watch({&server});
  EXPECT_EQ(watch.next(), "6 7");
  EXPECT_EQ(watch.next(), "8");
  ASSERT_EQ(server.received().size(), 2U);
  EXPECT_EQ(server.received()[0].request.start_revision(), 0);
  EXPECT_EQ(server.received()[1].request.start_revision(), 8);
  EXPECT_TRUE(server.received()[0].needs_leader);
  EXPECT_FALSE(server.received()[0].request.fragment());
}

TEST(Watcher, ContinuesAfterTheRevisionOfItsCreation) {
  const FakeWatchServer server({{{created_at(5)}, kStopped}, {{created_at(9), puts_at({6})}, {}}});
  TestWatcher watch({&server});
  EXPECT_EQ(watch.next(), "6");
  EXPECT_EQ(server.received()[1].request.start_revision(), 6);
}

TEST(Watcher, ContinuesAfterAHiddenProgressNotification) {
  const FakeWatchServer server(
      {{{created_at(5), progress_at(8)}, kStopped}, {{created_at(9), puts_at({9})}, {}}});
  TestWatcher watch({&server});
  EXPECT_EQ(watch.next(), "9");
  EXPECT_EQ(server.received()[1].request.start_revision(), 9);
  EXPECT_TRUE(server.received()[0].request.progress_notify());
}

TEST(Watcher, RestartsAtTheStartRevisionIfNoEventWasReceived) {
  const FakeWatchServer server({{{created_at(50)}, kStopped}, {{created_at(50), puts_at({3})}, {}}});
  TestWatcher watch({&server}, {.range = {"k", ""}, .revision = 3});
  EXPECT_EQ(watch.next(), "3");
  EXPECT_EQ(server.received()[1].request.start_revision(), 3);
}

TEST(Watcher, ReturnsEachEventOnce) {
  const FakeWatchServer server(
      {{{created_at(5), puts_at({6}), puts_at({6}), puts_at({6, 7}), puts_at({5})}, {}}});
  TestWatcher watch({&server});
  EXPECT_EQ(watch.next(), "6");
  EXPECT_EQ(watch.next(), "7");
  EXPECT_EQ(watch.next(milliseconds(50)), "nothing");
}

TEST(Watcher, ReturnsRequestedProgressNotifications) {
  const FakeWatchServer server({{{created_at(5), progress_at(5), puts_at({6}), progress_at(9)}, {}}});
  TestWatcher watch({&server}, {.range = {"k", ""}, .progress = true});
  EXPECT_EQ(watch.next(), "progress 5");
  EXPECT_EQ(watch.next(), "6");
  EXPECT_EQ((*watch).next_revision(), 7);
  EXPECT_EQ(watch.next(), "progress 9");
  EXPECT_EQ((*watch).next_revision(), 10);
  EXPECT_TRUE(server.received()[0].request.progress_notify());
}

TEST(Watcher, AllWatchesOfAStreamContinueAtAnotherMember) {
  const auto for_second = [](etcdserverpb::WatchResponse response) {
    response.set_watch_id(1);
    return response;
  };
  const FakeWatchServer first({{{created_at(5), puts_at({6})}, {}}, {{for_second(created_at(8))}, kStopped}});
  FakeWatchServer other(
      {{{created_at(9), puts_at({7})}, {}}, {{for_second(created_at(9)), for_second(puts_at({9}))}, {}}},
      kLater);
  TestWatcher watch({&first, &other});
  EXPECT_EQ(watch.next(), "6");
  Watcher second(watch.client(), {.range = {"k", ""}});
  ASSERT_TRUE(second.open().value());
  other.start();
  EXPECT_EQ(second.next().value().value().events(0).kv().mod_revision(), 9);
  EXPECT_EQ(watch.next(), "7");
  EXPECT_EQ(other.received().at(0).request.start_revision(), 7);
  EXPECT_EQ(other.received().at(1).request.start_revision(), 9);
}

// The full buffer of the first watch holds the event loop until the request for the second one is queued. The
// loop then finds the responses for that watch, and cancels it because its buffer is full too.
TEST(Watcher, ARequestThatAResponseCausesDoesNotOvertakeEarlierOnes) {
  std::vector<StreamScript> scripts(4);  // the server takes one for each cancellation too
  auto& responses = scripts.front().responses;
  responses = {created_at(5), puts_at({6}), created_at(6), puts_at({7})};
  responses[2].set_watch_id(1);
  responses[3].set_watch_id(1);
  const FakeWatchServer server(scripts);
  TestWatcher watch({&server}, {.range = {"k", ""}, .buffer_bytes = 1});
  ASSERT_TRUE((*watch).open().value());
  Watcher second(watch.client(), {.range = {"k", ""}, .buffer_bytes = 1});
  ASSERT_TRUE(second.open().value());
  const Until limit{std::chrono::steady_clock::now() + raft::testing::kWaitLimit};
  while (server.received().size() < scripts.size() && !limit.is_over())
    std::this_thread::sleep_for(milliseconds(2));
  ASSERT_EQ(server.received().size(), scripts.size());
  EXPECT_EQ(server.received().back().request.key(), "") << "the watch was cancelled before it was requested";
}

TEST(Watcher, LeavesAnIsolatedMember) {
  const FakeWatchServer isolated({{{created_at(5)}, kNoLeader}, {{}, kNoLeader}, {{}, kNoLeader}});
  FakeWatchServer other({{{created_at(7), puts_at({6, 7})}, {}}}, kLater);
  TestWatcher watch({&isolated, &other});
  ASSERT_TRUE((*watch).open().value());
  other.start();
  EXPECT_EQ(watch.next(), "6 7");
  EXPECT_EQ(other.received()[0].request.start_revision(), 6);
  EXPECT_NE(watch.notices().find("no leader"), std::string::npos) << watch.notices();
}

TEST(Watcher, FollowsARedirectFromTheRevisionOfTheLastNotification) {
  const kv::rpc::Status redirect{kv::rpc::Code::kUnavailable, "there is no connection available"};
  const FakeWatchServer stalled({{{created_at(5), progress_at(8)}, redirect}});
  FakeWatchServer other({{{created_at(9), puts_at({9})}, {}}}, kLater);
  TestWatcher watch({&stalled, &other});
  ASSERT_TRUE((*watch).open().value());
  other.start();
  EXPECT_EQ(watch.next(), "9");
  EXPECT_TRUE(stalled.received().at(0).accepts_redirects);
  EXPECT_EQ(other.received().at(0).request.start_revision(), 9);
  EXPECT_TRUE(watch.notices().contains("cannot serve")) << watch.notices();
}

// The cases run at the same time, because each takes some seconds.
TEST(Watcher, LeavesASilentServerOnlyIfItCanContinueElsewhere) {
  const StreamScript quiet{{created_at(5), puts_at({6})}, {}};
  const StreamScript later{{created_at(9), puts_at({7})}, {}};
  FakeWatchServer silent({quiet, quiet, quiet});
  silent.ignore_probes();
  const FakeWatchServer idle({quiet});
  FakeWatchServer other({later}, kLater);
  FakeWatchServer unneeded({later}, kLater);
  FakeWatchServer compacted({later}, kLater);
  compacted.compact();
  const auto stays = [](const FakeWatchServer* first, FakeWatchServer* second) {
    TestWatcher watch({first, second});
    EXPECT_EQ(watch.next(), "6");
    if (second != nullptr) second->start();
    EXPECT_EQ(watch.next(kProbeInterval + kProbeTimeout + milliseconds(500)), "nothing");
    EXPECT_EQ(watch.notices(), "");
  };
  const std::array cases = {std::async(std::launch::async, stays, &idle, &unneeded),
                            std::async(std::launch::async, stays, &silent, nullptr),
                            std::async(std::launch::async, stays, &silent, &compacted)};

  TestWatcher watch({&silent, nullptr, &other});
  EXPECT_EQ(watch.next(), "6");
  other.start();
  EXPECT_EQ(watch.next(), "7");
  EXPECT_EQ(other.received().at(0).request.start_revision(), 7);
  EXPECT_TRUE(watch.notices().contains("stopped responding")) << watch.notices();
  for (const auto& one : cases) one.wait();
}

TEST(Watcher, DoesNotTakeItsOwnRequestsForSignsOfLife) {
  FakeWatchServer silent({{{created_at(5), puts_at({6})}, {}}});
  silent.ignore_probes();
  FakeWatchServer other({{{created_at(9), puts_at({7})}, {}}}, kLater);
  TestWatcher watch({&silent, &other});
  EXPECT_EQ(watch.next(), "6");
  other.start();
  std::string events = "nothing";
  const auto limit = std::chrono::steady_clock::now() + raft::testing::kWaitLimit;
  while (events == "nothing" && std::chrono::steady_clock::now() < limit) {
    (*watch).request_progress();
    events = watch.next(kProbeTimeout / 3);
  }
  EXPECT_EQ(events, "7");
}

TEST(Watcher, SkipsUnreachableEndpoints) {
  const FakeWatchServer server({{{created_at(5), puts_at({6})}, {}}});
  TestWatcher watch({nullptr, &server});
  EXPECT_EQ(watch.next(), "6");
  TestWatcher failing({nullptr, nullptr});
  EXPECT_EQ(failing.next().substr(0, 2), "69");
}

TEST(Watcher, ReportsTheOldestAvailableRevision) {
  const FakeWatchServer server({{{created_at(50), compacted_at(40)}, {}}});
  TestWatcher watch({&server}, {.range = {"k", ""}, .revision = 3});
  EXPECT_EQ(watch.next(), "79 revision 3 has been compacted; the oldest available revision is 40");
}

TEST(Watcher, ReportsLostEvents) {
  const FakeWatchServer server(
      {{{created_at(5), puts_at({6})}, kStopped}, {{created_at(50), compacted_at(40)}, {}}});
  TestWatcher watch({&server});
  EXPECT_EQ(watch.next(), "6");
  EXPECT_EQ(watch.next(),
            "79 revision 7 has been compacted; the oldest available revision is 40; the events in between "
            "are lost");
}

TEST(Watcher, DoesNotContinueInAnotherCluster) {
  auto other = created_at(90);
  other.mutable_header()->set_cluster_id(2);
  const FakeWatchServer server({{{created_at(5), puts_at({6})}, kStopped}, {{other, puts_at({91})}, {}}});
  TestWatcher watch({&server});
  EXPECT_EQ(watch.next(), "6");
  EXPECT_EQ(watch.next().substr(0, 2), "76");
}

TEST(Watcher, EndsWhenTheWatchIsRefused) {
  auto refused = created_at(5);
  refused.set_canceled(true);
  refused.set_cancel_reason("rpc error: code = PermissionDenied desc = etcdserver: permission denied");
  const FakeWatchServer server({{{refused}, {}}});
  TestWatcher watch({&server});
  EXPECT_EQ(watch.next().substr(0, 2), "77");
  const FakeWatchServer without({{{}, kv::rpc::Status{kv::rpc::Code::kUnimplemented, "unknown service"}}});
  TestWatcher failing({&without});
  EXPECT_EQ(failing.next(), "76 unknown service");
}

TEST(Watcher, StopsOnRequest) {
  const FakeWatchServer server({{{created_at(5)}, {}}});
  Settings settings;
  settings.endpoints = {parse_endpoint(server.endpoint()).value()};
  Client client(settings);
  std::stop_source stop;
  Watcher watcher(client, {.range = {"k", ""}});
  ASSERT_TRUE(watcher.open().value());
  std::thread stopper([&] { stop.request_stop(); });
  const auto response = watcher.next({.stop = stop.get_token()});
  stopper.join();
  ASSERT_TRUE(response);
  EXPECT_FALSE(response->has_value());
}

TEST(Watcher, ContinuesWhileItIsPolledWithoutWaiting) {
  const FakeWatchServer server({{{created_at(5)}, kStopped}, {{created_at(9), puts_at({6})}, {}}});
  TestWatcher watch({&server});
  const Until limit{std::chrono::steady_clock::now() + raft::testing::kWaitLimit};
  std::string seen = "nothing";
  while (seen == "nothing" && !limit.is_over()) seen = watch.next(milliseconds(0));
  EXPECT_EQ(seen, "6");
  EXPECT_EQ(server.received().size(), 2U);
}

TEST(Watcher, LimitsTheQueueOfResponses) {
  // The server sends more responses than the queue can hold. The connection is not read until there is space,
  // and no response is lost.
  StreamScript script{{created_at(1)}, {}};
  const std::int64_t count = 1024;
  for (std::int64_t i = 2; i < 2 + count; ++i) script.responses.push_back(puts_at({i}));
  const FakeWatchServer server({script});
  TestWatcher watch({&server}, {.range = {"k", ""}, .buffer_bytes = 1000});
  for (std::int64_t i = 2; i < 2 + count; ++i) ASSERT_EQ(watch.next(), std::to_string(i));
}

}  // namespace
}  // namespace tools::kvctl
