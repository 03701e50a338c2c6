#include "libkv/api/locks/recipe.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "libkv/api/audit_log.h"
#include "libkv/api/call/services.h"
#include "libkv/api/call/unary.h"
#include "libkv/machine/apply/authorize.h"

namespace kv::api {
namespace {

RangeOp range_of_queue(const std::string& name) {
  // The prefix ends with '/', so its last byte can be incremented without overflow.
  std::string end = queue_prefix(name);
  ++end.back();
  return {
      .key = queue_prefix(name), .range_end = std::move(end), .limit = 1, .sort_target = SortTarget::kCreate};
}

}  // namespace

std::string queue_prefix(const std::string& name) {
  return name + "/";
}

std::string queue_key(const std::string& name, std::int64_t lease) {
  char digits[17];  // a sign and up to 16 digits: clients format negative IDs like Go's %x does
  const auto written = std::to_chars(digits, digits + sizeof(digits), lease, 16);
  return queue_prefix(name).append(digits, written.ptr);
}

RangeOp range_of_oldest(const std::string& name) {
  RangeOp op = range_of_queue(name);
  op.sort_order = SortOrder::kAscend;
  return op;
}

RangeOp range_of_predecessor(const std::string& name, std::int64_t revision) {
  RangeOp op = range_of_queue(name);
  op.sort_order = SortOrder::kDescend;
  op.keys_only = true;
  op.max_create_revision = revision - 1;
  return op;
}

RangeOp range_of_own_key(const std::string& key, std::int64_t revision) {
  return {.key = key,
          .range_end = {},
          .keys_only = true,
          .min_create_revision = revision,
          .max_create_revision = revision};
}

Compare compare_create_revision(const std::string& key, std::int64_t revision) {
  return {.target = Compare::Target::kCreate, .key = key, .range_end = {}, .number = revision, .value = {}};
}

std::optional<rpc::Status> queue_access_error(const Context& context, const Caller& caller,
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

rpc::Status empty_key_error() {
  return recipe_error(status_of(ApiError::kEmptyKey));
}

void with_lease(const Context& context, const rpc::CallPtr& call, const Caller& caller, std::int64_t lease,
                LeaseReady ready) {
  if (lease != 0) return ready(lease);
  LeaseGrantOp grant{.lease = new_lease_id(), .ttl = std::max(kRecipeTtl, context.server.lease_ttl_min())};
  const auto granted = [call, given = grant.lease, ready = std::move(ready)](const auto& outcome) {
    if (!outcome) return refuse(call, recipe_error(status_of(outcome.error().error)));
    if (!outcome->result) return refuse(call, recipe_error(status_of(outcome->result.error())));
    ready(given);
  };
  write_for(context, *call, grant, granted, {.principal = caller});
}

}  // namespace kv::api
