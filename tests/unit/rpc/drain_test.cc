#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <future>
#include <optional>

#include "libkv/rpc/http2/h2_session.h"
#include "tests/support/descriptor_limit.h"
#include "tests/support/temporary_directory.h"
#include "tests/support/wait_limit.h"
#include "tests/unit/rpc/raw_socket.h"
#include "tests/unit/rpc/support.h"

namespace kv::rpc::test {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

TEST(Drain, CompletesUnaryCallsAndEndsStreams) {
  TestServer server;
  TestClient client(server.port);
  Signal answered;
  UnaryResult outcome;
  client.channel->unary("/test.Echo/Hang", "", {}, [&](UnaryResult result) {
    outcome = std::move(result);
    answered.raise();
  });
  StreamLog log;
  auto stream = client.channel->stream("/test.Echo/Chat", {}, log.events());
  stream->send("one");
  ASSERT_TRUE(log.messages_seen.wait());
  ASSERT_TRUE(server.hanging.wait());
  auto drained = std::async(std::launch::async, [&] { server.server->drain(seconds(20)); });
  server.hung_calls().front()->reply("answered in time");
  ASSERT_TRUE(answered.wait());
  EXPECT_EQ(outcome.status, Status{});
  EXPECT_EQ(outcome.response, "answered in time");
  ASSERT_TRUE(log.done.wait());
  EXPECT_EQ(log.status, (Status{Code::kUnavailable, "etcdserver: server stopped"}));
  ASSERT_EQ(drained.wait_for(raft::testing::kWaitLimit), std::future_status::ready);
  EXPECT_FALSE(client.channel->connected());
  const UnaryResult refused = client.call("Unary", "late");
  EXPECT_EQ(refused.status.code, Code::kUnavailable);
  EXPECT_FALSE(refused.sent);
}

TEST(Drain, CompletesHttpRequestsThatAskForIt) {
  std::promise<std::function<void(HttpResponse)>> asked;
  auto server = Server::create({.io_threads = 1}, {}, {});
  server->set_http([&asked](const HttpRequest& request, const auto& answer) {
    request.exchange->delay_stop();
    asked.set_value(answer);
  });
  const auto port = server->listen("127.0.0.1", 0, std::nullopt);
  ASSERT_TRUE(port);
  server->start();
  RawSocket client(*port);
  ASSERT_TRUE(client.send("GET / HTTP/1.1\r\nhost: a\r\n\r\n"));
  const auto answer = asked.get_future().get();
  auto drained = std::async(std::launch::async, [&] { server->drain(seconds(60)); });
  EXPECT_EQ(drained.wait_for(milliseconds(100)), std::future_status::timeout);
  answer({.body = "answered in time", .headers = {}});
  EXPECT_TRUE(client.read_until("answered in time"));
}

TEST(Drain, EndsCallsAfterTheTimeLimit) {
  TestServer server;
  TestClient client(server.port);
  Signal answered;
  Status status;
  client.channel->unary("/test.Echo/Hang", "", {}, [&](UnaryResult result) {
    status = result.status;
    answered.raise();
  });
  ASSERT_TRUE(server.hanging.wait());
  server.server->drain(milliseconds(50));
  ASSERT_TRUE(answered.wait());
  EXPECT_EQ(status, (Status{Code::kUnavailable, "etcdserver: server stopped"}));
}

TEST(Drain, RefusesNewConnections) {
  TestServer server;
  server.server->drain(milliseconds(50));
  auto loop = ClientLoop::create();
  EXPECT_FALSE(Channel::connect(*loop, {.host = "127.0.0.1", .port = server.port}));
}

TEST(Listen, ErrorsContainTheAddressInUse) {
  TestServer first;
  auto second = Server::create({.io_threads = 1}, {}, {});
  const auto bound = second->listen("127.0.0.1", first.port, std::nullopt);
  ASSERT_FALSE(bound);
  EXPECT_EQ(bound.error().code, raft::ErrorCode::kUnavailable);
  EXPECT_EQ(bound.error().where, "127.0.0.1:" + std::to_string(first.port));
}

TEST(Listen, PeersOfUnixSocketsAreIdentifiedByTheirProcess) {
  const raft::testing::TemporaryDirectory directory;
  const std::string path = directory.path() + "/socket";
  auto server = Server::create({.io_threads = 1}, {}, {});
  server->add_unary("/test/Peer",
                    [](const CallPtr& call, std::string_view) { call->reply(std::string(call->peer())); });
  ASSERT_TRUE(server->listen_unix(path, std::nullopt));
  server->start();
  auto loop = ClientLoop::create();
  const auto channel =
      Channel::connect(*loop, {.unix_path = path, .connect_timeout = raft::testing::kWaitLimit});
  ASSERT_TRUE(channel) << channel.error().text();
  EXPECT_EQ((*channel)->call("/test/Peer", "", {}).response,
            "unix:uid=" + std::to_string(getuid()) + ",pid=" + std::to_string(getpid()));
  server->drain(milliseconds(50));
  EXPECT_FALSE(std::filesystem::exists(path));
}

TEST(Listen, AcceptsWaitingClientsWhenDescriptorsAreAvailableAgain) {
  Signal said;
  auto server = Server::create({.io_threads = 1}, {}, [&said](raft::LogLevel, std::string_view line) {
    if (line.starts_with("event=accept-failed error=\"Too many open files\"")) said.raise();
  });
  const auto port = server->listen("127.0.0.1", 0, std::nullopt);
  ASSERT_TRUE(port);
  server->start();
  std::optional<raft::testing::DescriptorLimit> few(1);
  RawSocket client(*port);
  EXPECT_TRUE(said.wait());
  few.reset();
  EXPECT_TRUE(client.send("GET / HTTP/1.1\r\nhost: a\r\n\r\n"));
  EXPECT_TRUE(client.read_until("404"));
}

TEST(Limits, LeavesTheDescriptorsAboveTheLimitFree) {
  const int next = dup(0);  // the accepted socket gets a higher number
  close(next);
  TestServer server({.io_threads = 1, .descriptors_max = next});
  RawSocket client(server.port);
  EXPECT_TRUE(client.read_to_end());
  EXPECT_TRUE(parse_h2_refusal(client.received).value_or("").starts_with("too many open files"));
  EXPECT_TRUE(server.logged("event=connections-refused address=127.0.0.1:"));
}

TEST(Limits, RefusesConnectionsBeyondTheMaximum) {
  TestServer server({.io_threads = 1, .connections_max = 1});
  TestClient client(server.port);
  EXPECT_EQ(client.call("Unary", "in").response, "in");
  auto loop = ClientLoop::create();
  const auto refused = Channel::connect(*loop, {.host = "127.0.0.1", .port = server.port});
  ASSERT_FALSE(refused);
  EXPECT_TRUE(refused.error().text().contains("the limit of 1 client connections")) << refused.error().text();
  EXPECT_EQ(client.call("Unary", "still in").response, "still in");
}

TEST(Limits, RefusesConnectionsBeyondTheMaximumForAnAddress) {
  TestServer server({.io_threads = 1, .connections_per_address_max = 1});
  {
    TestClient client(server.port);
    EXPECT_EQ(client.call("Unary", "in").response, "in");
    RawSocket refused(server.port);
    EXPECT_TRUE(refused.read_to_end());
    EXPECT_TRUE(server.logged("the limit of 1 client connections from one address is reached"));
  }
  // There is room again as soon as the server has noticed that the connection was closed.
  const auto limit = std::chrono::steady_clock::now() + raft::testing::kWaitLimit;
  std::string received;
  while (!received.starts_with("HTTP/") && std::chrono::steady_clock::now() < limit) {
    RawSocket next(server.port);
    next.send("GET / HTTP/1.1\r\nConnection: close\r\n\r\n");
    next.read_to_end();
    received = next.received;
  }
  EXPECT_TRUE(received.starts_with("HTTP/"));
}

TEST(Limits, QueuesCallsBeyondTheServersConcurrentStreams) {
  TestServer server({.io_threads = 1, .concurrent_streams_max = 3});
  TestClient client(server.port);
  Signal answered;
  constexpr int kCalls = 50;
  for (int i = 0; i < kCalls; ++i) {
    client.channel->unary("/test.Echo/Elsewhere", "x", {}, [&](UnaryResult result) {
      EXPECT_EQ(result.status, Status{});
      answered.raise();
    });
  }
  EXPECT_TRUE(answered.wait(kCalls));
}

TEST(Keepalive, ConnectionsThatRespondToPingsAreKept) {
  TestServer server(
      {.io_threads = 1, .keepalive_interval = milliseconds(20), .keepalive_timeout = milliseconds(5000)});
  TestClient client(server.port);
  StreamLog log;
  auto stream =
      client.channel->stream("/test.Echo/Chat", {.timeout = milliseconds(300), .metadata = {}}, log.events());
  ASSERT_TRUE(log.done.wait());
  EXPECT_TRUE(client.channel->connected());
  EXPECT_EQ(client.call("Unary", "alive").response, "alive");
}

}  // namespace
}  // namespace kv::rpc::test
