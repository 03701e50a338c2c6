#include "libkv/auth/auth_rows.h"

#include "libkv/mvcc/rows/record.h"
#include "libraft/base/checksum.h"

namespace kv {
namespace {

constexpr std::uint8_t kAuthRowVersion = 1;
/// A flag of a user.
constexpr std::uint8_t kNoPassword = 1U << 0U;
/// A flag of the authentication state.
constexpr std::uint8_t kEnabled = 1U << 0U;

/// Error messages must not contain the name of the user or role, because it could contain control characters
/// for an operator's terminal.
raft::Result<raft::ByteReader> open_auth_row(std::string_view key, std::string_view value,
                                             const std::string& where) {
  return open_row(value, raft::checksum(key), kAuthRowVersion, where);
}

std::uint8_t read_flags(raft::ByteReader& reader, std::uint8_t known) {
  const std::uint8_t flags = reader.u8();
  if ((flags & ~known) != 0) reader.reject();
  return flags;
}

/// Returns the part of the key after the prefix.
raft::Result<std::string> name_in(std::string_view key, std::string_view prefix) {
  if (!key.starts_with(prefix) || key.size() == prefix.size()) {
    return raft::fail(raft::ErrorCode::kCorruption, std::string(prefix), "malformed key of a row");
  }
  return std::string(key.substr(prefix.size()));
}

}  // namespace

std::string user_key(std::string_view name) {
  return std::string(kUserPrefix).append(name);
}

std::string role_key(std::string_view name) {
  return std::string(kRolePrefix).append(name);
}

TableRow user_row(const User& user) {
  std::string value;
  raft::ByteWriter writer(value);
  writer.u8(kAuthRowVersion);
  writer.u8(user.no_password ? kNoPassword : std::uint8_t{0});
  writer.bytes(user.password_hash);
  writer.varint(user.roles.size());
  for (const std::string& role : user.roles) writer.bytes(role);
  return close_row(user_key(user.name), std::move(value));
}

TableRow role_row(const Role& role) {
  std::string value;
  raft::ByteWriter writer(value);
  writer.u8(kAuthRowVersion);
  writer.varint(role.permissions.size());
  for (const Permission& permission : role.permissions) {
    writer.u8(static_cast<std::uint8_t>(permission.type));
    writer.bytes(permission.key);
    writer.bytes(permission.range_end);
  }
  return close_row(role_key(role.name), std::move(value));
}

TableRow auth_state_row(const AuthState& state) {
  std::string value;
  raft::ByteWriter writer(value);
  writer.u8(kAuthRowVersion);
  writer.u8(state.enabled ? kEnabled : std::uint8_t{0});
  writer.u64(state.revision);
  return close_row(std::string(kAuthStateKey), std::move(value));
}

raft::Result<User> decode_user(std::string_view key, std::string_view value) {
  User user;
  ASSIGN_OR_RETURN(user.name, name_in(key, kUserPrefix));
  ASSIGN_OR_RETURN(raft::ByteReader reader, open_auth_row(key, value, "u/"));
  user.no_password = (read_flags(reader, kNoPassword) & kNoPassword) != 0;
  user.password_hash = reader.bytes();
  const std::uint64_t roles = reader.varint();
  for (std::uint64_t i = 0; i < roles && reader.ok(); ++i) user.roles.emplace_back(reader.bytes());
  if (!reader.done()) return malformed_row("u/");
  return user;
}

raft::Result<Role> decode_role(std::string_view key, std::string_view value) {
  Role role;
  ASSIGN_OR_RETURN(role.name, name_in(key, kRolePrefix));
  ASSIGN_OR_RETURN(raft::ByteReader reader, open_auth_row(key, value, "o/"));
  const std::uint64_t permissions = reader.varint();
  for (std::uint64_t i = 0; i < permissions && reader.ok(); ++i) {
    Permission& permission = role.permissions.emplace_back();
    const std::uint8_t type = reader.u8();
    if (type > static_cast<std::uint8_t>(PermissionType::kReadWrite)) reader.reject();
    permission.type = static_cast<PermissionType>(type);
    permission.key = reader.bytes();
    permission.range_end = reader.bytes();
  }
  if (!reader.done()) return malformed_row("o/");
  return role;
}

raft::Result<AuthState> decode_auth_state(std::string_view value) {
  const std::string where(kAuthStateKey);
  ASSIGN_OR_RETURN(raft::ByteReader reader, open_auth_row(kAuthStateKey, value, where));
  AuthState state;
  state.enabled = (read_flags(reader, kEnabled) & kEnabled) != 0;
  state.revision = reader.u64();
  if (!reader.done() || state.revision == 0) return malformed_row(where);
  return state;
}

}  // namespace kv
