// A second, simple implementation of users, roles and permissions. It predicts which requests are denied.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "libkv/machine/command.h"
#include "libkv/machine/outcome.h"

namespace sim {

/// Stores permissions as they were granted, and checks them key by key.
class AuthModel {
 public:
  /// `keys_of` returns the keys that are attached to a lease.
  explicit AuthModel(std::function<std::vector<std::string>(std::int64_t lease)> keys_of)
      : keys_of_(std::move(keys_of)) {}

  /// The error with which the command is denied, or nothing if it is permitted.
  [[nodiscard]] std::optional<kv::KvError> refusal(const kv::Command& command) const;
  /// Applies a change of users or roles and returns its expected result. Returns nothing for all other
  /// operations.
  std::optional<std::expected<kv::OperationResult, kv::KvError>> apply(const kv::Operation& operation);

 private:
  struct Account {
    bool no_password = false;
    std::set<std::string> roles;
  };
  /// The key and the range end (empty for a single key) of each granted permission, with its type.
  using Grants = std::map<std::pair<std::string, std::string>, kv::PermissionType>;
  struct ChangeVisitor;
  struct PermissionCheck;

  [[nodiscard]] bool is_root(const std::string& user) const;
  [[nodiscard]] bool allows(const std::string& user, const std::string& key, bool write) const;
  [[nodiscard]] bool covers(const std::string& user, const std::string& key, const std::string& range_end,
                            bool write) const;

  std::function<std::vector<std::string>(std::int64_t)> keys_of_;
  bool enabled_ = false;
  std::uint64_t revision_ = 1;
  std::map<std::string, Account> users_;
  std::map<std::string, Grants> roles_;
};

}  // namespace sim
