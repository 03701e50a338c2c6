// Tests invalid and malicious input from unknown clients. After each test, the server must still serve other
// clients.
#include <gtest/gtest.h>

#include "libkv/rpc/http/request_head.h"
#include "tests/unit/rpc/raw_socket.h"
#include "tests/unit/rpc/support.h"

namespace kv::rpc::test {
namespace {

using std::chrono::milliseconds;

class HostileClientTest : public testing::Test {
 protected:
  HostileClientTest() : server({.io_threads = 1, .handshake_timeout = milliseconds(300)}) {}
  ~HostileClientTest() override {
    TestClient client(server.port);
    EXPECT_EQ(client.call("Unary", "next").response, "next");
  }

  /// Sends `bytes` and expects the server to close the connection.
  void expect_closed(std::string_view bytes) {
    RawSocket socket(server.port);
    socket.send(bytes);
    EXPECT_TRUE(socket.read_to_end());
  }

  TestServer server;
};

TEST_F(HostileClientTest, SilentConnectionsAreClosedAfterTheHandshakeTimeout) {
  expect_closed("");
}

TEST_F(HostileClientTest, IncompletePrefacesAreClosedAfterTheHandshakeTimeout) {
  expect_closed("PRI * HTTP/2.0\r\n\r\n");
}

TEST_F(HostileClientTest, InvalidPrefacesAreTreatedAsHttp1) {
  RawSocket socket(server.port);
  socket.send("PRI * HTTP/2.0\r\n\r\nXX\r\n\r\n");
  EXPECT_TRUE(socket.read_to_end());
  EXPECT_TRUE(socket.received.starts_with("HTTP/1.1 400 ")) << socket.received;
}

TEST_F(HostileClientTest, RandomBytesAreTreatedAsHttp1) {
  RawSocket socket(server.port);
  socket.send("\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03");
  EXPECT_TRUE(socket.read_to_end());
}

TEST_F(HostileClientTest, PrefaceWithoutSettingsIsClosed) {
  expect_closed("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + h2_frame(kPing, 0, 0, "12345678"));
}

TEST_F(HostileClientTest, FramesWithAWrongLengthAreClosed) {
  expect_closed(h2_preface() + std::string("\xff\xff\xff\x00\x00\x00\x00\x00\x01", 9) + "short");
  expect_closed(h2_preface() + h2_frame(kPing, 0, 0, "seven.."));
  expect_closed(h2_preface() + h2_frame(kSettings, 0, 0, "seven.."));
  expect_closed(h2_preface() + h2_frame(kWindowUpdate, 0, 0, "12345"));
}

TEST_F(HostileClientTest, DataOnStreamZeroIsClosed) {
  expect_closed(h2_preface() + h2_frame(kData, 0, 0, "data"));
}

TEST_F(HostileClientTest, DataOnAnIdleStreamIsClosed) {
  expect_closed(h2_preface() + h2_frame(kData, 0, 5, "data"));
}

TEST_F(HostileClientTest, EvenStreamIdsAreClosed) {
  expect_closed(h2_preface() + h2_call(2, "/test.Echo/Unary"));
}

TEST_F(HostileClientTest, BrokenHeaderCompressionIsClosed) {
  expect_closed(h2_preface() + h2_frame(kHeaders, kEndHeaders, 1, "\xff\xff\xff\xff\xff\xff\xff\xff"));
}

TEST_F(HostileClientTest, WindowOverflowIsClosed) {
  const std::string most = h2_frame(kWindowUpdate, 0, 0, "\x7f\xff\xff\xff");
  expect_closed(h2_preface() + most + most);
}

TEST_F(HostileClientTest, FloodsOfEmptyDataFramesEndWithGoaway) {
  RawSocket socket(server.port);
  const std::string empty = h2_frame(kData, 0, 1, "");
  std::string bytes = h2_preface() + h2_call(1, "/test.Echo/Hang");
  for (int i = 0; i < 30000; ++i) bytes += empty;
  socket.send(bytes);
  EXPECT_TRUE(socket.read_until("too_many_empty_frames"));
}

TEST_F(HostileClientTest, HeadersAboveTheLimitAreRefusedWithAStatus) {
  TestClient client(server.port);
  CallOptions options;
  for (int i = 0; i < 10; ++i) options.metadata.emplace_back("x-large", std::string(7000, 'x'));
  const UnaryResult result = client.call("Unary", "", options);
  EXPECT_EQ(result.status.code, Code::kResourceExhausted);
  EXPECT_TRUE(result.status.message.starts_with("grpc: header list larger than max ("))
      << result.status.message;
  EXPECT_EQ(client.call("Unary", "same connection").response, "same connection");
}

TEST(BinaryMetadata, EachValueCountsAsAHeader) {
  RequestHead head;
  head.add(std::string(1024, 'x') + "-bin", std::string(1000, ','));
  EXPECT_TRUE(head.too_large());
  EXPECT_LT(head.metadata().size(), 64U);
}

/// Sends one DATA frame with END_STREAM as the request of a call, and expects a response that consists of a
/// single HEADERS frame. The status in it is compressed, so it is not checked.
void expect_trailers_only(TestServer& server, std::string_view body) {
  RawSocket socket(server.port);
  socket.send(h2_preface() + h2_call(1, "/test.Echo/Unary") + h2_frame(kData, kEndStream, 1, body));
  // A HEADERS frame with END_STREAM and END_HEADERS on stream 1.
  EXPECT_TRUE(socket.read_until(std::string("\x01\x05\x00\x00\x00\x01", 6)));
}

TEST_F(HostileClientTest, MalformedMessagesAreRefusedWithAStatus) {
  expect_trailers_only(server, std::string("\0\0\0\0\x0a", 5) + "half");        // shorter than announced
  expect_trailers_only(server, std::string("\0\0", 2));                         // incomplete prefix
  expect_trailers_only(server, "");                                             // no message
  expect_trailers_only(server, std::string("\0\xff\xff\xff\xff", 5) + "4GiB");  // larger than permitted
  expect_trailers_only(server, std::string("\x07\0\0\0\0", 5));                 // invalid flag
  expect_trailers_only(server, std::string("\x01\0\0\0\x01x", 6));  // compressed, but without grpc-encoding
}

TEST_F(HostileClientTest, ConnectionsThatBreakOffWithinAFrameAreClosedAndCallNothing) {
  const std::string head = h2_preface() + h2_call(1, "/test.Echo/Hang");
  const std::string data = h2_frame(kData, kEndStream, 1, std::string("\0\0\0\0\x07", 5) + "request");
  for (std::size_t length = 1; length < data.size(); ++length) {
    RawSocket(server.port).send(head + data.substr(0, length));
    RawSocket socket(server.port);
    socket.send(head + data.substr(0, length));
    socket.end();
    EXPECT_TRUE(socket.read_to_end()) << length;
  }
  EXPECT_EQ(server.hanging.count(), 0);
  RawSocket whole(server.port);
  whole.send(head + data);
  EXPECT_TRUE(server.hanging.wait());
}

TEST_F(HostileClientTest, ClientsThatNeverReadDoNotBlockOthers) {
  RawSocket socket(server.port);
  const std::string window(h2_frame(kWindowUpdate, 0, 0, std::string("\x7f\xff\x00\x00", 4)));
  const std::string settings = h2_frame(kSettings, 0, 0, std::string("\0\4\x7f\xff\xff\xff", 6));
  socket.send("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + settings + window);
  constexpr std::size_t kPieceBytes = 16384;
  const std::string body = std::string("\0\0\x08\0\0", 5) + std::string(1 << 19, 'm');
  for (std::uint32_t stream = 1; stream < 16; stream += 2) {
    std::string call = h2_call(stream, "/test.Echo/Unary");
    for (std::size_t at = 0; at < body.size(); at += kPieceBytes) {
      const bool last = at + kPieceBytes >= body.size();
      call += h2_frame(kData, last ? kEndStream : 0, stream, std::string_view(body).substr(at, kPieceBytes));
    }
    EXPECT_TRUE(socket.send(call));
  }
  TestClient client(server.port);
  EXPECT_EQ(client.call("Unary", "others").response, "others");
}

std::string heavy_calls(std::uint32_t first_stream, int count) {
  std::string calls;
  for (std::uint32_t stream = first_stream; count > 0; stream += 2, --count) {
    calls += h2_call(stream, "/test.Echo/Heavy") +
             h2_frame(kData, kEndStream, stream, std::string("\0\0\0\0\0", 5));
  }
  return calls;
}

constexpr int kHeavyCalls = 1000;
// The number of responses of the method Heavy that fit into the send queue of a connection, and the one that
// exceeds it.
constexpr int kHeavyQueuedMax = 16 + 1;

/// The server must not produce responses for clients that do not read them, as this would take memory and
/// delay other clients.
TEST_F(HostileClientTest, NoResponsesAreProducedForClientsThatNeverRead) {
  RawSocket socket(server.port);
  socket.send(h2_preface() + heavy_calls(1, kHeavyCalls));
  ASSERT_TRUE(server.made.wait(kHeavyQueuedMax));
  TestClient client(server.port);  // served by the same thread
  for (int i = 0; i < 100; ++i) EXPECT_EQ(client.call("Unary", "others").response, "others");
  EXPECT_EQ(server.made.count(), kHeavyQueuedMax);
}

/// The client writes more than the buffers of both sockets hold, and only then reads.
TEST_F(HostileClientTest, RequestsAreReadWhileTheSocketAcceptsNoOutput) {
  RawSocket socket(server.port);
  const std::string window(h2_frame(kWindowUpdate, 0, 0, std::string("\x7f\xff\x00\x00", 4)));
  const std::string settings = h2_frame(kSettings, 0, 0, std::string("\0\4\x7f\xff\xff\xff", 6));
  socket.send("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + settings + window + heavy_calls(1, 15));
  ASSERT_TRUE(server.made.wait(15));
  constexpr std::uint8_t kUnknownType = 0xf0;
  const std::string ignored = h2_frame(kUnknownType, 0, 0, std::string(16384, 'x'));
  for (int i = 0; i < 2000; ++i) ASSERT_TRUE(socket.send(ignored));
  socket.send(h2_call(31, "/test.Echo/Hang") + h2_frame(kData, kEndStream, 31, std::string(5, '\0')));
  EXPECT_TRUE(server.hanging.wait());
  EXPECT_TRUE(socket.read_at_least(15U << 20U));
}

/// Others must be served while the requests of one client are, and it must get all responses when it reads.
TEST_F(HostileClientTest, PipelinedRequestsWaitForAClientThatDoesNotRead) {
  constexpr int kRequests = 100;
  RawSocket socket(server.port);
  std::string requests;
  for (int i = 0; i < kRequests; ++i) requests += "GET /large HTTP/1.1\r\nHost: x\r\n\r\n";
  socket.send(requests);
  ASSERT_TRUE(server.made.wait());
  TestClient client(server.port);
  for (int i = 0; i < 100; ++i) EXPECT_EQ(client.call("Unary", "others").response, "others");
  EXPECT_LT(server.made.count(), kRequests / 2) << "the buffers of the sockets take a few";
  EXPECT_TRUE(socket.read_at_least(kRequests << 20U));
  EXPECT_EQ(server.made.count(), kRequests);
}

TEST_F(HostileClientTest, PlainHttp2RequestsWaitForAClientThatDoesNotRead) {
  const std::string get = hpack(":method", "GET") + hpack(":scheme", "http") + hpack(":path", "/large") +
                          hpack(":authority", "x");
  std::string requests = h2_preface();
  for (std::uint32_t i = 0; i < kHeavyCalls; ++i) {
    requests += h2_frame(kHeaders, kEndStream | kEndHeaders, 2 * i + 1, get);
  }
  RawSocket socket(server.port);
  socket.send(requests);
  ASSERT_TRUE(server.made.wait(kHeavyQueuedMax));
  TestClient client(server.port);
  for (int i = 0; i < 100; ++i) EXPECT_EQ(client.call("Unary", "others").response, "others");
  EXPECT_LT(server.made.count(), 10 * kHeavyQueuedMax) << "some are made before the first is queued";
}

TEST(SlowReaders, LoseTheirCallsWhileTheirResponsesKeepOthersWaiting) {
  TestServer server({.io_threads = 1, .queued_bytes_max = 1 << 19, .slow_reader_time = milliseconds(100)});
  server.slow_tasks_end.raise();
  RawSocket socket(server.port);
  socket.send(h2_preface() + heavy_calls(1, 1));
  ASSERT_TRUE(server.made.wait());
  TestClient client(server.port);
  EXPECT_EQ(client.call("Slow", "").response, "done");
  EXPECT_TRUE(server.logged("response_memory"));
  EXPECT_TRUE(socket.read_until(h2_frame(kReset, 0, 1, std::string("\0\0\0\2", 4))));
}

TEST_F(HostileClientTest, NoResponsesAreProducedForResetStreams) {
  RawSocket socket(server.port);
  constexpr std::uint32_t kKept = kHeavyQueuedMax + 15;
  std::string calls = h2_preface() + heavy_calls(1, kHeavyCalls);
  for (std::uint32_t call = kKept; call < kHeavyCalls; ++call) {
    calls += h2_frame(kReset, 0, 2 * call + 1, std::string("\0\0\0\x08", 4));
  }
  socket.send(calls + h2_frame(kPing, 0, 0, "all read"));
  ASSERT_TRUE(socket.read_until("all read"));
  const std::string wide = std::string("\x7f\xff\x00\x00", 4);
  std::string windows = h2_frame(kWindowUpdate, 0, 0, wide);
  for (std::uint32_t call = 0; call < kKept; ++call) {
    windows += h2_frame(kWindowUpdate, 0, 2 * call + 1, wide);
  }
  socket.send(windows);
  EXPECT_TRUE(socket.read_at_least(kKept << 20U));
  TestClient client(server.port);
  EXPECT_EQ(client.call("Unary", "others").response, "others");
  EXPECT_EQ(server.made.count(), kKept);
}

TEST_F(HostileClientTest, DeferredResponsesAreSentWhenTheClientReads) {
  Signal answered;  // outlives the client's calls
  TestClient client(server.port);
  for (int i = 0; i < 200; ++i) {
    client.channel->unary("/test.Echo/Heavy", "", {}, [&answered](UnaryResult result) {
      EXPECT_EQ(result.response.size(), 1U << 20U);
      answered.raise();
    });
  }
  EXPECT_TRUE(answered.wait(200));
}

TEST_F(HostileClientTest, MalformedBodiesAndTrailersReachNoHandler) {
  const auto post = [](const std::string& fields) {
    return h2_frame(kHeaders, kEndHeaders, 1,
                    hpack(":method", "POST") + hpack(":scheme", "http") + hpack(":path", "/echo") + fields);
  };
  const auto length = [](std::string_view value) { return hpack("content-length", value); };
  const auto trailers = [](std::string_view name) {
    return h2_frame(kHeaders, kEndHeaders | kEndStream, 1, hpack(name, "x"));
  };
  const std::string body = h2_frame(kData, kEndStream, 1, std::string(5, '\0'));
  const std::string misplaced = h2_frame(kHeaders, kEndHeaders, 1, hpack("note", "x"));
  const std::vector<std::string> requests{
      post(length("4")) + body,     post(length("6")) + body,
      post(length("five")) + body,  post(length("4") + length("5")) + body,
      post("") + misplaced + body,  post("") + trailers(":path"),
      post("") + trailers("Upper"), h2_call(1, "/test.Echo/Hang") + misplaced + body};
  for (const std::string& request : requests) {
    RawSocket socket(server.port);
    socket.send(h2_preface() + request);
    EXPECT_TRUE(socket.read_until(h2_frame(kReset, 0, 1, std::string("\0\0\0\1", 4))))
        << testing::PrintToString(request);
  }
  RawSocket socket(server.port);
  socket.send(h2_preface() + post(length("2")) + h2_frame(kData, 0, 1, "ok") + trailers("note"));
  EXPECT_TRUE(socket.read_until("POST ok"));
  EXPECT_EQ(server.made.count() + server.hanging.count(), 1);
}

TEST_F(HostileClientTest, ASkippedStreamEndsTheConnectionAndLateTrailersDoNot) {
  RawSocket socket(server.port);
  socket.send(h2_preface() + h2_call(1, "/test.Echo/Unknown"));
  ASSERT_TRUE(socket.read_until(h2_frame(kReset, 0, 1, std::string(4, '\0'))));
  const std::string message("\0\0\0\0\2ok", 7);
  socket.send(h2_call(5, "/test.Echo/Unary") +
              h2_frame(kHeaders, kEndHeaders | kEndStream, 1, hpack("note", "x")) +
              h2_frame(kData, kEndStream, 5, message));
  ASSERT_TRUE(socket.read_until(message));
  socket.send(h2_call(3, "/test.Echo/Unary"));
  EXPECT_TRUE(socket.read_until(h2_frame(kGoaway, 0, 0, std::string("\0\0\0\5\0\0\0\1", 8))));
  EXPECT_TRUE(socket.read_to_end());
}

TEST_F(HostileClientTest, MalformedHeadersOnlyResetTheirStream) {
  const std::string method = hpack(":method", "POST");
  const std::string scheme = hpack(":scheme", "http");
  const std::string path = hpack(":path", "/test.Echo/Unary");
  const std::string grpc = hpack("content-type", "application/grpc");
  const std::vector<std::string> blocks{
      method + scheme + grpc,                                        // no path
      method + method + scheme + path + grpc,                        // duplicate pseudo-header
      method + scheme + grpc + path,                                 // pseudo-header after a regular one
      method + scheme + path + hpack(":status", "200") + grpc,       // only allowed in responses
      method + scheme + path + grpc + hpack("Upper", "x"),           // upper case letter
      method + scheme + path + grpc + hpack("", "x"),                // empty name
      method + scheme + path + grpc + hpack("x", "a\r\nb: c"),       // header injection
      method + scheme + path + grpc + hpack("connection", "close"),  // only allowed in HTTP/1.1
      method + scheme + path + grpc + hpack("te", "chunked"),        // only "trailers" is allowed
      hpack(":method", "PO ST") + scheme + path + grpc,              // method is not a token
      method + scheme + hpack(":path", "/a\n") + grpc,               // invalid path
  };
  RawSocket socket(server.port);
  std::string bytes = h2_preface();
  std::uint32_t stream = 1;
  for (const std::string& block : blocks) {
    bytes += h2_frame(kHeaders, kEndStream | kEndHeaders, stream, block);
    stream += 2;
  }
  socket.send(bytes);
  for (std::uint32_t reset = 1; reset < stream; reset += 2) {
    EXPECT_TRUE(socket.read_until(h2_frame(kReset, 0, reset, std::string("\0\0\0\1", 4)))) << reset;
  }
  socket.send(h2_call(stream, "/test.Echo/Unary") +
              h2_frame(kData, kEndStream, stream, std::string("\0\0\0\0\2ok", 7)));
  EXPECT_TRUE(socket.read_until(std::string("\0\0\0\0\2ok", 7)));
}

}  // namespace
}  // namespace kv::rpc::test
