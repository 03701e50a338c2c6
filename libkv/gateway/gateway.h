// etcd's JSON gateway: every method of the API as a POST request under /v3 (ETCD_API.md#json-gateway).
#pragma once

#include <cstddef>
#include <string_view>

#include "libkv/export.h"
#include "libkv/rpc/server.h"

namespace kv::gateway {

struct GatewayOptions {
  std::size_t message_bytes_max = 2097152;  ///< maximum size of a request message in protobuf's binary format
};

/// Returns a handler that serves all paths under /v3, /v3beta and /v3alpha with the methods that are
/// registered at `server`, and passes other requests to `fallback`. `server` must outlive the handler.
KV_EXPORT rpc::HttpHandler with_gateway(const rpc::Server& server, GatewayOptions options,
                                        rpc::HttpHandler fallback);

/// For rpc::ServerOptions::has_streamed_body, so that the gateway serves each message of a watch or of
/// renewals when it arrives.
KV_EXPORT bool has_streamed_body(std::string_view target);

}  // namespace kv::gateway
