// Users, roles and permissions (ETCD_API.md#users-and-roles and #permissions). They are part of the
// replicated state.
#pragma once

#include <cstddef>
#include <cstdint>
#include <expected>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "libkv/auth/auth_limits.h"
#include "libkv/auth/auth_rows.h"
#include "libkv/auth/key_range_set.h"
#include "libkv/auth/permission.h"
#include "libkv/auth/principal.h"
#include "libkv/auth/role.h"
#include "libkv/auth/user.h"
#include "libkv/mvcc/range.h"
#include "libraft/base/result.h"

namespace kv {

/// The table is changed by commands. The checks and their order are etcd's, so the result is the same on
/// every member. A change that is rejected has no effect. Readers get copies of the table, which share
/// everything that has not changed. Thread: one at a time.
class KV_EXPORT AuthTable {
 public:
  using ChangeResult = std::expected<void, KvError>;

  explicit AuthTable(const AuthLimits& limits = {}) : limits_(limits) {}
  /// Loads the table from the rows of kUserPrefix, kRolePrefix and kAuthStateKey, in any order. Returns
  /// kCorruption with the location of the error.
  static raft::Result<AuthTable> from_rows(const std::vector<TableRow>& rows, const AuthLimits& limits = {});

  [[nodiscard]] bool enabled() const { return state_.enabled; }
  /// The auth revision. Starts at 1 and increases with every change except enable().
  [[nodiscard]] std::uint64_t revision() const { return state_.revision; }
  /// Return null if there is no such user or role. The result is valid until the table changes.
  [[nodiscard]] const User* find_user(std::string_view name) const;
  [[nodiscard]] const Role* find_role(std::string_view name) const;
  /// The names in ascending order.
  [[nodiscard]] std::vector<std::string> users() const;
  [[nodiscard]] std::vector<std::string> roles() const;

  ChangeResult enable();
  void disable();
  ChangeResult add_user(User user);  ///< ignores user.roles
  ChangeResult delete_user(std::string_view name);
  /// For a user without a password, this only increases the revision.
  ChangeResult change_password(std::string_view name, std::string password_hash);
  ChangeResult grant_role(std::string_view user, std::string_view role);
  ChangeResult revoke_role(std::string_view user, std::string_view role);
  ChangeResult add_role(std::string_view name);
  /// Also revokes the role from all users.
  ChangeResult delete_role(std::string_view name);
  /// Replaces a permission with the same key and range_end.
  ChangeResult grant_permission(std::string_view role, const Permission& permission);
  ChangeResult revoke_permission(std::string_view role, std::string_view key, std::string_view range_end);

  // Access checks. They return nothing if access is allowed. While authentication is disabled, everything is
  // allowed.

  /// Checks who has sent a request. Returns kUserEmpty if there is no user, and kAuthOldRevision if users or
  /// roles have changed since the user was authenticated.
  [[nodiscard]] std::optional<KvError> check_principal(const std::optional<Principal>& principal) const;
  /// Checks whether the user may access the whole range. `need` is kRead or kWrite. Returns kPermissionDenied
  /// if not.
  [[nodiscard]] std::optional<KvError> check_permission(const Principal& principal, PermissionType need,
                                                        std::string_view key,
                                                        std::string_view range_end) const;
  /// Returns false if the user may not access `key`. Otherwise sets `end` so that the user may access all
  /// keys from `key` up to it. It is valid as long as the table.
  [[nodiscard]] bool find_permitted_end(const User& user, PermissionType need, std::string_view key,
                                        KeyEnd& end) const;
  /// Checks whether the user has the role root. Returns kUserEmpty, kUserNotFound if the user has been
  /// deleted, or kPermissionDenied. Like etcd, this does not check the auth revision.
  [[nodiscard]] std::optional<KvError> check_admin(const std::optional<Principal>& principal) const;

  /// Returns the changes of the rows since the last call.
  [[nodiscard]] RowChanges take_row_changes();

 private:
  /// A role, and the key ranges that its permissions allow.
  struct IndexedRole {
    explicit IndexedRole(Role of)
        : role(std::move(of)),
          readable(role.permissions, PermissionType::kRead),
          writable(role.permissions, PermissionType::kWrite) {}

    Role role;
    KeyRangeSet readable;
    KeyRangeSet writable;
  };

  /// Checks the size limits for replacing an entry of `before` bytes by one of `after` bytes.
  [[nodiscard]] ChangeResult fits(std::size_t before, std::size_t after) const;
  /// Stores a user or role in place of one of `before` bytes if it fits, and increases the auth revision.
  template <class UserOrRole>
  [[gnu::visibility("hidden")]] ChangeResult change(std::size_t before, UserOrRole changed);
  void set(User user);
  void set(Role role);
  void remove_user(std::string_view name);
  void remove_role(std::string_view name);
  /// Increases the auth revision after a change.
  void increase_revision();
  [[nodiscard]] bool covers(const User& user, PermissionType need, std::string_view key,
                            std::string_view range_end) const;
  [[nodiscard]] raft::Result<void> check_consistency() const;

  AuthLimits limits_;
  AuthState state_;
  // Users and roles are replaced, never changed, so copies of the table can share them.
  std::map<std::string, std::shared_ptr<const User>, std::less<>> users_;
  std::map<std::string, std::shared_ptr<const IndexedRole>, std::less<>> roles_;
  std::size_t bytes_ = 0;  // sum of auth_bytes() over all users and roles
  std::set<std::string> changed_users_;
  std::set<std::string> changed_roles_;
  bool state_changed_ = false;
};

/// Returns the size of a user or role for AuthLimits: the size of all its strings, and 16 bytes for each of
/// them.
KV_EXPORT std::size_t auth_bytes(const User& user);
KV_EXPORT std::size_t auth_bytes(const Role& role);

/// Returns whether a permission may have this key and range_end: neither the key nor the range may be empty.
KV_EXPORT bool is_valid_permission_range(std::string_view key, std::string_view range_end);

}  // namespace kv
