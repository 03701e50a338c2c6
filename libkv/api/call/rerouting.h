// Lets the calls of the API meet the gate of a member that cannot serve (libkv/server/serving/gate.h), if
// their clients are known to repeat them at another member (ETCD_API.md#a-member-that-cannot-serve).
#pragma once

#include <functional>
#include <memory>
#include <string_view>
#include <utility>

#include "libkv/api/call/service_context.h"
#include "libkv/rpc/server.h"
#include "libkv/server/serving/gate.h"

namespace kv::api {

/// Null if the call is never sent elsewhere.
using CallWait = std::shared_ptr<ServingGate::Wait>;

inline bool requires_leader(const rpc::ServerCall& call) {
  return rpc::find(call.metadata(), "hasleader") == "true";
}

/// Describes a call for which there is a gate. `bytes` are kept while it is held.
CallAttempt attempt_of(const rpc::ServerCall& call, std::size_t bytes = 0);

/// Returns the gate if this call may be sent elsewhere, and otherwise null.
ServingGate* gate_for(CallContext context, const rpc::ServerCall& call);

/// Returns a function that ends the call so that its client repeats it at another member. Any thread may call
/// it.
std::function<void()> answer_elsewhere(const rpc::CallPtr& call);

/// Whether a call has to pass admit() before it begins. Cheap while the member serves.
bool needs_admission(CallContext context, const rpc::ServerCall& call, std::string_view request);

/// Calls `begin(request)` later, on the call's thread, or sends the client elsewhere. Requires gate_for().
void admit(CallContext context, const rpc::CallPtr& call, std::string_view request,
           std::function<void(std::string_view)> begin);

/// Sends the client elsewhere if the member cannot serve while the result exists. `send_elsewhere` replaces
/// the answer; it may be null.
[[nodiscard]] CallWait reroute_while_waiting(CallContext context, const rpc::CallPtr& call,
                                             ServingGate::Need need,
                                             std::function<void()> send_elsewhere = nullptr);

/// Returns a callback for a call that waits, and has had no effect so far. It calls `next`, unless the client
/// has been sent elsewhere meanwhile.
template <class Next>
auto unless_rerouted(CallContext context, const rpc::CallPtr& call, Next next,
                     ServingGate::Need need = ServingGate::Need::kState) {
  return [wait = reroute_while_waiting(context, call, need), next = std::move(next)](auto&& result) mutable {
    if (!wait || wait->end()) next(std::forward<decltype(result)>(result));
  };
}

/// Whether the client logs in again before it resumes a stream, so that it needs no valid token.
bool renews_token_for_streams(const rpc::ServerCall& call);

}  // namespace kv::api
