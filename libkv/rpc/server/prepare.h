// Lets the owner of a server learn in advance whether it can start.
#pragma once

#include "libkv/export.h"
#include "libkv/rpc/server.h"
#include "libraft/base/result.h"

namespace kv::rpc {

/// Acquires the threads and event loops of a server from Server::create(), so that start() cannot fail.
/// listen() does so too. A server that is started without them refuses connect_locally().
KV_EXPORT raft::Result<void> prepare(Server& server);

}  // namespace kv::rpc
