// Decides which web pages and which host names may be used for HTTP requests (ETCD_API.md#json-gateway).
#pragma once

#include <string>
#include <vector>

#include "libkv/export.h"
#include "libkv/rpc/server.h"

namespace kv::api {

/// "*" stands for everything.
struct HttpAccess {
  /// The origins whose web pages may read responses, as browsers send them: "https://example.com:8443". The
  /// others get no CORS headers.
  std::vector<std::string> origins;
  /// The host names and addresses to which requests without TLS may be addressed. This protects a server that
  /// only its own machine can reach from web pages that resolve their own name to its address.
  std::vector<std::string> hosts = {"*"};
};

/// Returns a handler that passes permitted requests to `next`. Answers OPTIONS requests itself, as etcd does.
KV_EXPORT rpc::HttpHandler with_http_access(HttpAccess access, rpc::HttpHandler next);

}  // namespace kv::api
