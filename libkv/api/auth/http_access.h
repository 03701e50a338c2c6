// Decides which web pages and which host names may be used for HTTP requests (ETCD_API.md#json-gateway).
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "libkv/export.h"
#include "libkv/rpc/server.h"

namespace kv::api {

/// "*" stands for everything.
struct HttpAccess {
  /// The foreign origins whose web pages may send requests, as browsers name them:
  /// "https://example.com:8443".
  std::vector<std::string> origins;
  /// The host names and addresses to which requests without TLS may be addressed.
  std::vector<std::string> hosts = {"*"};
  /// Names that are known to be those of this server, like the ones that `hosts` lists.
  std::vector<std::string> own_hosts = {};
};

/// Whether `origin` has the host and the port to which the request is addressed.
bool is_own_origin(std::string_view origin, const rpc::HttpRequest& request);

/// Returns a handler that passes permitted requests to `next`. Answers OPTIONS requests itself, as etcd does.
KV_EXPORT rpc::HttpHandler with_http_access(HttpAccess access, rpc::HttpHandler next);

}  // namespace kv::api
