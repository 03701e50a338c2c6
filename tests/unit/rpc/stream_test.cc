#include <gtest/gtest.h>

#include "tests/unit/rpc/support.h"

namespace kv::rpc::test {
namespace {

TEST(Stream, TransfersMessagesInOrderInBothDirections) {
  TestServer server;
  TestClient client(server.port);
  StreamLog log;
  auto stream = client.channel->stream("/test.Echo/Chat", {}, log.events());
  constexpr int kMessages = 500;
  for (int i = 0; i < kMessages; ++i) stream->send("message " + std::to_string(i));
  stream->half_close();
  ASSERT_TRUE(log.done.wait());
  EXPECT_EQ(log.status, Status{});
  ASSERT_EQ(log.messages.size(), kMessages);
  for (int i = 0; i < kMessages; ++i) {
    EXPECT_EQ(log.messages[static_cast<std::size_t>(i)], "message " + std::to_string(i));
  }
  EXPECT_TRUE(server.done.wait());
}

TEST(Stream, TransfersMessagesLargerThanTheWindows) {
  TestServer server({.io_threads = 1, .receive_message_bytes_max = 64 << 20});
  TestClient client(server.port);
  StreamLog log;
  auto stream = client.channel->stream("/test.Echo/Chat", {}, log.events());
  const std::string large(20 << 20, 'l');
  stream->send(large);
  stream->send("small");
  stream->half_close();
  ASSERT_TRUE(log.done.wait());
  EXPECT_EQ(log.status, Status{});
  ASSERT_EQ(log.messages.size(), 2U);
  EXPECT_TRUE(log.messages[0] == large);
  EXPECT_EQ(log.messages[1], "small");
}

TEST(Stream, SupportsClientStreaming) {
  TestServer server;
  TestClient client(server.port);
  StreamLog log;
  auto stream = client.channel->stream("/test.Echo/Count", {}, log.events());
  for (int i = 0; i < 7; ++i) stream->send({});
  stream->half_close();
  ASSERT_TRUE(log.done.wait());
  EXPECT_EQ(log.status, Status{});
  EXPECT_EQ(log.messages, std::vector<std::string>{"7"});
}

TEST(Stream, IsRefusedForARetryOnlyBeforeItsFirstResponse) {
  class Refuser final : public StreamHandler {
   public:
    explicit Refuser(CallPtr call) : call_(std::move(call)) {}
    void on_message(std::string_view message) override {
      if (!message.empty()) call_->send(std::string(message));
      call_->finish_for_retry({Code::kAborted, "again"});
    }
    void on_half_close() override {}
    void on_done() override {}

   private:
    const CallPtr call_;
  };
  const auto server = Server::create({.io_threads = 1}, {}, {});
  server->add_stream("/test.Echo/Refuse",
                     [](const CallPtr& call) { return std::make_unique<Refuser>(call); });
  server->add_unary("/test.Echo/Unary", [](const CallPtr& call, std::string_view) {
    call->finish_for_retry({Code::kAborted, "again"});
  });
  const std::uint16_t port = server->listen("127.0.0.1", 0, std::nullopt).value();
  server->start();
  TestClient client(port);
  const auto end_after = [&](const std::string& response) {
    StreamLog log;
    const auto stream = client.channel->stream("/test.Echo/Refuse", {}, log.events());
    stream->send(response);
    EXPECT_TRUE(log.done.wait());
    return log.status;
  };
  EXPECT_EQ(end_after("").code, Code::kUnavailable);
  EXPECT_EQ(end_after("response"), (Status{Code::kAborted, "again"}));
  EXPECT_EQ(client.call("Unary", "").status, (Status{Code::kAborted, "again"}));
}

TEST(Stream, CanLimitItsQueueWithQueuedBytes) {
  TestServer server;
  TestClient client(server.port);
  StreamLog log;
  auto stream = client.channel->stream("/test.Echo/Flood", {}, log.events());
  constexpr int kMebibytes = 64;
  stream->send(std::to_string(kMebibytes));
  ASSERT_TRUE(log.done.wait());
  EXPECT_EQ(log.status, Status{});
  EXPECT_EQ(log.messages.size(), kMebibytes);
  std::lock_guard lock(server.mutex);
  EXPECT_LE(server.queued_bytes_max, 5U << 20);
}

TEST(Stream, ClientsThatStopReadingDoNotBlockOthers) {
  TestServer server;
  TestClient client(server.port);
  StreamLog unread;
  Signal go_on;
  Signal blocked;
  StreamEvents events = unread.events();
  events.on_message = [&](const std::string&) {
    blocked.raise();
    EXPECT_TRUE(go_on.wait());  // blocks the client's event loop, so that it reads no more responses
  };
  auto stream = client.channel->stream("/test.Echo/Flood", {}, std::move(events));
  stream->send("100");
  ASSERT_TRUE(blocked.wait());
  TestClient other(server.port);
  EXPECT_EQ(other.call("Unary", "others are served").response, "others are served");
  {
    std::lock_guard lock(server.mutex);
    EXPECT_LE(server.queued_bytes_max, 5U << 20);
  }
  go_on.raise();
  ASSERT_TRUE(unread.done.wait());
  EXPECT_EQ(unread.status, Status{});
}

TEST(Stream, NotifiesTheHandlerWhenTheClientDisconnects) {
  TestServer server;
  StreamLog log;
  {
    TestClient client(server.port);
    auto stream = client.channel->stream("/test.Echo/Chat", {}, log.events());
    stream->send("one");
    ASSERT_TRUE(log.messages_seen.wait());
  }
  EXPECT_TRUE(log.done.wait());
  EXPECT_TRUE(server.done.wait());
}

TEST(Stream, EndsAtItsDeadline) {
  TestServer server;
  TestClient client(server.port);
  StreamLog log;
  auto stream = client.channel->stream(
      "/test.Echo/Chat", {.timeout = std::chrono::milliseconds(40), .metadata = {}}, log.events());
  ASSERT_TRUE(log.done.wait());
  EXPECT_EQ(log.status, (Status{Code::kDeadlineExceeded, "context deadline exceeded"}));
  EXPECT_TRUE(server.done.wait());
}

TEST(Channel, CompletesOpenCallsAfterItsDestruction) {
  TestServer server;
  TestClient client(server.port);
  Signal answered;
  std::string response;
  client.channel->unary("/test.Echo/Elsewhere", "left behind", {}, [&](UnaryResult result) {
    response = std::move(result.response);
    answered.raise();
  });
  client.channel.reset();
  ASSERT_TRUE(answered.wait());
  EXPECT_EQ(response, "left behind");
}

}  // namespace
}  // namespace kv::rpc::test
