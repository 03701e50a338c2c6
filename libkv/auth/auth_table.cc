#include "libkv/auth/auth_table.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include "libkv/mvcc/key_range.h"
#include "libkv/mvcc/rows/record.h"

namespace kv {
namespace {

/// The overhead that is added for each string of a user or role, in bytes.
constexpr std::size_t kPartBytes = 16;

std::unexpected<KvError> reject(KvError error) {
  return std::unexpected(error);
}

bool is_root(const User& user) {
  return std::ranges::binary_search(user.roles, kRootRole);
}

/// Identifies a permission of a role, and determines its position.
std::pair<std::string_view, std::string_view> range_of(const Permission& permission) {
  return {permission.key, permission.range_end};
}

raft::Result<void> damaged(std::string_view what) {
  return raft::fail(raft::ErrorCode::kCorruption, "u/ and o/", std::string(what));
}

}  // namespace

std::size_t auth_bytes(const User& user) {
  std::size_t total = user.name.size() + user.password_hash.size() + 2 * kPartBytes;
  for (const std::string& role : user.roles) total += role.size() + kPartBytes;
  return total;
}

std::size_t auth_bytes(const Role& role) {
  std::size_t total = role.name.size() + kPartBytes;
  for (const Permission& permission : role.permissions) {
    total += permission.key.size() + permission.range_end.size() + 2 * kPartBytes;
  }
  return total;
}

bool is_valid_permission_range(std::string_view key, std::string_view range_end) {
  if (key.empty()) return false;
  const KeyRange range = key_range(key, range_end);
  return range.kind != KeyRange::Kind::kBetween || range.begin < range.end;
}

raft::Result<AuthTable> AuthTable::from_rows(const std::vector<TableRow>& rows, const AuthLimits& limits) {
  AuthTable table(limits);
  for (const auto& [key, value] : rows) {
    if (key == kAuthStateKey) {
      ASSIGN_OR_RETURN(table.state_, decode_auth_state(value));
    } else if (key.starts_with(kUserPrefix)) {
      ASSIGN_OR_RETURN(User user, decode_user(key, value));
      table.set(std::move(user));
    } else {
      ASSIGN_OR_RETURN(Role role, decode_role(key, value));
      table.set(std::move(role));
    }
  }
  table.changed_users_.clear();
  table.changed_roles_.clear();
  RETURN_IF_ERROR(table.check_consistency());
  return table;
}

/// Checks the properties that the other functions rely on.
raft::Result<void> AuthTable::check_consistency() const {
  for (const auto& [name, known] : roles_) {
    const std::vector<Permission>& permissions = known->role.permissions;
    if (std::ranges::adjacent_find(permissions, std::greater_equal<>(), range_of) != permissions.end()) {
      return damaged("the permissions of a role are not in order");
    }
  }
  for (const auto& [name, user] : users_) {
    if (std::ranges::adjacent_find(user->roles, std::greater_equal<>()) != user->roles.end()) {
      return damaged("the roles of a user are not in order");
    }
    for (const std::string& role : user->roles) {
      if (role != kRootRole && !roles_.contains(role))
        return damaged("a user has a role that does not exist");
    }
  }
  return {};
}

const User* AuthTable::find_user(std::string_view name) const {
  const auto found = users_.find(name);
  return found == users_.end() ? nullptr : found->second.get();
}

const Role* AuthTable::find_role(std::string_view name) const {
  const auto found = roles_.find(name);
  return found == roles_.end() ? nullptr : &found->second->role;
}

std::vector<std::string> AuthTable::users() const {
  const auto names = std::views::keys(users_);
  return {names.begin(), names.end()};
}

std::vector<std::string> AuthTable::roles() const {
  const auto names = std::views::keys(roles_);
  return {names.begin(), names.end()};
}

template <class UserOrRole>
AuthTable::ChangeResult AuthTable::change(std::size_t before, UserOrRole changed) {
  RETURN_IF_ERROR(fits(before, auth_bytes(changed)));
  set(std::move(changed));
  increase_revision();
  return {};
}

AuthTable::ChangeResult AuthTable::enable() {
  if (state_.enabled) return {};
  const User* const root = find_user(kRootUser);
  if (root == nullptr) return reject(KvError::kRootUserMissing);
  if (!is_root(*root)) return reject(KvError::kRootRoleMissing);
  state_.enabled = true;
  state_changed_ = true;
  return {};
}

void AuthTable::disable() {
  if (!state_.enabled) return;
  state_.enabled = false;
  increase_revision();
}

AuthTable::ChangeResult AuthTable::add_user(User user) {
  if (user.name.empty()) return reject(KvError::kUserEmpty);
  if (users_.contains(user.name)) return reject(KvError::kUserExists);
  if (user.name.size() > limits_.name_bytes_max || users_.size() >= limits_.users_max) {
    return reject(KvError::kAuthLimit);
  }
  user.roles.clear();
  if (user.no_password) user.password_hash.clear();
  return change(0, std::move(user));
}

AuthTable::ChangeResult AuthTable::delete_user(std::string_view name) {
  if (state_.enabled && name == kRootUser) return reject(KvError::kInvalidAuthManagement);
  if (find_user(name) == nullptr) return reject(KvError::kUserNotFound);
  remove_user(name);
  increase_revision();
  return {};
}

AuthTable::ChangeResult AuthTable::change_password(std::string_view name, std::string password_hash) {
  const User* const known = find_user(name);
  if (known == nullptr) return reject(KvError::kUserNotFound);
  User user = *known;
  if (!user.no_password) user.password_hash = std::move(password_hash);
  return change(auth_bytes(*known), std::move(user));
}

AuthTable::ChangeResult AuthTable::grant_role(std::string_view user, std::string_view role) {
  const User* const known = find_user(user);
  if (known == nullptr) return reject(KvError::kUserNotFound);
  if (role != kRootRole && find_role(role) == nullptr) return reject(KvError::kRoleNotFound);
  const auto position = std::ranges::lower_bound(known->roles, role);
  if (position != known->roles.end() && *position == role) return {};
  if (known->roles.size() >= limits_.roles_per_user_max) return reject(KvError::kAuthLimit);
  User granted = *known;
  granted.roles.insert(granted.roles.begin() + (position - known->roles.begin()), std::string(role));
  return change(auth_bytes(*known), std::move(granted));
}

AuthTable::ChangeResult AuthTable::revoke_role(std::string_view user, std::string_view role) {
  if (state_.enabled && user == kRootUser && role == kRootRole)
    return reject(KvError::kInvalidAuthManagement);
  const User* const known = find_user(user);
  if (known == nullptr) return reject(KvError::kUserNotFound);
  User left = *known;
  if (std::erase(left.roles, role) == 0) return reject(KvError::kRoleNotGranted);
  return change(auth_bytes(*known), std::move(left));
}

AuthTable::ChangeResult AuthTable::add_role(std::string_view name) {
  if (name.empty()) return reject(KvError::kRoleEmpty);
  if (roles_.contains(name)) return reject(KvError::kRoleExists);
  if (name.size() > limits_.name_bytes_max || roles_.size() >= limits_.roles_max) {
    return reject(KvError::kAuthLimit);
  }
  Role role{.name = std::string(name), .permissions = {}};
  return change(0, std::move(role));
}

AuthTable::ChangeResult AuthTable::delete_role(std::string_view name) {
  if (state_.enabled && name == kRootRole) return reject(KvError::kInvalidAuthManagement);
  if (find_role(name) == nullptr) return reject(KvError::kRoleNotFound);
  remove_role(name);
  for (const std::string& user : users()) {
    User left = *find_user(user);
    if (std::erase(left.roles, name) != 0) set(std::move(left));
  }
  increase_revision();
  return {};
}

AuthTable::ChangeResult AuthTable::grant_permission(std::string_view role, const Permission& permission) {
  if (!is_valid_permission_range(permission.key, permission.range_end)) {
    return reject(KvError::kInvalidAuthManagement);
  }
  const Role* const known = find_role(role);
  if (known == nullptr) return reject(KvError::kRoleNotFound);
  Role granted = *known;
  const auto position = std::ranges::lower_bound(granted.permissions, range_of(permission), {}, range_of);
  if (position != granted.permissions.end() && range_of(*position) == range_of(permission)) {
    position->type = permission.type;
  } else {
    if (granted.permissions.size() >= limits_.permissions_per_role_max) return reject(KvError::kAuthLimit);
    granted.permissions.insert(position, permission);
  }
  return change(auth_bytes(*known), std::move(granted));
}

AuthTable::ChangeResult AuthTable::revoke_permission(std::string_view role, std::string_view key,
                                                     std::string_view range_end) {
  const Role* const known = find_role(role);
  if (known == nullptr) return reject(KvError::kRoleNotFound);
  Role left = *known;
  const auto position = std::ranges::find(left.permissions, std::pair(key, range_end), range_of);
  if (position == left.permissions.end()) return reject(KvError::kPermissionNotGranted);
  left.permissions.erase(position);
  return change(auth_bytes(*known), std::move(left));
}

std::optional<KvError> AuthTable::check_principal(const std::optional<Principal>& principal) const {
  if (!state_.enabled) return std::nullopt;
  if (!principal || principal->user.empty()) return KvError::kUserEmpty;
  if (principal->revision < state_.revision) return KvError::kAuthOldRevision;
  return std::nullopt;
}

std::optional<KvError> AuthTable::check_permission(const Principal& principal, PermissionType need,
                                                   std::string_view key, std::string_view range_end) const {
  if (!state_.enabled) return std::nullopt;
  const User* const user = find_user(principal.user);
  if (user != nullptr && (is_root(*user) || covers(*user, need, key, range_end))) return std::nullopt;
  return KvError::kPermissionDenied;
}

std::optional<KvError> AuthTable::check_admin(const std::optional<Principal>& principal) const {
  if (!state_.enabled) return std::nullopt;
  if (!principal || principal->user.empty()) return KvError::kUserEmpty;
  const User* const user = find_user(principal->user);
  if (user == nullptr) return KvError::kUserNotFound;
  return is_root(*user) ? std::nullopt : std::optional(KvError::kPermissionDenied);
}

bool AuthTable::find_permitted_end(const User& user, PermissionType need, std::string_view key,
                                   KeyEnd& end) const {
  auto next = roles_.end();  // both lists are sorted, so this one often saves a search
  for (const std::string& name : user.roles) {
    const auto role = next != roles_.end() && next->first == name ? next : roles_.find(name);
    if (role == roles_.end()) continue;  // the role root does not have to exist
    const KeyRangeSet& allowed =
        need == PermissionType::kWrite ? role->second->writable : role->second->readable;
    if (allowed.find_end(key, end)) return true;
    next = std::next(role);
  }
  return false;
}

/// Starts at `key` and moves on to the end of the range that one of the user's roles allows, until the end of
/// the requested range is reached. Several roles can therefore allow a range together.
bool AuthTable::covers(const User& user, PermissionType need, std::string_view key,
                       std::string_view range_end) const {
  const KeyRange wanted = key_range(key, range_end);
  std::string_view reached = key;
  for (;;) {
    KeyEnd end;
    if (!find_permitted_end(user, need, reached, end)) return false;
    if (!end) return true;
    // For a single key or an empty range, it is enough that `key` itself is allowed.
    if (wanted.kind == KeyRange::Kind::kOne) return true;
    if (wanted.kind == KeyRange::Kind::kBetween && *end >= wanted.end) return true;
    reached = *end;
  }
}

RowChanges AuthTable::take_row_changes() {
  RowChanges changes;
  for (const std::string& name : std::exchange(changed_users_, {})) {
    const User* const user = find_user(name);
    if (user == nullptr) {
      changes.removed.push_back(user_key(name));
    } else {
      changes.put.push_back(user_row(*user));
    }
  }
  for (const std::string& name : std::exchange(changed_roles_, {})) {
    const Role* const role = find_role(name);
    if (role == nullptr) {
      changes.removed.push_back(role_key(name));
    } else {
      changes.put.push_back(role_row(*role));
    }
  }
  if (std::exchange(state_changed_, false)) changes.put.push_back(auth_state_row(state_));
  return changes;
}

AuthTable::ChangeResult AuthTable::fits(std::size_t before, std::size_t after) const {
  if (after <= before) return {};
  if (after > limits_.entry_bytes_max || bytes_ - before + after > limits_.bytes_max) {
    return reject(KvError::kAuthLimit);
  }
  return {};
}

void AuthTable::set(User user) {
  remove_user(user.name);
  bytes_ += auth_bytes(user);
  std::string name = user.name;
  users_.insert_or_assign(std::move(name), std::make_shared<const User>(std::move(user)));
}

void AuthTable::set(Role role) {
  remove_role(role.name);
  bytes_ += auth_bytes(role);
  std::string name = role.name;
  roles_.insert_or_assign(std::move(name), std::make_shared<const IndexedRole>(std::move(role)));
}

void AuthTable::remove_user(std::string_view name) {
  changed_users_.emplace(name);
  const auto found = users_.find(name);
  if (found == users_.end()) return;
  bytes_ -= auth_bytes(*found->second);
  users_.erase(found);
}

void AuthTable::remove_role(std::string_view name) {
  changed_roles_.emplace(name);
  const auto found = roles_.find(name);
  if (found == roles_.end()) return;
  bytes_ -= auth_bytes(found->second->role);
  roles_.erase(found);
}

void AuthTable::increase_revision() {
  ++state_.revision;
  state_changed_ = true;
}

}  // namespace kv
