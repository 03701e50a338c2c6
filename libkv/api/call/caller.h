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

/// For methods with Access::kLease: returns whether the lease has keys. Empty if the request uses none.
using HasKeys = std::function<bool()>;

/// Returns the user whom the call's token names or, without a token, the client's certificate. Checks no
/// permission. Returns nothing if this member does not know the token; it may not have applied the log entry
/// yet that makes the token valid.
std::optional<Caller> identify_caller(CallContext context, const rpc::ServerCall& call);

/// Identifies the caller, and admits or refuses the call by its row in the table of methods. This is the only
/// place that accepts an outdated token; the caller then has the current auth revision. Returns nothing if
/// this member does not know the token; use await_caller() then. Requires that authentication is enabled.
std::optional<CallerOrError> admit_caller(CallContext context, const rpc::ServerCall& call,
                                          const HasKeys& has_keys = {});

/// Like admit_caller(), but waits until this member can verify the token. Calls `next` on the call's thread.
/// The client may be sent to another member instead, so the call must not have had an effect.
void await_caller(CallContext context, const rpc::CallPtr& call, std::function<void(CallerOrError)> next,
                  HasKeys has_keys = {});

/// Admits the caller and calls `next(caller)`, or answers the call with an error. `next` may be called
/// later, on the call's thread. While authentication is disabled, this costs one atomic load.
///
/// This member may not have applied the last change of users yet. So a read calls this once it is
/// linearizable, and a write carries the caller as it is, for the state machine to check again.
template <class Next>
void with_caller(CallContext context, const rpc::CallPtr& call, Next next, const HasKeys& has_keys = {}) {
  if (!context.access().auth_enabled()) return next(Caller());
  auto go_on = [call, next = std::move(next)](CallerOrError known) mutable {
    if (!known) return call->finish(std::move(known.error()));
    next(std::move(*known));
  };
  auto known = admit_caller(context, *call, has_keys);
  if (!known) return await_caller(context, call, std::move(go_on), has_keys);
  go_on(std::move(*known));
}

/// Returns whether this member knows a key of the lease.
HasKeys lease_has_keys(ReadContext context, std::int64_t lease);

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

/// The same for kUser or kAdmin. All other kinds of access are permitted here.
std::optional<rpc::Status> access_error(CallContext context, const Caller& caller, Access access);

/// Returns the error if `check` (libkv/machine/apply/authorize.h) denies the caller the use of the lease.
template <class Check>
std::optional<rpc::Status> lease_access_error(ReadContext context, const Caller& caller, std::int64_t lease,
                                              const Check& check) {
  return access_error(context, caller, [&](const AuthTable& table, const Principal& principal) {
    return context.reads().leases().read(
        [&](const LeaseTable& leases) { return check(table, principal, lease, leases); });
  });
}

/// Returns the same user with the current auth revision. Only for the later steps of a long call, which must
/// not fail because other users have changed since its first step.
Caller with_current_auth_revision(CallContext context, Caller caller);

/// Write options for requests that members also make for themselves, such as compactions. They mark the
/// request as a client's, so that the state machine checks permissions even if this member has not yet
/// applied the command that enabled authentication.
WriteOptions client_write_options(CallContext context, Caller caller);

/// Converts an error to the form in which the call's service returns it: the lock and election services
/// return all errors with the code Unknown, as etcd's do.
rpc::Status to_service_error(const rpc::ServerCall& call, rpc::Status status);

}  // namespace kv::api
