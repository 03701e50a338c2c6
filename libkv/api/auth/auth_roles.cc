// The methods of etcdserverpb.Auth for roles (ETCD_API.md#auth).
#include <algorithm>
#include <utility>

#include "libkv/api/auth/auth_service.h"
#include "libkv/auth/user.h"

namespace kv::api {
namespace {

using rpc::CallPtr;

/// Refuses a request to grant a permission that is missing or has an unknown type. Such a request cannot be
/// encoded as a command, so it is refused here; callers who are not administrators get the same error as for
/// any other change.
void refuse_permission(const Context& context, const CallPtr& call, KvError why) {
  read_auth(context, call, [call, why](const ReadView&, const AuthTable& table, const Caller& caller) {
    refuse(call, status_of(table.check_admin(caller).value_or(why)));
  });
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

void serve(const Context& context, const CallPtr& call, etcdserverpb::AuthRoleAddRequest& request) {
  change_auth<etcdserverpb::AuthRoleAddResponse>(context, call,
                                                 RoleAddOp{std::move(*request.mutable_name())});
}

void serve(const Context& context, const CallPtr& call, etcdserverpb::AuthRoleDeleteRequest& request) {
  change_auth<etcdserverpb::AuthRoleDeleteResponse>(context, call,
                                                    RoleDeleteOp{std::move(*request.mutable_role())});
}

void serve(const Context& context, const CallPtr& call,
           etcdserverpb::AuthRoleGrantPermissionRequest& request) {
  if (!request.has_perm()) return refuse_permission(context, call, KvError::kPermissionNotGiven);
  authpb::Permission& given = *request.mutable_perm();
  if (!authpb::Permission::Type_IsValid(given.permtype())) {
    return refuse_permission(context, call, KvError::kInvalidAuthManagement);
  }
  Permission permission{.type = static_cast<PermissionType>(given.permtype()),
                        .key = std::move(*given.mutable_key()),
                        .range_end = std::move(*given.mutable_range_end())};
  change_auth<etcdserverpb::AuthRoleGrantPermissionResponse>(
      context, call,
      RoleGrantPermissionOp{.role = std::move(*request.mutable_name()), .permission = std::move(permission)});
}

void serve(const Context& context, const CallPtr& call,
           etcdserverpb::AuthRoleRevokePermissionRequest& request) {
  change_auth<etcdserverpb::AuthRoleRevokePermissionResponse>(
      context, call,
      RoleRevokePermissionOp{.role = std::move(*request.mutable_role()),
                             .key = std::move(*request.mutable_key()),
                             .range_end = std::move(*request.mutable_range_end())});
}

/// Users may read the roles that they have.
void serve(const Context& context, const CallPtr& call, etcdserverpb::AuthRoleGetRequest& request) {
  read_auth(context, call,
            [&context, call, name = request.role()](const ReadView& view, const AuthTable& table,
                                                    const Caller& caller) {
              const auto error = table.check_admin(caller);
              if (error && !has_role(table, caller, name)) return refuse(call, status_of(*error));
              const Role* const role = table.find_role(name);
              if (role == nullptr) return refuse(call, status_of(KvError::kRoleNotFound));
              etcdserverpb::AuthRoleGetResponse response;
              fill_header(context.server.origin(), view.revision(), *response.mutable_header());
              for (const Permission& permission : effective_permissions(*role)) {
                authpb::Permission& added = *response.add_perm();
                added.set_permtype(static_cast<authpb::Permission::Type>(permission.type));
                added.set_key(permission.key);
                added.set_range_end(permission.range_end);
              }
              reply(call, response);
            });
}

void serve(const Context& context, const CallPtr& call, etcdserverpb::AuthRoleListRequest&) {
  read_auth(context, call,
            [&context, call](const ReadView& view, const AuthTable& table, const Caller& caller) {
              if (const auto error = table.check_admin(caller)) return refuse(call, status_of(*error));
              etcdserverpb::AuthRoleListResponse response;
              fill_header(context.server.origin(), view.revision(), *response.mutable_header());
              for (std::string& name : table.roles()) response.add_roles(std::move(name));
              reply(call, response);
            });
}

}  // namespace kv::api
