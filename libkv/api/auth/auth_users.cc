// The methods of etcdserverpb.Auth for users (ETCD_API.md#auth).
#include <memory>
#include <utility>

#include "libkv/api/auth/auth_service.h"
#include "libkv/server/authentication/passwords.h"

namespace kv::api {
namespace {

using rpc::CallPtr;

/// Returns an error for passwords that bcrypt would truncate. For long passwords, it has the text of Go's
/// bcrypt library.
std::optional<rpc::Status> password_error(std::string_view password) {
  if (password.size() > kPasswordBytesMax) {
    return rpc::Status{rpc::Code::kUnknown, "bcrypt: password length exceeds 72 bytes"};
  }
  if (!is_hashable(password)) {
    return rpc::Status{rpc::Code::kInvalidArgument, "kvd: a password must not contain a zero byte"};
  }
  return std::nullopt;
}

/// Hashes `password` and calls `ready(hash)` on the call's thread. Hashing is more expensive than any other
/// request, so the caller's permission is checked first.
template <class Ready>
void with_hash(const Context& context, const CallPtr& call, std::string password, Ready ready) {
  if (auto status = password_error(password)) return refuse(call, std::move(*status));
  read_auth(context, call,
            [&context, call, password = std::move(password), ready](const ReadView&, const AuthTable& table,
                                                                    const Caller& caller) {
              if (const auto error = table.check_admin(caller)) return refuse(call, status_of(*error));
              context.server.hash_password(
                  password, [call, ready](std::expected<std::string, ServerError> hash) {
                    if (!hash) return refuse(call, status_of(hash.error()));
                    call->post_urgent([ready, hash = std::move(*hash)] { ready(hash); });
                  });
            });
}

}  // namespace

void serve(const Context& context, const CallPtr& call, etcdserverpb::AuthUserAddRequest& request) {
  const auto add = [&context, call, name = request.name(),
                    no_password = request.options().no_password()](const std::string& hash) {
    change_auth<etcdserverpb::AuthUserAddResponse>(
        context, call, UserAddOp{.name = name, .password_hash = hash, .no_password = no_password});
  };
  if (request.options().no_password()) return add({});
  with_hash(context, call, std::move(*request.mutable_password()), add);
}

void serve(const Context& context, const CallPtr& call,
           etcdserverpb::AuthUserChangePasswordRequest& request) {
  const auto change = [&context, call, name = request.name()](const std::string& hash) {
    change_auth<etcdserverpb::AuthUserChangePasswordResponse>(
        context, call, UserChangePasswordOp{.name = name, .password_hash = hash});
  };
  with_hash(context, call, std::move(*request.mutable_password()), change);
}

void serve(const Context& context, const CallPtr& call, etcdserverpb::AuthUserDeleteRequest& request) {
  change_auth<etcdserverpb::AuthUserDeleteResponse>(context, call,
                                                    UserDeleteOp{std::move(*request.mutable_name())});
}

void serve(const Context& context, const CallPtr& call, etcdserverpb::AuthUserGrantRoleRequest& request) {
  change_auth<etcdserverpb::AuthUserGrantRoleResponse>(
      context, call,
      UserGrantRoleOp{.user = std::move(*request.mutable_user()),
                      .role = std::move(*request.mutable_role())});
}

void serve(const Context& context, const CallPtr& call, etcdserverpb::AuthUserRevokeRoleRequest& request) {
  change_auth<etcdserverpb::AuthUserRevokeRoleResponse>(
      context, call,
      UserRevokeRoleOp{.user = std::move(*request.mutable_name()),
                       .role = std::move(*request.mutable_role())});
}

/// Users may read their own entry.
void serve(const Context& context, const CallPtr& call, etcdserverpb::AuthUserGetRequest& request) {
  read_auth(context, call,
            [&context, call, name = request.name()](const ReadView& view, const AuthTable& table,
                                                    const Caller& caller) {
              const auto error = table.check_admin(caller);
              if (error && !(caller && caller->user == name)) return refuse(call, status_of(*error));
              const User* const user = table.find_user(name);
              if (user == nullptr) return refuse(call, status_of(KvError::kUserNotFound));
              etcdserverpb::AuthUserGetResponse response;
              fill_header(context.server.origin(), view.revision(), *response.mutable_header());
              for (const std::string& role : user->roles) response.add_roles(role);
              reply(call, response);
            });
}

void serve(const Context& context, const CallPtr& call, etcdserverpb::AuthUserListRequest&) {
  read_auth(context, call,
            [&context, call](const ReadView& view, const AuthTable& table, const Caller& caller) {
              if (const auto error = table.check_admin(caller)) return refuse(call, status_of(*error));
              etcdserverpb::AuthUserListResponse response;
              fill_header(context.server.origin(), view.revision(), *response.mutable_header());
              for (std::string& name : table.users()) response.add_users(std::move(name));
              reply(call, response);
            });
}

}  // namespace kv::api
