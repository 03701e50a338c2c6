#include "libkv/api/auth/http_access.h"

#include <gtest/gtest.h>

#include "tests/unit/api/fake_exchange.h"

namespace kv::api {
namespace {

rpc::HttpResponse ask(const HttpAccess& access, rpc::HttpRequest request) {
  rpc::HttpResponse response;
  const auto handler = with_http_access(
      access, [](const rpc::HttpRequest&, const auto& answer) { answer({.body = "served", .headers = {}}); });
  handler(std::move(request), [&](rpc::HttpResponse answer) { response = std::move(answer); });
  return response;
}

rpc::HttpRequest request_from(const std::string& origin, const std::string& method = "POST") {
  return {.method = method, .target = "/", .body = {}, .headers = {{"origin", origin}}};
}

std::string allowed_origin(const rpc::Metadata& headers) {
  return std::string(rpc::find(headers, "Access-Control-Allow-Origin").value_or("none"));
}

TEST(HttpAccess, ByDefaultThereAreNoCorsHeaders) {
  EXPECT_TRUE(ask({}, request_from("https://a.example")).headers.empty());
  const auto preflight = ask({}, request_from("https://a.example", "OPTIONS"));
  EXPECT_EQ(preflight.status, 200);
  EXPECT_EQ(preflight.body, "");
  EXPECT_TRUE(preflight.headers.empty());
}

TEST(HttpAccess, OnlyPermittedOriginsGetCorsHeaders) {
  const HttpAccess access{.origins = {"https://a.example", "https://b.example"}};
  EXPECT_EQ(allowed_origin(ask(access, request_from("https://b.example")).headers), "https://b.example");
  EXPECT_EQ(allowed_origin(ask(access, request_from("https://b.example", "OPTIONS")).headers),
            "https://b.example");
  for (const char* const other : {"", "http://a.example", "https://a.example:1", "https://a.example.org"}) {
    const auto response = ask(access, request_from(other));
    EXPECT_EQ(response.status, 403) << other;
    EXPECT_TRUE(response.headers.empty()) << other;
  }
  EXPECT_EQ(allowed_origin(ask({.origins = {"*"}}, request_from("https://c.example")).headers), "*");
}

TEST(HttpAccess, APageCannotPassForTheServerUnderANameOfItsOwn) {
  const auto status = [](const std::string& host, rpc::Metadata more = {},
                         const char* client = "127.0.0.1:1") {
    more.emplace_back("host", host);
    more.emplace_back("origin", "http://" + host);
    return ask({.own_hosts = {"Kvd.example"}},
               {.method = "POST", .target = "/", .body = {}, .headers = std::move(more), .client = client})
        .status;
  };
  for (const char* const own : {"localhost:2379", "127.0.0.1:2379", "[::1]:2379", "kvd.example:2379"})
    EXPECT_EQ(status(own), 200) << own;
  for (const char* const foreign : {"page.example:2379", "127.0.0.1.example", "localhost.example", "*"})
    EXPECT_EQ(status(foreign), 403) << foreign;
  EXPECT_EQ(status("page.example", {{"x-forwarded-for", "10.0.0.9"}}, "10.0.0.9:1"), 403);
  EXPECT_EQ(status("page.example", {{"sec-websocket-key", "a"}}), 403);
  EXPECT_EQ(status("page.example", {{"sec-websocket-key", "a"}, {"user-agent", "Mozilla/5.0"}}, "10.0.0.9:1"),
            403);
  EXPECT_EQ(status("service", {{"sec-websocket-key", "a"}}, "10.0.0.9:1"), 200);
  EXPECT_EQ(status("service", {{"sec-websocket-key", "a"}, {"x-forwarded-for", "10.0.0.9"}}), 200);
}

TEST(HttpAccess, ProgramsAndProxiesCanUseAnyName) {
  const auto status = [](rpc::Metadata headers) {
    return ask({}, {.method = "POST", .target = "/", .body = {}, .headers = std::move(headers)}).status;
  };
  EXPECT_EQ(status({{"host", "proxy.example"}}), 200);
  EXPECT_EQ(
      status({{"host", "upstream"}, {"origin", "https://ui.example"}, {"sec-fetch-site", "same-origin"}}),
      200);
  EXPECT_EQ(status({{"host", "upstream"}, {"origin", "https://ui.example"}, {"sec-fetch-site", "same-site"}}),
            403);
}

TEST(HttpAccess, ResponsesInPiecesHaveCorsHeaders) {
  const auto exchange = std::make_shared<testing::FakeExchange>();
  const auto handler = with_http_access(
      {.origins = {"*"}}, [](const rpc::HttpRequest& request, const auto&) { request.exchange->begin({}); });
  rpc::HttpRequest request = request_from("https://a.example");
  request.exchange = exchange;
  handler(std::move(request), [](const rpc::HttpResponse&) {});
  EXPECT_EQ(allowed_origin(exchange->added_headers), "*");
}

TEST(HttpAccess, WithoutTlsTheHostMustBePermitted) {
  const HttpAccess access{.hosts = {"Good.example", "127.0.0.1", "[::1]", "::2"}};
  const auto status = [&access](const std::string& host, bool tls = false) {
    return ask(access,
               {.method = "GET", .target = "/", .body = {}, .headers = {{"host", host}}, .has_tls = tls})
        .status;
  };
  for (const char* const host :
       {"good.example", "good.EXAMPLE:2379", "127.0.0.1:1", "[::1]:2379", "[::1]", "[::2]:1"})
    EXPECT_EQ(status(host), 200) << host;
  for (const char* const host : {"", ":2379", "bad.example", "good.example.org", "[", "[::3]:1", "127.0.0.2"})
    EXPECT_EQ(status(host), 421) << host;
  EXPECT_EQ(status("bad.example", true), 200);
}

}  // namespace
}  // namespace kv::api
