// How users and roles are stored (libkv/mvcc/FORMAT.md).
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "libkv/auth/role.h"
#include "libkv/auth/user.h"
#include "libkv/export.h"
#include "libkv/mvcc/table_row.h"
#include "libraft/base/result.h"

namespace kv {

/// Whether authentication is enabled, and the auth revision, which increases when users or roles change.
struct AuthState {
  bool enabled = false;
  std::uint64_t revision = 1;

  bool operator==(const AuthState&) const = default;
};

KV_EXPORT std::string user_key(std::string_view name);
KV_EXPORT std::string role_key(std::string_view name);
KV_EXPORT TableRow user_row(const User& user);
KV_EXPORT TableRow role_row(const Role& role);
KV_EXPORT TableRow auth_state_row(const AuthState& state);

/// Return kCorruption, or kMismatch if the version of the row is unknown.
KV_EXPORT raft::Result<User> decode_user(std::string_view key, std::string_view value);
KV_EXPORT raft::Result<Role> decode_role(std::string_view key, std::string_view value);
KV_EXPORT raft::Result<AuthState> decode_auth_state(std::string_view value);

}  // namespace kv
