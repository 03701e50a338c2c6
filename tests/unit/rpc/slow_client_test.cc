// Tests on real connections that slow clients lose only what the server needs.
#include <gtest/gtest.h>

#include <list>

#include "tests/unit/rpc/raw_socket.h"
#include "tests/unit/rpc/support.h"

namespace kv::rpc::test::slow_client_test {
namespace {

using namespace std::chrono_literals;

std::string post_of(std::size_t bytes) {
  return "POST /echo HTTP/1.1\r\nHost: x\r\nContent-Length: " + std::to_string(bytes) + "\r\n\r\n";
}

bool is_served(RawSocket& socket) {
  socket.received.clear();
  return socket.send(post_of(2) + "ok") && socket.read_until("POST ok");
}

TEST(SlowClients, AStalledUploadLosesItsMemoryWhenThatIsNeededAndASmallOneDoesNot) {
  TestServer server({.io_threads = 2, .queued_bytes_max = 1U << 20U, .slow_reader_time = 20ms});
  RawSocket modest(server.port);
  modest.send(post_of(4) + "sl");
  RawSocket large(server.port);
  large.send(post_of(2000000) + std::string(1500000, 'u'));
  EXPECT_TRUE(large.read_to_end());
  EXPECT_TRUE(server.logged("request_time"));
  modest.send("ow");
  EXPECT_TRUE(modest.read_until("POST slow"));
}

TEST(SlowClients, WhatAHandlerKeepsOfAStreamedBodyCounts) {
  TestServer server({.io_threads = 1,
                     .queued_bytes_max = 1U << 20U,
                     .slow_reader_time = 20ms,
                     .has_streamed_body = [](std::string_view) { return true; }});
  RawSocket http1(server.port);
  http1.send("POST /keep HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n1\r\nx\r\n");
  EXPECT_TRUE(http1.read_to_end());
  EXPECT_TRUE(server.logged("request_time"));
  RawSocket http2(server.port);
  const std::string head = hpack(":method", "POST") + hpack(":scheme", "http") + hpack(":path", "/keep");
  http2.send(h2_preface() + h2_frame(kHeaders, kEndHeaders, 1, head) + h2_frame(kData, 0, 1, "x"));
  EXPECT_TRUE(http2.read_until(h2_frame(kReset, 0, 1, std::string("\0\0\0\2", 4))));
}

TEST(SlowClients, AnUnreadHttp1ResponseLosesItsMemoryWhenThatIsNeeded) {
  TestServer server({.io_threads = 1, .queued_bytes_max = 1U << 17U, .slow_reader_time = 20ms});
  server.slow_tasks_end.raise();
  RawSocket socket(server.port);
  socket.send("GET /large HTTP/1.1\r\nHost: x\r\n\r\n");
  ASSERT_TRUE(server.made.wait());
  EXPECT_EQ(TestClient(server.port).call("Slow", "").response, "done");
  EXPECT_TRUE(socket.read_to_end());
  EXPECT_TRUE(server.logged("response_memory"));
}

TEST(SlowClients, ANewConnectionDisplacesAnUnusedOneBeforeAnIdleOneAndNeverABusyOne) {
  for (const auto limit : {&ServerOptions::connections_max, &ServerOptions::connections_per_address_max}) {
    ServerOptions options{.io_threads = 2, .slow_reader_time = 0ms};
    options.*limit = 3;
    TestServer server(options);
    TestClient busy(server.port);
    busy.channel->unary("/test.Echo/Hang", "", {}, [](const UnaryResult&) {});
    ASSERT_TRUE(server.hanging.wait());
    RawSocket idle(server.port);
    ASSERT_TRUE(is_served(idle));
    RawSocket unused(server.port);
    unused.send(h2_preface());
    ASSERT_TRUE(unused.read_at_least(1));

    RawSocket first(server.port);
    EXPECT_TRUE(is_served(first));
    EXPECT_TRUE(unused.read_to_end());
    EXPECT_TRUE(is_served(idle));
    RawSocket second(server.port);
    EXPECT_TRUE(is_served(second));
    EXPECT_NE(is_served(first), is_served(idle));
    EXPECT_FALSE(server.hung_calls().front()->cancelled());
  }
}

TEST(SlowClients, AChannelIsNotDisplacedBetweenItsCalls) {
  TestServer server({.io_threads = 1, .connections_max = 1, .slow_reader_time = 1h});
  TestClient client(server.port);
  ASSERT_EQ(client.call("Unary", "first").response, "first");
  EXPECT_TRUE(RawSocket(server.port).read_until("--max-client-connections"));
  EXPECT_EQ(client.call("Unary", "second").response, "second");
}

TEST(SlowClients, AChannelThatHasBeenIdleForLongIsDisplaced) {
  TestServer server({.io_threads = 1, .connections_max = 1, .slow_reader_time = 0ms});
  TestClient leaked(server.port);
  ASSERT_EQ(leaked.call("Unary", "first").response, "first");
  RawSocket next(server.port);
  EXPECT_TRUE(is_served(next));
  EXPECT_TRUE(server.logged("idle_connection"));
}

TEST(SlowClients, AConnectionThatWasUsedLatelyIsNotDisplaced) {
  TestServer server({.io_threads = 1, .connections_max = 1, .slow_reader_time = 1h});
  RawSocket first(server.port);
  ASSERT_TRUE(is_served(first));
  EXPECT_TRUE(RawSocket(server.port).read_until("--max-client-connections"));
  EXPECT_TRUE(is_served(first));
}

TEST(SlicedTasks, AShortOnePassesThoseThatNeverEnd) {
  TestServer server({.io_threads = 1});
  std::list<TestClient> greedy;
  for (int i = 0; i < 8; ++i)
    greedy.emplace_back(server.port).channel->unary("/test.Echo/Steps", "-1 0", {}, [](const UnaryResult&) {
    });
  ASSERT_TRUE(server.slow_tasks.wait(8));
  EXPECT_EQ(TestClient(server.port).call("Steps", "100 0").response, "done");
  EXPECT_EQ(greedy.front().call("Steps", "100 0").response, "done");
  greedy.clear();
  EXPECT_TRUE(server.released.wait(10));
}

TEST(SlicedTasks, ThoseThatTogetherNeedMoreThanAllMemoryComplete) {
  TestServer server({.io_threads = 2, .queued_bytes_max = 1U << 20U});
  Signal answered;
  std::list<TestClient> clients;
  for (int i = 0; i < 12; ++i) {
    if (i % 3 == 0) clients.emplace_back(server.port);
    clients.back().channel->unary("/test.Echo/Steps", "20000 5000", {}, [&](const UnaryResult& result) {
      EXPECT_EQ(result.response, "done");
      answered.raise();
    });
  }
  EXPECT_TRUE(answered.wait(12));
}

}  // namespace
}  // namespace kv::rpc::test::slow_client_test
