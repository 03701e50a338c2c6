// The service v3lockpb.Lock (ETCD_API.md#locks-and-elections).
#include <optional>
#include <utility>

#include "libkv/api/audit_log.h"
#include "libkv/api/call/services.h"
#include "libkv/api/call/unary.h"
#include "libkv/api/call/waiting_call.h"
#include "libkv/api/locks/recipe.h"

namespace kv::api {
namespace {

using rpc::CallPtr;

bool read_lock(const CallPtr& call, std::string_view bytes, WaitRequest& wait_request) {
  v3lockpb::LockRequest request;
  if (!parse(call, bytes, request)) return false;
  wait_request = {
      .name = std::move(*request.mutable_name()), .lease = request.lease(), .value = std::nullopt};
  return true;
}

void answer_lock(const Context& context, const CallPtr& call, const WaitRequest& /*request*/,
                 const QueueEntry& entry) {
  auto response = response_at<v3lockpb::LockResponse>(context, entry.acquired_revision);
  response.set_key(entry.key);
  reply(call, response);
}

}  // namespace

std::unique_ptr<rpc::StreamHandler> open_lock(const Context& context, const CallPtr& call,
                                              SharedState& /*state*/) {
  return open_waiting_call(context, call, read_lock, answer_lock);
}

void serve(const Context& context, const CallPtr& call, v3lockpb::UnlockRequest& request) {
  if (request.key().empty()) return refuse(call, empty_key_error());
  const auto answer = [&context, call](const auto& outcome) {
    if (!outcome) return refuse(call, recipe_error(status_of(outcome.error().error)));
    if (!outcome->result) return refuse(call, recipe_error(status_of(outcome->result.error())));
    reply(call, response_at<v3lockpb::UnlockResponse>(context, outcome->revision));
  };
  with_caller(context, call, [&context, call, key = request.key(), answer](Caller caller) {
    write_for(context, *call, DeleteRangeOp{.key = key, .range_end = {}}, answer,
              {.principal = std::move(caller)});
  });
}

}  // namespace kv::api
