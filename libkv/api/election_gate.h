// Delays the calls that require a leader (metadata `hasleader`) during a short election, instead of refusing
// them. etcd's clients would end their watches, and Kubernetes' API server would list everything again.
#pragma once

#include "libkv/api/context.h"
#include "libkv/rpc/server.h"

namespace kv::api {

/// Both return a handler that runs the given one after KvServer::await_election(), if the call requires it.
rpc::UnaryHandler after_election(const Context& context, rpc::UnaryHandler handler);
rpc::StreamFactory streams_after_election(const Context& context, rpc::StreamFactory factory);

}  // namespace kv::api
