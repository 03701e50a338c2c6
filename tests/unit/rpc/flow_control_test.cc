// Tests that a call whose response is large, or is not read, delays no other call of its connection.
#include <gtest/gtest.h>

#include "libkv/rpc/grpc/grpc_frame.h"
#include "libkv/rpc/limits.h"
#include "tests/unit/rpc/raw_socket.h"
#include "tests/unit/rpc/support.h"

namespace kv::rpc::test {
namespace {

constexpr std::size_t kWindowBytes = 65535;

/// A client that opens the window of its connection, but not those of its streams: it reads 64 KiB of each.
class LazyClient {
 public:
  explicit LazyClient(const TestServer& server) : socket(server.port) {
    socket.send(h2_preface() + h2_frame(kWindowUpdate, 0, 0, std::string("\x7f\xff\x00\x00", 4)));
  }

  static std::string framed(const std::string& message) {
    const auto prefix = frame_prefix(message.size());
    return std::string(prefix.data(), prefix.size()) + message;
  }
  std::uint32_t start(const std::string& method, const std::string& request,
                      std::uint8_t flags = kEndStream) {
    last_ += 2;
    socket.send(h2_call(last_, "/test.Echo/" + method) + h2_frame(kData, flags, last_, framed(request)));
    return last_;
  }
  bool echoes(const std::string& method, const std::string& text) {
    start(method, text);
    return socket.read_until(framed(text));
  }
  void cancel(std::uint32_t stream) {
    socket.send(h2_frame(kReset, 0, stream, std::string("\0\0\0\x08", 4)));
  }

  RawSocket socket;

 private:
  std::uint32_t last_ = UINT32_MAX;
};

TEST(FlowControl, SmallCallsAndStreamsPassUnreadResponses) {
  TestServer server({.io_threads = 1, .slow_reader_time = std::chrono::hours(1)});
  LazyClient client(server);
  for (int i = 0; i < 40; ++i) client.start("Heavy", "");
  ASSERT_TRUE(client.socket.read_at_least(18 * kWindowBytes));
  EXPECT_TRUE(client.echoes("Unary", "a small call"));
  EXPECT_TRUE(client.echoes("Elsewhere", "a write"));
  EXPECT_TRUE(client.echoes("Chat", "a renewal"));
  EXPECT_EQ(server.made.count(), 18);
}

TEST(FlowControl, StreamsThatAreNotReadDelayNoLargeResponse) {
  TestServer server({.io_threads = 1});
  LazyClient client(server);
  for (int i = 0; i < 8; ++i) client.start("Flood", "4");
  ASSERT_TRUE(client.socket.read_at_least(8 * kWindowBytes));
  client.start("Heavy", "");
  EXPECT_TRUE(client.socket.read_until("hhhhhhhh"));
}

TEST(FlowControl, LargeRequestsWaitForEachOtherAndSmallOnesPassThem) {
  constexpr int kAdmitted = kLargeRequestsBytesMax >> 20U;
  TestServer server({.io_threads = 1, .slow_reader_time = std::chrono::hours(1)});
  Signal answered;
  TestClient client(server.port);
  for (int i = 0; i < 2 * kAdmitted; ++i) {
    client.channel->unary("/test.Echo/Hang", std::string(1 << 20, 'l'), {}, [&](const UnaryResult& result) {
      EXPECT_EQ(result.status, Status{});
      answered.raise();
    });
  }
  for (int round = 1; round <= 2; ++round) {
    ASSERT_TRUE(server.hanging.wait(round * kAdmitted));
    EXPECT_EQ(client.call("Unary", "a small call").response, "a small call");
    const auto calls = server.hung_calls();
    EXPECT_EQ(std::ssize(calls), round * kAdmitted);
    for (const CallPtr& call : calls) call->reply({});
  }
  EXPECT_TRUE(answered.wait(2 * kAdmitted));
}

TEST(FlowControl, ALargeRequestThatIsCanceledMakesRoomForTheNext) {
  TestServer server({.io_threads = 1,
                     .receive_message_bytes_max = kLargeRequestsBytesMax,
                     .slow_reader_time = std::chrono::hours(1)});
  LazyClient client(server);
  const auto prefix = frame_prefix(kLargeRequestsBytesMax);
  const auto begin = [&](std::uint32_t stream) {
    client.socket.send(h2_call(stream, "/test.Echo/Unary") +
                       h2_frame(kData, 0, stream, {prefix.data(), prefix.size()}));
    return h2_frame(kWindowUpdate, 0, stream, "size").substr(0, 9);
  };
  ASSERT_TRUE(client.socket.read_until(begin(1)));
  const std::string second_window = begin(3);
  client.socket.send(h2_frame(kPing, 0, 0, "all read"));
  ASSERT_TRUE(client.socket.read_until("all read"));
  EXPECT_FALSE(client.socket.received.contains(second_window));
  client.cancel(1);
  EXPECT_TRUE(client.socket.read_until(second_window));
}

TEST(FlowControl, ResponsesInPiecesArriveWhole) {
  TestServer server;
  TestClient client(server.port);
  EXPECT_TRUE(client.call("Pieces", "5").response == std::string(5 << 20, 'p'));
  EXPECT_TRUE(server.released.wait());
}

TEST(FlowControl, PiecesAreOnlyMadeWhileTheClientReads) {
  TestServer server({.io_threads = 1});
  LazyClient client(server);
  const std::uint32_t stream = client.start("Pieces", "1000");
  ASSERT_TRUE(client.socket.read_at_least(kWindowBytes));
  EXPECT_TRUE(client.echoes("Unary", "a small call"));
  EXPECT_EQ(server.made.count(), 1);
  client.cancel(stream);
  EXPECT_TRUE(server.released.wait());
}

TEST(FlowControl, ResponsesThatTheClientPutsOffDelayNoOthers) {
  TestServer server({.io_threads = 1, .slow_reader_time = std::chrono::milliseconds(20)});
  LazyClient client(server);
  for (int i = 0; i < 40; ++i) client.start("Heavy", "");
  EXPECT_TRUE(client.socket.read_at_least(40 * kWindowBytes));
  EXPECT_FALSE(server.logged("client-limited"));
}

TEST(FlowControl, AResponseFromOutdatedDataIsKeptInMemory) {
  TestServer server({.io_threads = 1, .slow_reader_time = std::chrono::milliseconds(20)});
  LazyClient client(server);
  const std::uint32_t stream = client.start("Outdated", "8");
  ASSERT_TRUE(server.released.wait());
  client.socket.send(h2_frame(kWindowUpdate, 0, stream, std::string("\x7f\xff\x00\x00", 4)));
  EXPECT_TRUE(client.socket.read_at_least(8U << 20U));
}

TEST(FlowControl, AStalledResponseFromTooMuchOutdatedDataIsGivenUpAndItsConnectionIsKept) {
  TestServer server({.io_threads = 1, .slow_reader_time = std::chrono::milliseconds(20)});
  LazyClient client(server);
  const std::uint32_t stream = client.start("Outdated", "1000");
  EXPECT_TRUE(client.socket.read_until(h2_frame(kReset, 0, stream, std::string("\0\0\0\2", 4))));
  EXPECT_TRUE(server.released.wait());
  EXPECT_TRUE(server.logged("unread_response"));
  EXPECT_TRUE(client.echoes("Unary", "the same connection"));
}

TEST(FlowControl, ResetsOfAnsweredCallsAreNotLimited) {
  TestServer server({.io_threads = 1});
  LazyClient client(server);
  for (int round = 0; round < 3 * kResetBurst / 1000; ++round) {
    std::vector<std::uint32_t> streams;
    streams.reserve(1000);
    for (int i = 0; i < 1000; ++i) streams.push_back(client.start("Chat", "renewal", 0));
    ASSERT_TRUE(client.echoes("Elsewhere", "round " + std::to_string(round)));
    client.socket.received.clear();
    for (const std::uint32_t stream : streams) client.cancel(stream);
  }
  EXPECT_TRUE(client.echoes("Unary", "the same connection"));
  EXPECT_FALSE(server.logged("too_many_resets"));
}

}  // namespace
}  // namespace kv::rpc::test
