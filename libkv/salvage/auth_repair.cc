#include "libkv/salvage/auth_repair.h"

#include <algorithm>

#include "libkv/auth/auth_rows.h"
#include "libkv/mvcc/rows/record.h"

namespace kv {
namespace {

void put(TableRows& rows, TableRow row) {
  rows[std::move(row.first)] = std::move(row.second);
}

/// Returns the users. Removes rows that cannot be decoded.
std::vector<User> load_users(TableRows& rows) {
  std::vector<User> users;
  for (auto row = rows.lower_bound(std::string(kUserPrefix));
       row != rows.end() && row->first.starts_with(kUserPrefix);) {
    auto user = decode_user(row->first, row->second);
    if (user) users.push_back(std::move(*user));
    row = user ? std::next(row) : rows.erase(row);
  }
  return users;
}

/// Returns how many roles were revoked.
std::size_t revoke_missing_roles(TableRows& rows, std::vector<User>& users) {
  std::size_t revoked = 0;
  for (User& user : users) {
    const std::size_t missing = std::erase_if(user.roles, [&](const std::string& role) {
      return role != kRootRole && !rows.contains(role_key(role));
    });
    if (missing > 0) put(rows, user_row(user));
    revoked += missing;
  }
  return revoked;
}

}  // namespace

std::vector<std::string> repair_auth(TableRows& rows, bool may_lack_state, std::uint64_t revision) {
  std::vector<std::string> changes;
  std::vector<User> users = load_users(rows);
  if (const std::size_t revoked = revoke_missing_roles(rows, users); revoked > 0) {
    changes.push_back("roles are missing: " + std::to_string(revoked) +
                      " grants of them were removed from the users who had them");
  }
  const bool has_root = std::ranges::any_of(users, [](const User& user) {
    return user.name == kRootUser && std::ranges::find(user.roles, kRootRole) != user.roles.end();
  });
  const auto row = rows.find(std::string(kAuthStateKey));
  const auto found = row == rows.end() ? std::nullopt : std::optional(decode_auth_state(row->second));
  if (found && *found) {
    if (!(*found)->enabled || has_root) return changes;
    put(rows, auth_state_row({.enabled = false, .revision = (*found)->revision}));
    changes.emplace_back(
        "authentication is disabled, because the user root is missing: before clients can reach the new "
        "cluster, create "
        "the users again, and run kvctl auth enable");
  } else if (may_lack_state && has_root) {
    put(rows, auth_state_row({.enabled = true, .revision = revision}));
    changes.emplace_back(
        "authentication is enabled, because there are users, and it is not known whether it was");
  }
  return changes;
}

}  // namespace kv
