#include "libkv/api/auth/http_access.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "libkv/rpc/http/http_text.h"
#include "libraft/base/text.h"
#include "libraft/base/url.h"

namespace kv::api {
namespace {

using rpc::HttpRequest;
using rpc::HttpResponse;

/// Returns the host of "host:port", "[address]:port", or either without a port.
std::string_view host_of(std::string_view authority) {
  if (authority.starts_with('[')) return authority.substr(1, authority.find(']') - 1);
  return authority.substr(0, authority.rfind(':'));
}

bool is_permitted(const std::vector<std::string>& list, std::string_view value) {
  return std::ranges::any_of(
      list, [value](const std::string& one) { return one == "*" || (!value.empty() && one == value); });
}

bool may_use_host(const HttpAccess& access, const HttpRequest& request) {
  if (request.has_tls || access.hosts.empty()) return true;
  const std::string_view authority = rpc::find(request.headers, "host").value_or("");
  return is_permitted(access.hosts, raft::lower_case(std::string(host_of(authority))));
}

rpc::Metadata cors_headers(const HttpAccess& access, const HttpRequest& request) {
  const std::string_view origin = rpc::find(request.headers, "origin").value_or("");
  if (!is_permitted(access.origins, origin)) return {};
  const bool everyone = std::ranges::count(access.origins, "*") != 0;
  rpc::Metadata headers{{"Access-Control-Allow-Headers", "accept, content-type, authorization"},
                        {"Access-Control-Allow-Methods", "POST, GET, OPTIONS, PUT, DELETE"},
                        {"Access-Control-Allow-Origin", everyone ? "*" : std::string(origin)}};
  if (!everyone) headers.emplace_back("Vary", "Origin");
  return headers;
}

/// Libraries for WebSockets send an origin too. A page cannot change the headers of a handshake, so those of
/// a browser are reliable. On this machine, a program that shows pages under another name is not trusted.
bool is_from_websocket_library(const HttpRequest& request) {
  const auto header = [&](std::string_view name) { return rpc::find(request.headers, name).value_or(""); };
  const std::string_view client = host_of(request.client);
  const bool is_local = client.starts_with("127.") || client.starts_with("::ffff:127.") || client == "::1";
  return !header("sec-websocket-key").empty() && !header("user-agent").starts_with("Mozilla/") &&
         (!is_local || !header("x-forwarded-for").empty());
}

/// Browsers name the origin of the page in every POST request and WebSocket handshake, and no other request
/// reaches keys. So programs, probes and their proxies can use any host name.
///
/// An origin that equals the host proves nothing without TLS, because the owner of a page can make its name
/// resolve to this server (DNS rebinding). The name must then be one that no stranger controls.
bool is_from_foreign_page(const HttpAccess& access, const HttpRequest& request) {
  const auto origin = rpc::find(request.headers, "origin");
  if (!origin || is_permitted(access.origins, *origin)) return false;
  // The browser has verified the certificate of a proxy that serves both the page and the API.
  if (origin->starts_with("https://") && rpc::find(request.headers, "sec-fetch-site") == "same-origin")
    return false;
  if (!is_own_origin(*origin, request)) return true;
  raft::Url url;
  url.host = raft::lower_case(std::string(host_of(rpc::find(request.headers, "host").value_or(""))));
  return !request.has_tls && !url.is_address() && std::ranges::count(access.own_hosts, url.host) == 0 &&
         !is_from_websocket_library(request);
}

}  // namespace

/// Many libraries make an origin of the URL that they connect to. Its scheme is not compared: some always use
/// http, and a proxy may have removed TLS.
bool is_own_origin(std::string_view origin, const rpc::HttpRequest& request) {
  const std::size_t scheme_end = origin.find("://");
  std::string_view authority = origin.substr(scheme_end == std::string_view::npos ? 0 : scheme_end + 3);
  if (authority.ends_with('/')) authority.remove_suffix(1);
  const bool has_port = authority.contains(':') && !authority.ends_with(']');
  if (request.has_tls && origin.starts_with("http://") && !has_port) return false;  // port 80, not 443
  const std::string_view host = rpc::find(request.headers, "host").value_or("");
  return !host.empty() && raft::lower_case(std::string(authority)) == raft::lower_case(std::string(host));
}

rpc::HttpHandler with_http_access(HttpAccess access, rpc::HttpHandler next) {
  for (std::string& host : access.hosts) {
    host = raft::lower_case(host.starts_with('[') ? std::string(host_of(host)) : host);
    if (host != "*") access.own_hosts.push_back(host);
  }
  for (std::string& host : access.own_hosts) host = raft::lower_case(host);
  return [access = std::move(access), next = std::move(next)](HttpRequest request,
                                                              std::function<void(HttpResponse)> answer) {
    if (!may_use_host(access, request)) {
      HttpResponse refusal = rpc::plain_response(421);
      refusal.body =
          "The host name of this request is not permitted. Use TLS, or add the name to --host-whitelist.\n";
      return answer(std::move(refusal));
    }
    rpc::Metadata headers = cors_headers(access, request);
    if (request.method == "OPTIONS") {
      return answer({.content_type = {}, .body = {}, .headers = std::move(headers)});
    }
    if (is_from_foreign_page(access, request)) {
      HttpResponse refusal = rpc::plain_response(403);
      refusal.body = "The origin of this request is not permitted. Add it to --cors.\n";
      return answer(std::move(refusal));
    }
    if (headers.empty()) return next(std::move(request), std::move(answer));
    if (request.exchange) request.exchange->added_headers = headers;
    next(std::move(request), [answer = std::move(answer), headers](HttpResponse response) {
      response.headers.insert(response.headers.end(), headers.begin(), headers.end());
      answer(std::move(response));
    });
  };
}

}  // namespace kv::api
