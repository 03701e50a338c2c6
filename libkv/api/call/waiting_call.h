// The calls Lock and Campaign, which wait until the caller obtains the lock or is elected.
#pragma once

#include <memory>
#include <string_view>

#include "libkv/api/context.h"
#include "libkv/api/locks/queue_waiter.h"

namespace kv::api {

/// Parses a request. Returns false if it has answered the call with an error.
using ParseWaitRequest = bool(const rpc::CallPtr& call, std::string_view bytes, WaitRequest& request);
/// Sends the response.
using AnswerWaitRequest = void(const Context& context, const rpc::CallPtr& call, const WaitRequest& request,
                               const QueueEntry& entry);

/// Creates the handler of a call that waits in a queue. The method is unary, but handled like a stream,
/// because only streams are notified when the client goes away.
std::unique_ptr<rpc::StreamHandler> open_waiting_call(const Context& context, const rpc::CallPtr& call,

                                                      ParseWaitRequest* parse, AnswerWaitRequest* answer);

}  // namespace kv::api
