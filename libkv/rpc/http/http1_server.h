// HTTP/1.1 on the same port as gRPC.
#pragma once

#include <functional>
#include <memory>

#include "libkv/rpc/server/protocol.h"

namespace kv::rpc {

class ServerConnection;
class ServerWorker;

/// Supports persistent connections. Requests are served one at a time, and pipelined ones wait. `established`
/// is called when the first request is complete.
std::unique_ptr<Protocol> make_http1_server(ServerWorker& worker, ServerConnection& connection, Remote remote,
                                            std::function<void()> established);

}  // namespace kv::rpc
