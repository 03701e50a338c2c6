#include "libkv/api/call/caller.h"

#include <string_view>

#include "libkv/api/audit_log.h"
#include "libkv/api/locks/recipe.h"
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

bool is_outdated(CallContext context, const Caller& caller) {
  return caller && caller->revision < context.access().auth()->revision();
}

CallerOrError permitted(CallContext context, const rpc::ServerCall& call, Caller caller) {
  const Access access = required_access(call.path());
  if (auto status = access_error(context, caller, access)) {
    if (access == Access::kAdmin && context.audit() != nullptr)
      context.audit()->record_refusal(call, caller, *status);
    return std::unexpected(to_service_error(call, std::move(*status)));
  }
  return caller;
}

}  // namespace

std::optional<CallerOrError> identify_caller(CallContext context, const rpc::ServerCall& call) {
  if (required_access(call.path()) == Access::kEveryone) return CallerOrError(Caller());
  if (const auto token = token_of(call.metadata())) {
    Caller caller = context.access().principal_of(*token);
    if (!caller) return std::nullopt;
    return permitted(context, call, std::move(caller));
  }
  const std::string_view name = call.certificate_name();
  if (!context.options().certificate_names || name.empty()) return permitted(context, call, std::nullopt);
  return permitted(context, call,
                   Principal{.user = std::string(name), .revision = context.access().auth_revision()});
}

void await_caller(CallContext context, const rpc::CallPtr& call, std::function<void(CallerOrError)> next) {
  const std::string_view token = token_of(call->metadata()).value_or("");
  context.access().await_principal(
      token, call->peer(), [context, call, next = std::move(next)](std::optional<Principal> principal) {
        call->post_urgent([context, call, next, principal = std::move(principal)] {
          if (principal) return next(permitted(context, *call, principal));
          next(std::unexpected(to_service_error(*call, status_of(ServerError::kUnknownToken))));
        });
      });
}

std::optional<rpc::Status> access_error(CallContext context, const Caller& caller, Access access) {
  switch (access) {
    case Access::kEveryone:
    case Access::kPerRequest:
      return std::nullopt;
    case Access::kUser:
      return access_error(context, caller_without_keys(context, caller),
                          [](const AuthTable& table, const Principal& principal) -> std::optional<KvError> {
                            if (table.find_user(principal.user) != nullptr) return std::nullopt;
                            return KvError::kUserNotFound;
                          });
    case Access::kAdmin:
      break;
  }
  if (!context.access().auth_enabled()) return std::nullopt;
  const auto error = context.access().auth()->check_admin(caller);
  if (!error) return std::nullopt;
  return status_of(*error);
}

Caller caller_without_keys(CallContext context, Caller caller) {
  if (!is_outdated(context, caller)) return caller;
  const auto table = context.access().auth();
  if (table->find_user(caller->user) != nullptr) caller->revision = table->revision();
  return caller;
}

Caller caller_for_lease(ReadContext context, Caller caller, std::int64_t lease) {
  if (!is_outdated(context, caller)) return caller;
  const bool is_root = !context.access().auth()->check_admin(caller);
  const bool has_keys = context.reads().leases().read(
      [lease](const LeaseTable& leases) { return leases.first_key_from(lease, {}) != nullptr; });
  if (has_keys && !is_root) return caller;
  return caller_without_keys(context, std::move(caller));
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
