// Applies the commands that change users, roles and the authentication setting, and those that register
// tokens.
#pragma once

#include <expected>
#include <variant>

#include "libkv/auth/auth_table.h"
#include "libkv/machine/command.h"
#include "libkv/machine/outcome.h"
#include "libkv/mvcc/store.h"

namespace kv {

using AuthOperation =
    std::variant<AuthEnableOp, AuthDisableOp, UserAddOp, UserDeleteOp, UserChangePasswordOp, UserGrantRoleOp,
                 UserRevokeRoleOp, RoleAddOp, RoleDeleteOp, RoleGrantPermissionOp, RoleRevokePermissionOp>;

/// Loads the table from the store.
raft::Result<AuthTable> load_auth(const Store& store);

/// Changes the table and, as part of the current batch, its rows in the store. If the result is an error,
/// nothing was changed.
std::expected<AuthResult, ReadFault> apply_auth(Store& store, AuthTable& table, AuthOperation&& op);

/// Checks that the authentication is still valid. Changes nothing in the replicated state: each member keeps
/// the tokens in memory.
std::expected<AuthenticateResult, ReadFault> apply_authenticate(const AuthTable& table,
                                                                const AuthenticateOp& op);

}  // namespace kv
