#include <gtest/gtest.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <chrono>

#include "libkv/rpc/http/http_get.h"
#include "libkv/rpc/http/http_text.h"
#include "libkv/rpc/http/request_target.h"
#include "libkv/rpc/limits.h"
#include "tests/unit/rpc/raw_socket.h"
#include "tests/unit/rpc/support.h"

namespace kv::rpc::test {
namespace {

/// Sends `request` and returns everything that the server sends until it closes the connection.
std::string answer_to(std::uint16_t port, std::string_view request) {
  RawSocket socket(port);
  socket.send(request);
  EXPECT_TRUE(socket.read_to_end());
  return socket.received;
}

TEST(Http, ServesGetAndPostOnThePortOfGrpc) {
  TestServer server;
  const std::string answer =
      answer_to(server.port, "GET /echo HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n");
  EXPECT_TRUE(answer.starts_with("HTTP/1.1 200 OK\r\nContent-Type: text/plain; charset=utf-8\r\nDate: "))
      << answer;
  EXPECT_TRUE(answer.ends_with(" GMT\r\nContent-Length: 4\r\nX-Test: yes\r\nConnection: close\r\n\r\nGET "))
      << answer;
  EXPECT_TRUE(
      answer_to(server.port,
                "POST /echo HTTP/1.1\r\nHost: x\r\nContent-Length: 4\r\nConnection: close\r\n\r\nbody")
          .ends_with("\r\n\r\nPOST body"));
  TestClient client(server.port);
  EXPECT_EQ(client.call("Unary", "grpc").response, "grpc");
}

TEST(Http, TheTargetCanBeAWholeUrl) {
  TestServer server;
  const std::string answer =
      answer_to(server.port, "GET HTTP://user@x:1/echo HTTP/1.1\r\nHost: y\r\nConnection: close\r\n\r\n");
  EXPECT_TRUE(answer.starts_with("HTTP/1.1 200 OK")) << answer;
}

TEST(Http, PathsAreCleanedByARedirection) {
  const HttpHandler handler = with_clean_paths(
      [](const HttpRequest& request, const auto& answer) { answer({.body = request.target}); });
  const auto outcome = [&](const std::string& target) {
    std::string text;
    handler({.method = "POST", .target = target}, [&](const HttpResponse& response) {
      text = std::to_string(response.status) + " " +
             (response.headers.empty() ? response.body : response.headers.front().second);
    });
    return text;
  };
  EXPECT_EQ(outcome("/"), "200 /");
  EXPECT_EQ(outcome("/a/b/?c=//..%"), "200 /a/b/?c=//..%");
  EXPECT_EQ(outcome("/%61%2F%3f%2561?%62"), "200 /a%2F%3f%2561?b");
  EXPECT_EQ(outcome("//a/./b//?c=d"), "307 /a/b/?c=d");
  EXPECT_EQ(outcome("/a/../../b/c/.."), "307 /b");
  EXPECT_EQ(outcome("/.."), "307 /");
  EXPECT_EQ(outcome("//\\a"), "307 /%5ca");
  for (const char* invalid : {"", "a", "*", "/%", "/%6", "/%zz"})
    EXPECT_EQ(outcome(invalid), "400 Bad Request\n") << invalid;
}

TEST(Http, ResponsesInPiecesHaveTheAddedHeaders) {
  TestServer server;
  const std::string answer =
      answer_to(server.port, "GET /pieces HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n");
  EXPECT_TRUE(answer.contains("\r\nX-Test: yes\r\nX-Added: yes\r\n")) << answer;
}

TEST(Http, SupportsPersistentConnectionsAndPipelining) {
  TestServer server;
  RawSocket socket(server.port);
  socket.send("GET /echo HTTP/1.1\r\nHost: x\r\n\r\nGET /nothing HTTP/1.1\r\nHost: x\r\n\r\n");
  ASSERT_TRUE(socket.read_until("404 Not Found"));
  EXPECT_LT(socket.received.find("200 OK"), socket.received.find("404 Not Found"));
  socket.send(
      "POST /echo HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n2\r\nde\r\n0\r\n\r\n");
  EXPECT_TRUE(socket.read_until("POST abcde"));
}

TEST(Http, SendsNoBodyForHead) {
  TestServer server;
  const std::string answer =
      answer_to(server.port, "HEAD /large HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n");
  EXPECT_TRUE(answer.contains("Content-Length: 1048576\r\n"));
  EXPECT_TRUE(answer.ends_with("\r\n\r\n"));
}

TEST(Http, SendsLargeResponses) {
  TestServer server;
  EXPECT_GT(answer_to(server.port, "GET /large HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n").size(),
            1U << 20);
}

TEST(Http, SendsContinueIfTheClientExpectsIt) {
  TestServer server;
  RawSocket socket(server.port);
  socket.send("POST /echo HTTP/1.1\r\nHost: x\r\nExpect: 100-continue\r\nContent-Length: 2\r\n\r\n");
  ASSERT_TRUE(socket.read_until("HTTP/1.1 100 Continue\r\n\r\n"));
  socket.send("ok");
  EXPECT_TRUE(socket.read_until("POST ok"));
}

TEST(Http, SendsContinueForARequestThatHadToWaitForTheNextTurn) {
  auto server = Server::create({.io_threads = 1}, {}, {});
  server->set_http([](const HttpRequest& request, const auto& answer) {
    const auto end_of_turn = std::chrono::steady_clock::now() + kTimeSlice;
    while (std::chrono::steady_clock::now() < end_of_turn) continue;
    answer({.body = request.method + " " + request.body});
  });
  const auto port = server->listen("127.0.0.1", 0, std::nullopt);
  ASSERT_TRUE(port);
  server->start();
  RawSocket socket(*port);
  socket.send("GET / HTTP/1.1\r\n\r\nPOST / HTTP/1.1\r\nExpect: 100-continue\r\nContent-Length: 2\r\n\r\n");
  ASSERT_TRUE(socket.read_until("HTTP/1.1 100 Continue\r\n\r\n")) << socket.received;
  socket.send("ok");
  EXPECT_TRUE(socket.read_until("POST ok"));
}

TEST(Http, RefusesBadRequests) {
  TestServer server({.io_threads = 1, .http_body_bytes_max = 100});
  EXPECT_TRUE(answer_to(server.port, "nonsense\r\n\r\n").starts_with("HTTP/1.1 400 "));
  EXPECT_TRUE(answer_to(server.port, "GET / HTTP/9.9\r\n\r\n").starts_with("HTTP/1.1 400 "));
  EXPECT_TRUE(answer_to(server.port, "POST /echo HTTP/1.1\r\nHost: x\r\nContent-Length: 101\r\n\r\n" +
                                         std::string(101, 'b'))
                  .starts_with("HTTP/1.1 413 "));
  EXPECT_TRUE(answer_to(server.port, "GET / HTTP/1.1\r\nX: " + std::string(20000, 'x') + "\r\n\r\n")
                  .starts_with("HTTP/1.1 431 "));
  TestClient client(server.port);
  EXPECT_EQ(client.call("Unary", "next").response, "next");
}

TEST(Http, AnswersManyPipelinedRequestsWithoutAHandler) {
  auto server = Server::create({.io_threads = 1}, {}, {});
  const auto port = server->listen("127.0.0.1", 0, std::nullopt);
  ASSERT_TRUE(port);
  server->start();
  std::string requests;
  for (int i = 0; i < 5000; ++i) requests += "GET / HTTP/1.1\r\n\r\n";
  requests += "GET / HTTP/1.1\r\nConnection: close\r\n\r\n";
  EXPECT_TRUE(answer_to(*port, requests).ends_with("Connection: close\r\n\r\n404 page not found\n"));
}

TEST(Http, ClosesConnectionsWithIncompleteRequests) {
  TestServer server({.io_threads = 1, .handshake_timeout = std::chrono::milliseconds(100)});
  EXPECT_EQ(answer_to(server.port, "GET / HTTP/1.1\r\nHost: x\r\n"), "");
}

TEST(Http, ServesPlainRequestsOverHttp2) {
  TestServer server;
  RawSocket socket(server.port);
  const std::string block = hpack(":method", "GET") + hpack(":scheme", "http") + hpack(":path", "/echo") +
                            hpack(":authority", "test");
  socket.send(h2_preface() + h2_frame(kHeaders, kEndStream | kEndHeaders, 1, block));
  EXPECT_TRUE(socket.read_until("GET "));
}

TEST(Http, HeadGetsNoBodyOverHttp2) {
  TestServer server;
  RawSocket socket(server.port);
  const auto request = [](std::uint32_t stream, std::string_view method) {
    return h2_frame(kHeaders, kEndStream | kEndHeaders, stream,
                    hpack(":method", method) + hpack(":scheme", "http") + hpack(":path", "/echo") +
                        hpack(":authority", "test"));
  };
  socket.send(h2_preface() + request(1, "HEAD") + request(3, "GET"));
  ASSERT_TRUE(socket.read_until("GET "));
  EXPECT_FALSE(socket.received.contains("HEAD "));
}

TEST(Http, FormatsAndParsesDates) {
  const std::chrono::sys_seconds leap_day(std::chrono::seconds(1835440799));
  EXPECT_EQ(format_http_date(leap_day), "Tue, 29 Feb 2028 12:39:59 GMT");
  EXPECT_EQ(parse_http_date(format_http_date(leap_day)), leap_day);
  for (const char* text : {"", "Tue, 29 Feb 2028 12:39:59 UTC", "Mon, 29 Feb 2028 12:39:59 GMT",
                           "Tue, 30 Feb 2028 12:39:59 GMT", "Tue, 29 Fib 2028 12:39:59 GMT",
                           "Tue, 29 Feb 2028 12:39:60 GMT", "Tuesday, 29-Feb-28 12:39:59 GMT"}) {
    EXPECT_EQ(parse_http_date(text), std::nullopt) << text;
  }
}

TEST(HttpGet, ReturnsThePageAndTheTimeOfTheServer) {
  TestServer server;
  const ChannelOptions options{.host = "127.0.0.1", .port = server.port};
  const auto before = std::chrono::floor<std::chrono::seconds>(std::chrono::system_clock::now());
  const auto page = http_get(options, "/large");
  ASSERT_TRUE(page) << page.error().text();
  EXPECT_EQ(page->status, 200);
  EXPECT_EQ(page->body.size(), 1U << 20U);
  ASSERT_TRUE(page->date);
  EXPECT_GE(*page->date, before);
  EXPECT_LE(*page->date, std::chrono::system_clock::now());
  EXPECT_EQ(http_get(options, "/nothing")->status, 404);
}

TEST(HttpGet, FailsIfThereIsNoCompleteResponse) {
  TestServer server;
  const std::uint16_t port = server.port;
  server.server.reset();
  const auto page = http_get({.host = "127.0.0.1", .port = port}, "/echo");
  ASSERT_FALSE(page);
  EXPECT_EQ(page.error().code, raft::ErrorCode::kUnavailable);
}

TEST(HttpGet, WaitsOnlyUntilTheTimeLimit) {
  const int listener = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  sockaddr_in address{
      .sin_family = AF_INET, .sin_port = 0, .sin_addr = {htonl(INADDR_LOOPBACK)}, .sin_zero = {}};
  socklen_t size = sizeof(address);
  auto* const generic = reinterpret_cast<sockaddr*>(&address);
  ASSERT_EQ(::bind(listener, generic, size) + ::listen(listener, 1) + ::getsockname(listener, generic, &size),
            0);
  const auto page = http_get({.host = "127.0.0.1",
                              .port = ntohs(address.sin_port),
                              .connect_timeout = std::chrono::milliseconds(50)},
                             "/metrics");
  ::close(listener);
  ASSERT_FALSE(page);
  EXPECT_EQ(page.error().what, "the server did not respond in time");
}

}  // namespace
}  // namespace kv::rpc::test
