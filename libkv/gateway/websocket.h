// Carries a call of the gateway over a WebSocket (RFC 6455, ETCD_API.md#websocket).
#pragma once

#include <expected>
#include <memory>

#include "libkv/gateway/framing.h"
#include "libkv/rpc/server.h"

namespace kv::gateway {

[[nodiscard]] bool asks_for_websocket(const rpc::HttpRequest& request);

/// Completes the handshake, and turns `request` into the POST request that it stands for, with the client's
/// token and a body that continues. The error is the response that refuses the handshake.
///
/// Browsers do not apply CORS to WebSockets. So a page of a foreign origin is refused here, unless
/// rpc::HttpExchange::added_headers has the CORS header that admits it.
[[nodiscard]] std::expected<std::unique_ptr<Framing>, rpc::HttpResponse> accept_websocket(
    rpc::HttpRequest& request);

}  // namespace kv::gateway
