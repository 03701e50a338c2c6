// The service etcdserverpb.Auth (ETCD_API.md#auth).
#include <algorithm>
#include <expected>
#include <string>
#include <string_view>
#include <utility>

#include "libkv/api/audit_log.h"
#include "libkv/api/call/caller.h"
#include "libkv/api/call/rerouting.h"
#include "libkv/api/call/service_context.h"
#include "libkv/api/call/services.h"
#include "libkv/api/call/unary.h"
#include "libkv/auth/auth_table.h"
#include "libkv/auth/user.h"
#include "libkv/server/authentication/passwords.h"

namespace kv::api {
namespace {

using rpc::CallPtr;

/// Proposes a change of users or roles, or enables or disables authentication, and sends the response. The
/// state machine checks the caller's permission when it applies the command.
template <class Response>
void change_auth(AuthContext context, const CallPtr& call, Operation operation) {
  with_caller(context, call, [context, call, operation = std::move(operation)](Caller caller) mutable {
    const auto answer = on_success(call, [context, call](const Outcome& outcome) {
      reply(call, response_at<Response>(context, outcome.revision));
    });
    write_for(context, *call, std::move(operation), answer, {.session = {}, .principal = std::move(caller)});
  });
}

/// Calls `answer(view, table, caller)` on the call's thread after this member has applied every write that
/// was acknowledged before the request.
template <class Answer>
void read_auth(AuthContext context, const CallPtr& call, Answer answer) {
  const auto when_current = [context, call, answer](const std::expected<ReadView, RequestFailure>& view) {
    if (!view) return refuse(call, status_of(view.error()));
    call->post_urgent([context, call, answer, view = *view] {
      with_caller(context, call, [context, view, answer](const Caller& caller) {
        answer(view, *context.access().auth(), caller);
      });
    });
  };
  context.reads().read(unless_rerouted(context, call, when_current));
}

/// The same for what only administrators may do. Calls `answer(view, table)`.
template <class Answer>
void read_as_admin(AuthContext context, const CallPtr& call, Answer answer) {
  read_auth(context, call,
            [call, answer](const ReadView& view, const AuthTable& table, const Caller& caller) {
              if (const auto error = table.check_admin(caller)) return refuse(call, status_of(*error));
              answer(view, table);
            });
}

/// The Go client logs in before it resumes a watch, and gives the watch up if the login ends with one of
/// etcd's errors, even a timeout. That also happens when all clients log in after an outage, and some wait
/// too long for their turn. A token that nobody has received is no effect, so the client is made to try
/// again.
rpc::Status status_of_failed_login(AuthContext context, const rpc::ServerCall& call,
                                   const AuthRefusal& refusal) {
  const rpc::Status status = status_of(refusal);
  const ServingGate* const gate = gate_for(context, call);
  if (status.code != rpc::Code::kUnavailable || gate == nullptr) return status;
  const bool repeats_timeouts = attempt_of(call).retries == CallAttempt::Retries::kUntilServed;
  return repeats_timeouts && !gate->verdict().cannot_serve() ? status : status_of(errors::kGoElsewhere);
}

/// Hashes `password` and calls `ready(hash)` on the call's thread. Hashing is more expensive than any other
/// request, so the caller's permission is checked first.
template <class Ready>
void with_hash(AuthContext context, const CallPtr& call, std::string password, Ready ready) {
  // bcrypt would truncate these passwords. The first text is that of Go's bcrypt library.
  if (password.size() > kPasswordBytesMax) {
    return refuse(call, {rpc::Code::kUnknown, "bcrypt: password length exceeds 72 bytes"});
  }
  if (!is_hashable(password)) {
    return refuse(call, {rpc::Code::kInvalidArgument, "kvd: a password must not contain a zero byte"});
  }
  read_as_admin(context, call, [context, call, password = std::move(password), ready](const auto&...) {
    context.logins().hash_password(password, [call, ready](std::expected<std::string, ServerError> hash) {
      if (!hash) return refuse(call, status_of(hash.error()));
      call->post_urgent([ready, hash = std::move(*hash)] { ready(hash); });
    });
  });
}

/// Refuses a request to grant a permission that is missing or has an unknown type. Such a request cannot be
/// encoded as a command, so it is refused here; callers who are not administrators get the same error as for
/// any other change.
void refuse_permission(AuthContext context, const CallPtr& call, KvError why) {
  read_as_admin(context, call, [call, why](const auto&...) { refuse(call, status_of(why)); });
}

bool has_role(const AuthTable& table, const Caller& caller, const std::string& role) {
  const User* const user = caller ? table.find_user(caller->user) : nullptr;
  return user != nullptr && std::ranges::count(user->roles, role) > 0;
}

/// The role root permits everything, whatever was granted to it.
std::vector<Permission> effective_permissions(const Role& role) {
  if (role.name != kRootRole) return role.permissions;
  return {{.type = PermissionType::kReadWrite, .key = "", .range_end = std::string(1, '\0')}};
}

}  // namespace

void serve(AuthContext context, const CallPtr& call, etcdserverpb::AuthEnableRequest&) {
  with_caller(context, call, [context, call](Caller caller) {
    const auto answer = on_success(call, [context, call](const Outcome& outcome) {
      context.logins().close_peer_ports(
          [context, call, revision = outcome.revision](const std::string& warning) {
            auto response = response_at<etcdserverpb::AuthEnableResponse>(context, revision);
            response.set_warning(warning);
            reply(call, response);
          });
    });
    write_for(context, *call, AuthEnableOp(), answer, {.session = {}, .principal = std::move(caller)});
  });
}

void serve(AuthContext context, const CallPtr& call, etcdserverpb::AuthDisableRequest&) {
  change_auth<etcdserverpb::AuthDisableResponse>(context, call, AuthDisableOp());
}

void serve(AuthContext context, const CallPtr& call, etcdserverpb::AuthStatusRequest&) {
  read_auth(context, call,
            [context, call](const ReadView& view, const AuthTable& table, const Caller& /*anybody*/) {
              auto response = response_at<etcdserverpb::AuthStatusResponse>(context, view.revision());
              response.set_enabled(table.enabled());
              response.set_authrevision(table.revision());
              reply(call, response);
            });
}

void serve(AuthContext context, const CallPtr& call, etcdserverpb::AuthenticateRequest& request) {
  Credentials credentials{.user = request.name(),
                          .password = std::move(*request.mutable_password()),
                          .client = std::string(call->peer()),
                          .is_abandoned = [call] { return call->cancelled(); },
                          .deadline = call->deadline()};
  const auto answer = [context, call](const std::expected<std::string, AuthRefusal>& token) {
    if (!token) return refuse(call, status_of_failed_login(context, *call, token.error()));
    auto response =
        response_at<etcdserverpb::AuthenticateResponse>(context, context.reads().local_view().revision());
    response.set_token(*token);
    reply(call, response);
  };
  context.logins().authenticate(std::move(credentials), unless_rerouted(context, call, answer));
}

void serve(AuthContext context, const CallPtr& call, etcdserverpb::AuthUserAddRequest& request) {
  const auto add = [context, call, name = request.name(),
                    no_password = request.options().no_password()](const std::string& hash) {
    change_auth<etcdserverpb::AuthUserAddResponse>(
        context, call, UserAddOp{.name = name, .password_hash = hash, .no_password = no_password});
  };
  if (request.options().no_password()) return add({});
  with_hash(context, call, std::move(*request.mutable_password()), add);
}

void serve(AuthContext context, const CallPtr& call, etcdserverpb::AuthUserChangePasswordRequest& request) {
  const auto change = [context, call, name = request.name()](const std::string& hash) {
    change_auth<etcdserverpb::AuthUserChangePasswordResponse>(
        context, call, UserChangePasswordOp{.name = name, .password_hash = hash});
  };
  with_hash(context, call, std::move(*request.mutable_password()), change);
}

void serve(AuthContext context, const CallPtr& call, etcdserverpb::AuthUserDeleteRequest& request) {
  change_auth<etcdserverpb::AuthUserDeleteResponse>(context, call, UserDeleteOp{request.name()});
}

void serve(AuthContext context, const CallPtr& call, etcdserverpb::AuthUserGrantRoleRequest& request) {
  change_auth<etcdserverpb::AuthUserGrantRoleResponse>(
      context, call, UserGrantRoleOp{.user = request.user(), .role = request.role()});
}

void serve(AuthContext context, const CallPtr& call, etcdserverpb::AuthUserRevokeRoleRequest& request) {
  change_auth<etcdserverpb::AuthUserRevokeRoleResponse>(
      context, call, UserRevokeRoleOp{.user = request.name(), .role = request.role()});
}

/// Users may read their own entry.
void serve(AuthContext context, const CallPtr& call, etcdserverpb::AuthUserGetRequest& request) {
  read_auth(context, call,
            [context, call, name = request.name()](const ReadView& view, const AuthTable& table,
                                                   const Caller& caller) {
              const auto error = table.check_admin(caller);
              if (error && !(caller && caller->user == name)) return refuse(call, status_of(*error));
              const User* const user = table.find_user(name);
              if (user == nullptr) return refuse(call, status_of(KvError::kUserNotFound));
              auto response = response_at<etcdserverpb::AuthUserGetResponse>(context, view.revision());
              for (const std::string& role : user->roles) response.add_roles(role);
              reply(call, response);
            });
}

void serve(AuthContext context, const CallPtr& call, etcdserverpb::AuthUserListRequest&) {
  read_as_admin(context, call, [context, call](const ReadView& view, const AuthTable& table) {
    auto response = response_at<etcdserverpb::AuthUserListResponse>(context, view.revision());
    for (std::string& name : table.users()) response.add_users(std::move(name));
    reply(call, response);
  });
}

void serve(AuthContext context, const CallPtr& call, etcdserverpb::AuthRoleAddRequest& request) {
  change_auth<etcdserverpb::AuthRoleAddResponse>(context, call, RoleAddOp{request.name()});
}

void serve(AuthContext context, const CallPtr& call, etcdserverpb::AuthRoleDeleteRequest& request) {
  change_auth<etcdserverpb::AuthRoleDeleteResponse>(context, call, RoleDeleteOp{request.role()});
}

void serve(AuthContext context, const CallPtr& call, etcdserverpb::AuthRoleGrantPermissionRequest& request) {
  if (!request.has_perm()) return refuse_permission(context, call, KvError::kPermissionNotGiven);
  const authpb::Permission& given = request.perm();
  if (!authpb::Permission::Type_IsValid(given.permtype())) {
    return refuse_permission(context, call, KvError::kInvalidAuthManagement);
  }
  Permission permission{.type = static_cast<PermissionType>(given.permtype()),
                        .key = given.key(),
                        .range_end = given.range_end()};
  change_auth<etcdserverpb::AuthRoleGrantPermissionResponse>(
      context, call, RoleGrantPermissionOp{.role = request.name(), .permission = std::move(permission)});
}

void serve(AuthContext context, const CallPtr& call, etcdserverpb::AuthRoleRevokePermissionRequest& request) {
  change_auth<etcdserverpb::AuthRoleRevokePermissionResponse>(
      context, call,
      RoleRevokePermissionOp{.role = request.role(), .key = request.key(), .range_end = request.range_end()});
}

/// Users may read the roles that they have.
void serve(AuthContext context, const CallPtr& call, etcdserverpb::AuthRoleGetRequest& request) {
  read_auth(context, call,
            [context, call, name = request.role()](const ReadView& view, const AuthTable& table,
                                                   const Caller& caller) {
              const auto error = table.check_admin(caller);
              if (error && !has_role(table, caller, name)) return refuse(call, status_of(*error));
              const Role* const role = table.find_role(name);
              if (role == nullptr) return refuse(call, status_of(KvError::kRoleNotFound));
              auto response = response_at<etcdserverpb::AuthRoleGetResponse>(context, view.revision());
              for (const Permission& permission : effective_permissions(*role)) {
                authpb::Permission& added = *response.add_perm();
                added.set_permtype(static_cast<authpb::Permission::Type>(permission.type));
                added.set_key(permission.key);
                added.set_range_end(permission.range_end);
              }
              reply(call, response);
            });
}

void serve(AuthContext context, const CallPtr& call, etcdserverpb::AuthRoleListRequest&) {
  read_as_admin(context, call, [context, call](const ReadView& view, const AuthTable& table) {
    auto response = response_at<etcdserverpb::AuthRoleListResponse>(context, view.revision());
    for (std::string& name : table.roles()) response.add_roles(std::move(name));
    reply(call, response);
  });
}

}  // namespace kv::api
