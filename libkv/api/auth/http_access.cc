#include "libkv/api/auth/http_access.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "libkv/rpc/http/http_text.h"
#include "libraft/base/text.h"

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

}  // namespace

rpc::HttpHandler with_http_access(HttpAccess access, rpc::HttpHandler next) {
  for (std::string& host : access.hosts) {
    host = raft::lower_case(host.starts_with('[') ? std::string(host_of(host)) : host);
  }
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
    if (headers.empty()) return next(std::move(request), std::move(answer));
    if (request.exchange) request.exchange->added_headers = headers;
    next(std::move(request), [answer = std::move(answer), headers](HttpResponse response) {
      response.headers.insert(response.headers.end(), headers.begin(), headers.end());
      answer(std::move(response));
    });
  };
}

}  // namespace kv::api
