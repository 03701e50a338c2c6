#include "libkv/machine/apply/authorize.h"

#include <variant>

#include "libkv/machine/command_table.h"

namespace kv {
namespace {

using Refusal = std::optional<KvError>;

/// Checks the permissions for the keys of a command, or of an operation in a branch of a Txn.
struct StepAuthorizer {
  const AuthTable& table;
  const Principal& principal;
  const LeaseTable& leases;

  Refusal operator()(const RangeOp& op) const { return may_range(table, principal, op); }
  /// If the put attaches the key to a lease, the user also needs write permission for all keys of that lease.
  Refusal operator()(const PutOp& op) const {
    if (const Refusal refusal = table.check_permission(principal, PermissionType::kWrite, op.key, {}))
      return refusal;
    if (op.lease != 0) {
      if (const Refusal refusal = may_change_lease(table, principal, op.lease, leases)) return refusal;
    }
    if (op.prev_kv) return table.check_permission(principal, PermissionType::kRead, op.key, {});
    return std::nullopt;
  }
  Refusal operator()(const DeleteRangeOp& op) const {
    if (const Refusal refusal =
            table.check_permission(principal, PermissionType::kWrite, op.key, op.range_end)) {
      return refusal;
    }
    if (op.prev_kv) return table.check_permission(principal, PermissionType::kRead, op.key, op.range_end);
    return std::nullopt;
  }
  Refusal operator()(const TxnOp& op) const { return may_txn(table, principal, op, leases); }
  Refusal operator()(const LeaseRevokeOp& op) const {
    return may_change_lease(table, principal, op.lease, leases);
  }
};

/// Takes one step for each permitted range, not for each key: every put and every renewal checks this.
Refusal may_access_all_keys(const AuthTable& table, const Principal& principal, PermissionType need,
                            std::int64_t lease, const LeaseTable& leases) {
  if (!table.enabled() || !table.check_admin(principal)) return std::nullopt;
  const User* const user = table.find_user(principal.user);
  for (KeyEnd from = std::string_view(); from;) {
    const std::string* const key = leases.first_key_from(lease, *from);
    if (key == nullptr) break;
    if (user == nullptr || !table.find_permitted_end(*user, need, *key, from))
      return KvError::kPermissionDenied;
  }
  return std::nullopt;
}

}  // namespace

std::optional<KvError> may_range(const AuthTable& table, const Principal& principal, const RangeOp& op) {
  return table.check_permission(principal, PermissionType::kRead, op.key, op.range_end);
}

std::optional<KvError> may_txn(const AuthTable& table, const Principal& principal, const TxnOp& op,
                               const LeaseTable& leases) {
  for (const Compare& compare : op.compares) {
    if (const Refusal refusal =
            table.check_permission(principal, PermissionType::kRead, compare.key, compare.range_end)) {
      return refusal;
    }
  }
  const StepAuthorizer step{table, principal, leases};
  for (const auto* branch : {&op.success, &op.failure}) {
    for (const Op& one : *branch) {
      if (const Refusal refusal = std::visit(step, one.value)) return refusal;
    }
  }
  return std::nullopt;
}

std::optional<KvError> may_change_lease(const AuthTable& table, const Principal& principal,
                                        std::int64_t lease, const LeaseTable& leases) {
  return may_access_all_keys(table, principal, PermissionType::kWrite, lease, leases);
}

std::optional<KvError> may_list_lease(const AuthTable& table, const Principal& principal, std::int64_t lease,
                                      const LeaseTable& leases) {
  return may_access_all_keys(table, principal, PermissionType::kRead, lease, leases);
}

std::optional<KvError> authorize(const AuthTable& table, const LeaseTable& leases,
                                 const std::optional<Principal>& principal, const Operation& operation) {
  if (!table.enabled()) return std::nullopt;
  switch (info_of(operation).access) {
    case CommandAccess::kEveryone:
      return std::nullopt;
    case CommandAccess::kUser:
      return table.check_principal(principal);
    case CommandAccess::kAdmin:
      return table.check_admin(principal);
    case CommandAccess::kAdminOrMember:
      return principal ? table.check_admin(principal) : std::nullopt;
    case CommandAccess::kKeys:
      break;
  }
  if (const Refusal refusal = table.check_principal(principal)) return refusal;
  const auto check_keys = [&]<class Type>(const Type& op) -> Refusal {
    if constexpr (kInfoOf<Type>.access == CommandAccess::kKeys)
      return StepAuthorizer{table, *principal, leases}(op);
    return KvError::kPermissionDenied;
  };
  return std::visit(check_keys, operation);
}

}  // namespace kv
