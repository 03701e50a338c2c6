#include "libkv/api/locks/recipe.h"

#include <algorithm>
#include <utility>

#include "libkv/api/audit_log.h"
#include "libkv/api/call/services.h"
#include "libkv/api/call/unary.h"
#include "libkv/machine/apply/authorize.h"

namespace kv::api {

RangeOp range_of_oldest(const std::string& name) {
  // '0' is the byte that follows '/'.
  return {.key = name + '/',
          .range_end = name + '0',
          .limit = 1,
          .sort_order = SortOrder::kAscend,
          .sort_target = SortTarget::kCreate};
}

TxnOp if_created_at(const std::string& key, std::int64_t revision, Op step) {
  TxnOp txn;
  txn.compares.push_back({.target = Compare::Target::kCreate, .key = key, .number = revision});
  txn.success.push_back(std::move(step));
  return txn;
}

std::optional<rpc::Status> queue_access_error(RecipeContext context, const Caller& caller,
                                              const std::string& name) {
  auto status = access_error(context, with_current_auth_revision(context, caller),
                             [&name](const AuthTable& table, const Principal& principal) {
                               return may_range(table, principal, range_of_oldest(name));
                             });
  if (status) status = recipe_error(std::move(*status));
  return status;
}

rpc::Status recipe_error(rpc::Status status) {
  if (!status.ok()) status.code = rpc::Code::kUnknown;
  return status;
}

void recipe_write(RecipeContext context, const rpc::CallPtr& call, const Caller& caller, Operation operation,
                  std::function<void(const Outcome&)> next) {
  auto done = [call, next = std::move(next)](const auto& outcome) {
    if (!outcome) return refuse(call, recipe_error(status_of(outcome.error().error)));
    if (!outcome->result) return refuse(call, recipe_error(status_of(outcome->result.error())));
    next(*outcome);
  };
  write_for(context, *call, std::move(operation), std::move(done), {.principal = caller});
}

void with_lease(RecipeContext context, const rpc::CallPtr& call, const Caller& caller, std::int64_t lease,
                LeaseReady ready) {
  if (lease != 0) return ready(lease);
  LeaseGrantOp grant{.lease = new_lease_id(),
                     .ttl = std::max(kRecipeTtl, context.lease_times().lease_ttl_min())};
  recipe_write(context, call, caller, grant,
               [given = grant.lease, ready = std::move(ready)](const Outcome&) { ready(given); });
}

}  // namespace kv::api
