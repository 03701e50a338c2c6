// The service etcdserverpb.Lease (ETCD_API.md#lease).
#include <algorithm>
#include <memory>
#include <utility>

#include "libkv/api/call/caller.h"
#include "libkv/api/call/errors.h"
#include "libkv/api/call/services.h"
#include "libkv/api/call/unary.h"
#include "libkv/api/context.h"
#include "libkv/api/kv/convert.h"
#include "libkv/api/kv/encode.h"
#include "libkv/api/kv/reads.h"
#include "libkv/api/kv/sessions.h"
#include "libkv/api/leases/lease_id.h"
#include "libkv/machine/apply/authorize.h"

namespace kv::api {
namespace {

using rpc::CallPtr;

constexpr std::int64_t kLeaseTtlMax = 9000000000;

void propose_lease(const Context& context, const CallPtr& call, Operation operation) {
  write(context, call, std::move(operation), [&context, call](const auto& outcome) {
    if (!outcome) return refuse(call, status_of(outcome.error()));
    if (!outcome->result) return refuse(call, status_of(outcome->result.error()));
    call->reply(encode({context.server.origin(), outcome->revision}, *outcome->result));
  });
}

void fill_current_header(const Context& context, etcdserverpb::ResponseHeader& header) {
  fill_header(context.server.origin(), context.server.local_view().revision(), header);
}

/// Adds the lease's keys to the response. They are read linearizably from this member's state.
void reply_with_keys(const Context& context, const CallPtr& call, const Caller& caller,
                     std::shared_ptr<etcdserverpb::LeaseTimeToLiveResponse> response) {
  context.server.read([&context, call, caller, response = std::move(response)](const auto& view) {
    if (!view) return refuse(call, status_of(view.error()));
    const auto answer = [&context, call, caller, response] {
      if (auto status = lease_access_error(context, caller, response->id(), may_list_lease)) {
        return refuse(call, std::move(*status));
      }
      const auto keys = context.server.leases().read(
          [&](const LeaseTable& table) { return table.keys_of(response->id()); });
      for (const std::string& key : keys) response->add_keys(key);
      reply(call, *response);
    };
    std::size_t bytes = 0;
    const bool is_small = context.server.leases().read([&](const LeaseTable& table) {
      return table.all_keys(
          response->id(), [&](const std::string& key) { return (bytes += key.size()) <= kSmallRead.bytes; });
    });
    is_small ? call->post_urgent(answer) : call->post(answer);
  });
}

}  // namespace

void serve(const Context& context, const CallPtr& call, etcdserverpb::LeaseGrantRequest& request) {
  if (request.ttl() > kLeaseTtlMax) return refuse(call, status_of(ApiError::kLeaseTtlTooLarge));
  LeaseGrantOp op{.lease = request.id(), .ttl = std::max(request.ttl(), context.server.lease_ttl_min())};
  if (op.lease == 0) op.lease = new_lease_id();
  propose_lease(context, call, op);
}

void serve(const Context& context, const CallPtr& call, etcdserverpb::LeaseRevokeRequest& request) {
  propose_lease(context, call, LeaseRevokeOp{request.id()});
}

void serve(const Context& context, const CallPtr& call, etcdserverpb::LeaseTimeToLiveRequest& request) {
  with_caller(context, call,
              [&context, call, id = request.id(), keys = request.keys()](const Caller& caller) {
                if (auto status = access_error(context, caller, Access::kUser))
                  return refuse(call, std::move(*status));
                context.server.time_to_live(id, [&context, call, caller, id, keys](const auto& answer) {
                  if (!answer) return refuse(call, status_of(answer.error()));
                  // shared because the closures below must be copyable
                  auto response = std::make_shared<etcdserverpb::LeaseTimeToLiveResponse>();
                  fill_current_header(context, *response->mutable_header());
                  response->set_id(id);
                  response->set_ttl(answer->ttl);
                  response->set_grantedttl(answer->granted);
                  if (keys && answer->ttl >= 0)
                    return reply_with_keys(context, call, caller, std::move(response));
                  reply(call, *response);
                });
              });
}

void serve(const Context& context, const CallPtr& call, etcdserverpb::LeaseLeasesRequest&) {
  if (context.server.has_diverged()) return refuse(call, status_of(ServerError::kCorrupt));
  const auto answer = [&context, call](const Caller& caller) {
    if (auto status = access_error(context, caller, Access::kUser)) return refuse(call, std::move(*status));
    etcdserverpb::LeaseLeasesResponse response;
    fill_current_header(context, *response.mutable_header());
    for (const std::int64_t id : context.server.lease_ids()) {
      if (auto status = lease_access_error(context, caller, id, may_list_lease)) {
        return refuse(call, std::move(*status));
      }
      response.add_leases()->set_id(id);
    }
    reply(call, response);
  };
  if (context.server.leases().read([](const LeaseTable& table) { return table.size(); }) <= kSmallRead.keys)
    return with_caller(context, call, answer);
  call->post([&context, call, answer] { with_caller(context, call, answer); });
}

}  // namespace kv::api
