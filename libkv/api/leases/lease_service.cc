// The service etcdserverpb.Lease (ETCD_API.md#lease).
#include <openssl/rand.h>

#include <algorithm>
#include <limits>
#include <utility>

#include "libkv/api/call/caller.h"
#include "libkv/api/call/errors.h"
#include "libkv/api/call/rerouting.h"
#include "libkv/api/call/service_context.h"
#include "libkv/api/call/services.h"
#include "libkv/api/call/unary.h"
#include "libkv/api/kv/encode.h"
#include "libkv/api/kv/reads.h"
#include "libkv/api/kv/sessions.h"
#include "libkv/machine/apply/authorize.h"

namespace kv::api {
namespace {

using rpc::CallPtr;

constexpr std::int64_t kLeaseTtlMax = 9000000000;

void propose_lease(LeaseContext context, const CallPtr& call, Operation operation,
                   const HasKeys& has_keys = {}) {
  const auto answer = [context, call](const Outcome& outcome) {
    call->reply(encode({context.state().origin(), outcome.revision}, *outcome.result));
  };
  write(context, call, std::move(operation), on_success(call, answer), has_keys);
}

/// Adds the lease's keys to the response. They are read linearizably from this member's state.
void reply_with_keys(LeaseContext context, const CallPtr& call,
                     etcdserverpb::LeaseTimeToLiveResponse response) {
  auto when_current = [context, call, response = std::move(response)](const auto& view) {
    if (!view) return refuse(call, status_of(view.error()));
    const auto list_keys = [context, call, response](const Caller& caller) {
      if (auto status = lease_access_error(context, caller, response.id(), may_list_lease)) {
        return refuse(call, std::move(*status));
      }
      // The keys are the last field. They are not copied into the message, as they may be very many.
      std::string encoded = response.SerializeAsString();
      context.reads().leases().read([&](const LeaseTable& table) {
        return table.all_keys(response.id(), [&encoded](const std::string& key) {
          encoded.append(nested_prefix(etcdserverpb::LeaseTimeToLiveResponse::kKeysFieldNumber, key.size()))
              .append(key);
          return true;
        });
      });
      call->reply(std::move(encoded));
    };
    const auto answer = [context, call, list_keys, lease = response.id()] {
      with_caller(context, call, list_keys, lease_has_keys(context, lease));
    };
    std::size_t bytes = 0;
    const bool is_small = context.reads().leases().read([&](const LeaseTable& table) {
      return table.all_keys(
          response.id(), [&](const std::string& key) { return (bytes += key.size()) <= kSmallRead.bytes; });
    });
    is_small ? call->post_urgent(answer) : call->post(answer);
  };
  context.reads().read(unless_rerouted(context, call, std::move(when_current)));
}

}  // namespace

std::int64_t new_lease_id() {
  std::int64_t id = 0;
  // With 17 decimal digits or more, the tools cannot take it for a hexadecimal ID.
  while (id < 10'000'000'000'000'000) {
    if (RAND_bytes(reinterpret_cast<unsigned char*>(&id), sizeof(id)) != 1) return 0;
    id &= std::numeric_limits<std::int64_t>::max();
  }
  return id;
}

void serve(LeaseContext context, const CallPtr& call, etcdserverpb::LeaseGrantRequest& request) {
  if (request.ttl() > kLeaseTtlMax) return refuse(call, status_of(errors::kLeaseTtlTooLarge));
  LeaseGrantOp op{.lease = request.id(),
                  .ttl = std::max(request.ttl(), context.lease_times().lease_ttl_min())};
  if (op.lease == 0) op.lease = new_lease_id();
  propose_lease(context, call, op);
}

void serve(LeaseContext context, const CallPtr& call, etcdserverpb::LeaseRevokeRequest& request) {
  propose_lease(context, call, LeaseRevokeOp{request.id()}, lease_has_keys(context, request.id()));
}

void serve(LeaseContext context, const CallPtr& call, const etcdserverpb::LeaseTimeToLiveRequest& request,
           const Caller& caller) {
  if (auto status = access_error(context, caller, Access::kUser)) return refuse(call, std::move(*status));
  const std::int64_t id = request.id();
  const auto when_answered = [context, call, id, keys = request.keys()](const auto& answer) {
    if (!answer) return refuse(call, status_of(answer.error()));
    auto response =
        response_at<etcdserverpb::LeaseTimeToLiveResponse>(context, context.reads().local_view().revision());
    response.set_id(id);
    response.set_ttl(answer->ttl);
    response.set_grantedttl(answer->granted);
    if (keys && answer->ttl >= 0) return reply_with_keys(context, call, std::move(response));
    reply(call, response);
  };
  context.lease_times().time_to_live(
      id, unless_rerouted(context, call, when_answered, ServingGate::Need::kLeader));
}

void serve(LeaseContext context, const CallPtr& call, etcdserverpb::LeaseLeasesRequest&) {
  if (context.state().has_diverged()) return refuse(call, status_of(ServerError::kCorrupt));
  const auto answer = [context, call](const Caller& caller) {
    if (auto status = access_error(context, caller, Access::kUser)) return refuse(call, std::move(*status));
    auto response =
        response_at<etcdserverpb::LeaseLeasesResponse>(context, context.reads().local_view().revision());
    for (const std::int64_t id : context.lease_times().lease_ids()) {
      if (auto status = lease_access_error(context, caller, id, may_list_lease)) {
        return refuse(call, std::move(*status));
      }
      response.add_leases()->set_id(id);
    }
    reply(call, response);
  };
  const auto has_keys = [context] {
    return std::ranges::any_of(context.lease_times().lease_ids(),
                               [&](std::int64_t id) { return lease_has_keys(context, id)(); });
  };
  const auto admit = [context, call, answer, has_keys] { with_caller(context, call, answer, has_keys); };
  const auto count = context.reads().leases().read([](const LeaseTable& table) { return table.size(); });
  count <= kSmallRead.keys ? admit() : call->post(admit);
}

}  // namespace kv::api
