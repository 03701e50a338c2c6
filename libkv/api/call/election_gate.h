// Delays the calls that require a leader (metadata `hasleader`) during a short election, instead of refusing
// them. etcd's clients would end their watches, and Kubernetes' API server would list everything again.
#pragma once

#include "libkv/api/call/service_context.h"
#include "libkv/rpc/server.h"

namespace kv::api {

/// Both return a handler that runs the given one after KvServer::await_election(), if the call requires it. A
/// call that may be sent elsewhere waits at the gate instead (rerouting.h).
rpc::UnaryHandler after_election(CallContext context, rpc::UnaryHandler handler);
rpc::StreamFactory streams_after_election(CallContext context, rpc::StreamFactory factory);

/// Ends a stream that requires a leader when this member has none, and an election is not about to find one.
/// Its client can then continue at another member. Lasts as long as the returned object.
using LeaderWatch = std::shared_ptr<const std::function<void()>>;
[[nodiscard]] LeaderWatch end_without_leader(CallContext context, const rpc::CallPtr& call);

}  // namespace kv::api
