#include "libkv/api/call/caller.h"

#include <string_view>

#include "libkv/api/audit_log.h"
#include "libkv/api/call/rerouting.h"
#include "libkv/api/locks/recipe.h"
#include "libkv/api/proto/methods.pb.h"
#include "libkv/machine/command_version.h"

namespace kv::api {
namespace {

constexpr std::string_view kBearer = "Bearer ";

/// etcd's gRPC clients send the token as "token", clients of the JSON gateway as "authorization".
std::optional<std::string_view> token_of(const rpc::Metadata& metadata) {
  auto token = rpc::find(metadata, "token");
  if (!token) token = rpc::find(metadata, "authorization");
  if (token && token->starts_with(kBearer)) token->remove_prefix(kBearer.size());
  return token;
}

bool accepts_outdated(const AuthTable& table, const Caller& caller, Access access, const HasKeys& has_keys) {
  if (access == Access::kLease) return !table.check_admin(caller) || !has_keys || !has_keys();
  return access != Access::kKeys;
}

std::optional<rpc::Status> admission_error(CallContext context, Caller& caller, Access access,
                                           const HasKeys& has_keys) {
  if (caller && caller->revision < context.access().auth_revision()) {
    const auto table = context.access().auth();
    if (table->enabled() && !accepts_outdated(*table, caller, access, has_keys))
      return status_of(KvError::kAuthOldRevision);
    // The token of a deleted user stays outdated, so every later check refuses it.
    if (table->find_user(caller->user) != nullptr) caller->revision = table->revision();
  }
  return access_error(context, caller, access);
}

CallerOrError admit(CallContext context, const rpc::ServerCall& call, Caller caller,
                    const HasKeys& has_keys) {
  auto refusal = admission_error(context, caller, required_access(call.path()), has_keys);
  if (!refusal) return caller;
  if (context.audit() != nullptr) context.audit()->record_refusal(call, caller, *refusal);
  return std::unexpected(to_service_error(call, std::move(*refusal)));
}

}  // namespace

std::optional<Caller> identify_caller(CallContext context, const rpc::ServerCall& call) {
  if (const auto token = token_of(call.metadata())) {
    Caller caller = context.access().principal_of(*token);
    if (!caller) return std::nullopt;
    return std::optional<Caller>(std::in_place, std::move(caller));
  }
  const std::string_view name = call.certificate_name();
  if (!context.options().certificate_names || name.empty()) return std::optional<Caller>(std::in_place);
  return Caller(Principal{.user = std::string(name), .revision = context.access().auth_revision()});
}

std::optional<CallerOrError> admit_caller(CallContext context, const rpc::ServerCall& call,
                                          const HasKeys& has_keys) {
  if (required_access(call.path()) == Access::kEveryone) return CallerOrError(Caller());
  auto caller = identify_caller(context, call);
  if (!caller) return std::nullopt;
  return admit(context, call, std::move(*caller), has_keys);
}

void await_caller(CallContext context, const rpc::CallPtr& call, std::function<void(CallerOrError)> next,
                  HasKeys has_keys) {
  const std::string_view token = token_of(call->metadata()).value_or("");
  auto go_on = [context, call, next = std::move(next), has_keys = std::move(has_keys)](Caller principal) {
    call->post_urgent([context, call, next, has_keys, principal = std::move(principal)] {
      if (principal) return next(admit(context, *call, principal, has_keys));
      next(std::unexpected(to_service_error(*call, status_of(ServerError::kUnknownToken))));
    });
  };
  // A stream of watches has a wait of its own, which ends it so that it can be resumed.
  if (call->path() == etcdserverpb::Watch::Watch.path)
    return context.access().await_principal(token, call->peer(), std::move(go_on));
  context.access().await_principal(token, call->peer(), unless_rerouted(context, call, std::move(go_on)));
}

HasKeys lease_has_keys(ReadContext context, std::int64_t lease) {
  return [context, lease] {
    return context.reads().leases().read(
        [lease](const LeaseTable& leases) { return leases.first_key_from(lease, {}) != nullptr; });
  };
}

std::optional<rpc::Status> access_error(CallContext context, const Caller& caller, Access access) {
  if ((access != Access::kUser && access != Access::kAdmin) || !context.access().auth_enabled())
    return std::nullopt;
  const auto table = context.access().auth();
  std::optional<KvError> error;
  if (access == Access::kAdmin) {
    error = table->check_admin(caller);
  } else if (table->enabled() && (!caller || table->find_user(caller->user) == nullptr)) {
    error = table->check_principal(caller).value_or(KvError::kUserNotFound);
  }
  if (!error) return std::nullopt;
  return status_of(*error);
}

Caller with_current_auth_revision(CallContext context, Caller caller) {
  if (caller) caller->revision = context.access().auth_revision();
  return caller;
}

WriteOptions client_write_options(CallContext context, Caller caller) {
  const bool known = context.state().status().command_version >= kAuthVersion;
  if (!caller && known) caller = Principal();
  return {.session = std::nullopt, .principal = std::move(caller)};
}

rpc::Status to_service_error(const rpc::ServerCall& call, rpc::Status status) {
  const std::string_view path = call.path();
  const bool recipe = path.starts_with("/v3lockpb.") || path.starts_with("/v3electionpb.");
  return recipe ? recipe_error(std::move(status)) : status;
}

}  // namespace kv::api
