// The table of the commands in the log. It has no defaults: an operation without a row, or a row without a
// column, does not compile. FORMAT.md lists what else a new command needs.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <string_view>
#include <variant>

#include "libkv/machine/command.h"

namespace kv {

/// Who may send a command while authentication is enabled.
enum class CommandAccess : std::uint8_t {
  kEveryone,       ///< the member that proposes it has verified the password
  kUser,           ///< every user
  kKeys,           ///< users with permissions for its keys (libkv/machine/apply/authorize.h)
  kAdmin,          ///< users with the role root
  kAdminOrMember,  ///< these, and the members themselves, which propose it without a user
};

/// The alarms under which a command is rejected. NOSPACE only rejects one that adds data.
enum class RejectingAlarms : std::uint8_t { kNone, kCorrupt, kBoth };

struct CommandInfo {
  constexpr CommandInfo(std::uint8_t its_kind, std::string_view its_name, std::uint32_t its_version,
                        CommandAccess its_access, RejectingAlarms its_alarms, bool may_be_in_session)
      : kind(its_kind),
        name(its_name),
        version(its_version),
        access(its_access),
        alarms(its_alarms),
        in_session(may_be_in_session) {}

  std::uint8_t kind;
  std::string_view name;  ///< in logs, and in the output of kvwal
  std::uint32_t
      version;  ///< the command version that the cluster must have (libkv/machine/command_version.h)
  CommandAccess access;
  RejectingAlarms alarms;
  bool in_session;  ///< whether it can be part of a session
};

/// In the order of the alternatives of Operation.
inline constexpr auto kCommands = [] {
  using enum CommandAccess;
  using enum RejectingAlarms;
  // clang-format off
  return std::to_array<CommandInfo>({
      // kind, name, version, access, rejecting alarms, in a session
      {PutOp::kKind,                  "put",                    1, kKeys,          kBoth,    true},
      {DeleteRangeOp::kKind,          "delete_range",           1, kKeys,          kCorrupt, true},
      {TxnOp::kKind,                  "txn",                    1, kKeys,          kBoth,    true},
      {CompactOp::kKind,              "compact",                1, kAdminOrMember, kCorrupt, true},
      {PublishMemberOp::kKind,        "publish_member",         1, kAdminOrMember, kNone,    false},
      {AddMemberOp::kKind,            "add_member",             1, kAdminOrMember, kNone,    false},
      {RemoveMemberOp::kKind,         "remove_member",          1, kAdminOrMember, kNone,    false},
      {UpdateMemberOp::kKind,         "update_member",          1, kAdminOrMember, kNone,    false},
      {PromoteMemberOp::kKind,        "promote_member",         1, kAdminOrMember, kNone,    false},
      {LeaseGrantOp::kKind,           "lease_grant",            1, kUser,          kBoth,    true},
      {LeaseRevokeOp::kKind,          "lease_revoke",           1, kKeys,          kCorrupt, true},
      {LeaseExpireOp::kKind,          "lease_expire",           1, kAdminOrMember, kNone,    false},
      {LeaseCheckpointOp::kKind,      "lease_checkpoint",       1, kAdminOrMember, kNone,    false},
      {AlarmOp::kKind,                "alarm",                  1, kAdminOrMember, kNone,    false},
      // It must be permitted before the version is raised, and is only proposed if all members support it.
      {RaiseVersionOp::kKind,         "raise_version",          1, kAdminOrMember, kNone,    false},
      {PublishKeyOp::kKind,           "publish_key",            9, kAdminOrMember, kNone,    false},
      {AuthEnableOp::kKind,           "auth_enable",            3, kAdmin,         kNone,    false},
      {AuthDisableOp::kKind,          "auth_disable",           3, kAdmin,         kNone,    false},
      {UserAddOp::kKind,              "user_add",               3, kAdmin,         kNone,    false},
      {UserDeleteOp::kKind,           "user_delete",            3, kAdmin,         kNone,    false},
      {UserChangePasswordOp::kKind,   "user_change_password",   3, kAdmin,         kNone,    false},
      {UserGrantRoleOp::kKind,        "user_grant_role",        3, kAdmin,         kNone,    false},
      {UserRevokeRoleOp::kKind,       "user_revoke_role",       3, kAdmin,         kNone,    false},
      {RoleAddOp::kKind,              "role_add",               3, kAdmin,         kNone,    false},
      {RoleDeleteOp::kKind,           "role_delete",            3, kAdmin,         kNone,    false},
      {RoleGrantPermissionOp::kKind,  "role_grant_permission",  3, kAdmin,         kNone,    false},
      {RoleRevokePermissionOp::kKind, "role_revoke_permission", 3, kAdmin,         kNone,    false},
      {AuthenticateOp::kKind,         "authenticate",           3, kEveryone,      kNone,    false},
  });
  // clang-format on
}();

template <class... Types>
constexpr bool has_a_row_for_each(const std::variant<Types...>* /*operation*/) {
  return std::ranges::equal(std::array{Types::kKind...}, kCommands, {}, {}, &CommandInfo::kind);
}
static_assert(has_a_row_for_each(static_cast<const Operation*>(nullptr)), "each operation needs its row");

inline const CommandInfo& info_of(const Operation& operation) {
  return kCommands[operation.index()];
}

/// The row of one alternative of Operation.
template <class Type>
inline constexpr CommandInfo kInfoOf = *std::ranges::find(kCommands, Type::kKind, &CommandInfo::kind);

}  // namespace kv
