// Calls within the server's process: first what they share with those over HTTP/2, then what they add.
#include <gtest/gtest.h>

#include <future>
#include <thread>

#include "tests/unit/rpc/support.h"

namespace kv::rpc::test {
namespace {

using std::chrono::milliseconds;

enum class Way : std::uint8_t { kHttp2, kIoThread, kOwnThread };

/// A server, and a channel to it.
struct Pair {
  explicit Pair(Way way, ServerOptions options = {.io_threads = 2}) : server(with_way(way, options)) {
    ChannelOptions target{
        .host = "127.0.0.1", .port = server.port, .connect_timeout = raft::testing::kWaitLimit};
    if (way != Way::kHttp2) target.connect_locally = [this] { return server.server->connect_locally(); };
    channel = Channel::connect(*loop, target).value();
  }
  static ServerOptions with_way(Way way, ServerOptions options) {
    if (way != Way::kOwnThread) return options;
    options.never_blocks = [](std::string_view path) {
      return !path.ends_with("Chat") && !path.ends_with("Count") && !path.ends_with("Flood");
    };
    return options;
  }

  [[nodiscard]] UnaryResult call(const std::string& method, std::string request, CallOptions options = {},
                                 const std::stop_token& stop = {}) const {
    return channel->cancellable_call("/test.Echo/" + method, std::move(request), std::move(options), stop);
  }
  [[nodiscard]] std::future<UnaryResult> begin(const std::string& method, const std::string& request = {},
                                               const std::stop_token& stop = {}) const {
    return std::async(std::launch::async, [=, this] { return call(method, request, {}, stop); });
  }

  TestServer server;
  std::unique_ptr<ClientLoop> loop = ClientLoop::create();
  std::shared_ptr<Channel> channel;
};

/// A stream whose client reads nothing after the first message, until `resume` is raised.
struct StalledReader {
  StalledReader(Channel& channel, const std::string& method) {
    StreamEvents events = log.events();
    events.on_message = [this](const std::string& /*message*/) {
      log.messages_seen.raise();
      resume.wait();
    };
    stream = channel.stream("/test.Echo/" + method, {}, std::move(events));
  }

  StreamLog log;
  Signal resume;
  std::shared_ptr<ClientStream> stream;
};

class EveryWay : public ::testing::TestWithParam<Way> {};
INSTANTIATE_TEST_SUITE_P(Calls, EveryWay, ::testing::Values(Way::kHttp2, Way::kIoThread, Way::kOwnThread));

TEST_P(EveryWay, ReturnsResponsesFromAnyThread) {
  const Pair pair(GetParam());
  EXPECT_EQ(pair.call("Unary", "a").response, "a");
  EXPECT_EQ(pair.call("Elsewhere", "b").response, "b");
  EXPECT_EQ(pair.call("Heavy", "").response.size(), 1U << 20U);
  EXPECT_EQ(pair.call("Pieces", "3").response.size(), 3U << 20U);
  EXPECT_EQ(pair.call("Steps", "5 1000").response, "done");
  EXPECT_EQ(pair.call("Count", "a").response, "1");
  EXPECT_EQ(pair.call("Metadata", "", {.metadata = {{"token", "t"}}}).response, "token=t;");
  EXPECT_EQ(pair.call("Fail", "\7no").status, (Status{Code::kPermissionDenied, "no"}));
  EXPECT_EQ(pair.call("Other", "").status,
            (Status{Code::kUnimplemented, "unknown method Other for service test.Echo"}));
}

TEST_P(EveryWay, LimitsTheSizeOfMessages) {
  Pair pair(GetParam(), {.io_threads = 1, .receive_message_bytes_max = 10});
  const Status too_large{Code::kResourceExhausted, "grpc: received message larger than max (11 vs. 10)"};
  EXPECT_TRUE(pair.call("Unary", "0123456789").status.ok());
  EXPECT_EQ(pair.call("Unary", "0123456789a").status, too_large);
  EXPECT_TRUE(pair.server.logged("message_size"));
  StreamLog log;
  pair.channel->stream("/test.Echo/Chat", {}, log.events())->send("0123456789a");
  ASSERT_TRUE(log.done.wait());
  EXPECT_EQ(log.status, too_large);
  for (const char* method : {"Unary", "Pieces"})
    EXPECT_EQ(pair.call(method, "02", {.receive_message_bytes_max = 1}).status.code,
              Code::kResourceExhausted);
  EXPECT_FALSE(pair.call("Unary", "", {.metadata = {{"token", std::string(70000, 't')}}}).status.ok());
}

TEST_P(EveryWay, LetsCallsBeyondTheLimitWait) {
  Pair pair(GetParam(), {.io_threads = 1, .concurrent_streams_max = 1});
  auto first = pair.begin("Hang");
  ASSERT_TRUE(pair.server.hanging.wait());
  EXPECT_EQ(pair.call("Unary", "", {.timeout = milliseconds(20)}).status.code, Code::kDeadlineExceeded);
  auto second = pair.begin("Unary", "b");
  pair.server.hung_calls().at(0)->reply("a");
  EXPECT_EQ(first.get().response, "a");
  EXPECT_EQ(second.get().response, "b");
}

TEST_P(EveryWay, EndsCallsAtTheirDeadlineOrOnRequest) {
  Pair pair(GetParam());
  std::stop_source stop;
  auto result = pair.begin("Hang", "", stop.get_token());
  ASSERT_TRUE(pair.server.hanging.wait());
  stop.request_stop();
  const UnaryResult cancelled = result.get();
  EXPECT_EQ(cancelled.status.code, Code::kCancelled);
  EXPECT_TRUE(cancelled.sent);
  while (!pair.server.hung_calls().at(0)->cancelled()) std::this_thread::yield();
  EXPECT_EQ(pair.call("Hang", "", {.timeout = milliseconds(10)}).status.code, Code::kDeadlineExceeded);
  StreamLog log;
  pair.channel->stream("/test.Echo/Chat", {.timeout = milliseconds(10)}, log.events());
  ASSERT_TRUE(log.done.wait());
  EXPECT_EQ(log.status.code, Code::kDeadlineExceeded);
}

TEST_P(EveryWay, KeepsTheDeadlineWhileTheServerIsBlocked) {
  Signal blocked;
  Signal go_on;
  Pair pair(GetParam(), {.io_threads = 1});
  auto hung = pair.begin("Hang");
  ASSERT_TRUE(pair.server.hanging.wait());
  const CallPtr call = pair.server.hung_calls().at(0);
  call->post([&] {
    blocked.raise();
    go_on.wait();
  });
  ASSERT_TRUE(blocked.wait());
  EXPECT_EQ(pair.call("Heavy", "", {.timeout = milliseconds(10)}).status.code, Code::kDeadlineExceeded);
  go_on.raise();
  call->reply("late");
  EXPECT_EQ(hung.get().response, "late");
}

TEST_P(EveryWay, KeepsTheOrderOfAStream) {
  Pair pair(GetParam());
  StreamLog log;
  const auto stream = pair.channel->stream("/test.Echo/Chat", {}, log.events());
  std::vector<std::string> sent;
  // Together they exceed the limit above which requests wait.
  for (int i = 0; i < 300; ++i) stream->send(sent.emplace_back(std::to_string(i) + std::string(30000, '.')));
  stream->half_close();
  ASSERT_TRUE(log.done.wait());
  EXPECT_EQ(log.status, Status{});
  EXPECT_TRUE(log.messages == sent);
  EXPECT_TRUE(pair.server.done.wait());
}

TEST_P(EveryWay, MakesAProducerWaitForItsReader) {
  Pair pair(GetParam());
  StalledReader reader(*pair.channel, "Flood");
  reader.stream->send("24");
  ASSERT_TRUE(reader.log.messages_seen.wait());
  EXPECT_FALSE(pair.server.done.wait(1, milliseconds(50)));
  reader.resume.raise();
  ASSERT_TRUE(reader.log.done.wait());
  EXPECT_EQ(reader.log.status, Status{});
  EXPECT_EQ(reader.log.messages_seen.count(), 24);
  const std::lock_guard lock(pair.server.mutex);
  EXPECT_LE(pair.server.queued_bytes_max, 6U << 20U);
}

TEST_P(EveryWay, CompletesUnaryCallsAndEndsStreamsInADrain) {
  Pair pair(GetParam());
  StreamLog log;
  pair.channel->stream("/test.Echo/Chat", {}, log.events())->send("a");
  auto result = pair.begin("Hang");
  ASSERT_TRUE(log.messages_seen.wait() && pair.server.hanging.wait());
  std::jthread drain([&] { pair.server.server->drain(raft::testing::kWaitLimit); });
  while (pair.channel->connected()) std::this_thread::yield();
  const UnaryResult refused = pair.call("Unary", "");
  EXPECT_EQ(refused.status.code, Code::kUnavailable);
  EXPECT_FALSE(refused.sent);
  pair.server.hung_calls().at(0)->reply("done");
  EXPECT_EQ(result.get().response, "done");
  ASSERT_TRUE(log.done.wait());
  EXPECT_EQ(log.status, (Status{Code::kUnavailable, "etcdserver: server stopped"}));
}

TEST_P(EveryWay, OutlivesTheServerWithCallsUnderWay) {
  Pair pair(GetParam());
  Signal running;
  std::vector<std::jthread> callers;
  for (const char* method : {"Unary", "Elsewhere", "Heavy", "Pieces", "Hang"}) {
    callers.emplace_back([&, method] {
      UnaryResult result;
      while ((result = pair.call(method, "1")).status.ok()) running.raise();
      EXPECT_EQ(result.status.code, Code::kUnavailable) << method;
    });
  }
  EXPECT_TRUE(running.wait(100) && pair.server.hanging.wait());
  pair.server.server.reset();
  callers.clear();
  pair.server.hung_calls().at(0)->reply("too late");
  EXPECT_FALSE(pair.call("Unary", "").sent);
}

TEST_P(EveryWay, EndsStreamsWithTheClientLoop) {
  Pair pair(GetParam());
  StreamLog before;
  pair.channel->stream("/test.Echo/Chat", {}, before.events())->send("a");
  ASSERT_TRUE(before.messages_seen.wait());
  pair.loop.reset();
  StreamLog after;
  pair.channel->stream("/test.Echo/Chat", {}, after.events());
  for (const StreamLog* log : {&before, &after}) {
    EXPECT_EQ(log->done.count(), 1);
    EXPECT_EQ(log->status.code, Code::kCancelled);
  }
  EXPECT_TRUE(pair.server.done.wait());
}

TEST(LocalCall, BorrowsTheThreadOfItsClientUntilATaskMayBlock) {
  Pair pair(Way::kOwnThread);
  std::jthread client([&] { EXPECT_EQ(pair.call("Hang", "").response, "done"); });
  ASSERT_TRUE(pair.server.hanging.wait());
  const CallPtr call = pair.server.hung_calls().at(0);
  std::string owners;
  const auto note = [&, id = client.get_id()] {
    owners += std::this_thread::get_id() == id ? "client" : "server";
    owners += call->may_block() ? " " : "! ";
  };
  call->post_urgent(note);
  call->post(note);
  call->post_urgent(note);
  call->post([call] { call->reply("done"); });
  client.join();
  EXPECT_EQ(owners, "client! server server ");
}

TEST(LocalCall, LetsOnlyLargeRequestsWaitForLargeOnes) {
  Pair pair(Way::kOwnThread, {.io_threads = 1, .receive_message_bytes_max = 32U << 20U});
  const std::string large(17U << 20U, 'l');
  auto first = pair.begin("Hang", large);
  ASSERT_TRUE(pair.server.hanging.wait());
  EXPECT_FALSE(pair.call("Unary", large, {.timeout = milliseconds(10)}).sent);
  EXPECT_EQ(pair.call("Unary", "small").response, "small");
  auto second = pair.begin("Unary", large);
  pair.server.hung_calls().at(0)->reply("");
  EXPECT_TRUE(first.get().status.ok() && second.get().status.ok());
}

TEST(LocalCall, EndsAStalledStreamWhenItsMemoryIsNeeded) {
  Pair pair(Way::kIoThread,
            {.io_threads = 1, .queued_bytes_max = 1U << 20U, .slow_reader_time = milliseconds(1)});
  StalledReader reader(*pair.channel, "Flood");
  reader.stream->send("100");
  EXPECT_TRUE(pair.server.done.wait());
  EXPECT_TRUE(pair.server.logged("response_memory"));
  reader.resume.raise();
  ASSERT_TRUE(reader.log.done.wait());
  EXPECT_EQ(reader.log.status.code, Code::kInternal);
  EXPECT_LE(reader.log.messages_seen.count(), 1);
}

}  // namespace
}  // namespace kv::rpc::test
