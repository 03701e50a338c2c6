// Identifies the user who makes a call, and checks the user's permissions. Services do this after they have
// validated the request, and before they serve it.
#pragma once

#include <expected>
#include <functional>
#include <optional>
#include <utility>

#include "libkv/api/call/errors.h"
#include "libkv/api/call/methods.h"
#include "libkv/api/call/service_context.h"
#include "libkv/auth/auth_table.h"
#include "libkv/auth/principal.h"

namespace kv::api {

/// The user who makes a call. Empty while authentication is disabled, and for calls without a token or
/// certificate.
using Caller = std::optional<Principal>;

/// The user who makes a call, or the error to answer the call with.
using CallerOrError = std::expected<Caller, rpc::Status>;

/// Identifies the caller by the call's token or, without one, by the name in the client's certificate, and
/// checks the access that the method requires. Returns nothing if this member does not know the token; it may
/// not have applied the log entry yet that makes the token valid. Use await_caller() then. Requires that
/// authentication is enabled.
std::optional<CallerOrError> identify_caller(CallContext context, const rpc::ServerCall& call);

/// Like identify_caller(), but waits until this member can verify the token. Calls `next` on the call's
/// thread.
void await_caller(CallContext context, const rpc::CallPtr& call, std::function<void(CallerOrError)> next);

/// Identifies the caller and calls `next(caller)`, or answers the call with an error. `next` may be called
/// later, on the call's thread. While authentication is disabled, this costs one atomic load.
template <class Next>
void with_caller(CallContext context, const rpc::CallPtr& call, Next next) {
  if (!context.access().auth_enabled()) return next(Caller());
  auto go_on = [call, next = std::move(next)](CallerOrError known) mutable {
    if (!known) return call->finish(std::move(known.error()));
    next(std::move(*known));
  };
  auto known = identify_caller(context, *call);
  if (!known) return await_caller(context, call, std::move(go_on));
  go_on(std::move(*known));
}

/// Returns the error for the caller if `check(table, principal)` denies the request, or nothing if it is
/// permitted. Uses the newest table of users and roles that this member has applied.
template <class Check>
std::optional<rpc::Status> access_error(CallContext context, const Caller& caller, const Check& check) {
  if (!context.access().auth_enabled()) return std::nullopt;
  const auto table = context.access().auth();
  if (!table->enabled()) return std::nullopt;
  std::optional<KvError> error = table->check_principal(caller);
  if (!error) error = check(*table, *caller);
  if (!error) return std::nullopt;
  return status_of(*error);
}

/// The same for a method's access rule. kPerRequest and kEveryone are always permitted here.
std::optional<rpc::Status> access_error(CallContext context, const Caller& caller, Access access);

/// Returns the caller of a request that needs no permission for keys. As in etcd, a JWT from before a change
/// of users or roles is still valid for it, provided that its user exists.
Caller caller_without_keys(CallContext context, Caller caller);

/// The same if the user is root, or if this member knows no key of the lease. Otherwise returns `caller`.
Caller caller_for_lease(ReadContext context, Caller caller, std::int64_t lease);

/// Returns the error if `check` (libkv/machine/apply/authorize.h) denies the caller the use of the lease.
template <class Check>
std::optional<rpc::Status> lease_access_error(ReadContext context, const Caller& caller, std::int64_t lease,
                                              const Check& check) {
  const auto check_lease = [&](const AuthTable& table, const Principal& principal) {
    return context.reads().leases().read(
        [&](const LeaseTable& leases) { return check(table, principal, lease, leases); });
  };
  return access_error(context, caller_for_lease(context, caller, lease), check_lease);
}

/// Returns the same user with the current auth revision. Needed by calls that last long: users and roles may
/// have changed since the caller was identified.
Caller with_current_auth_revision(CallContext context, Caller caller);

/// Write options for requests that members also make for themselves, such as compactions. They mark the
/// request as a client's, so that the state machine checks permissions even if this member has not yet
/// applied the command that enabled authentication.
WriteOptions client_write_options(CallContext context, Caller caller);

/// Converts an error to the form in which the call's service returns it: the lock and election services
/// return all errors with the code Unknown, as etcd's do.
rpc::Status to_service_error(const rpc::ServerCall& call, rpc::Status status);

}  // namespace kv::api
