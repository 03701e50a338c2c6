#include "libkv/machine/authorize.h"

#include <variant>

namespace kv {
namespace {

using Refusal = std::optional<KvError>;

/// Checks an operation in a branch of a Txn.
struct StepAuthorizer {
  const AuthTable& table;
  const Principal& principal;
  const LeaseTable& leases;

  Refusal operator()(const RangeOp& op) const { return may_range(table, principal, op); }
  Refusal operator()(const PutOp& op) const { return may_put(table, principal, op, leases); }
  Refusal operator()(const DeleteRangeOp& op) const { return may_delete(table, principal, op); }
  Refusal operator()(const TxnOp& op) const { return may_txn(table, principal, op, leases); }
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

/// Checks a command. Writes of clients require a user. Commands that require an administrator when a client
/// sends them are also proposed by the members themselves, without a user.
struct CommandAuthorizer {
  const AuthTable& table;
  const LeaseTable& leases;
  const std::optional<Principal>& principal;

  Refusal operator()(const PutOp& op) const { return check_client_write(op); }
  Refusal operator()(const DeleteRangeOp& op) const { return check_client_write(op); }
  Refusal operator()(const TxnOp& op) const { return check_client_write(op); }
  Refusal operator()(const LeaseGrantOp&) const { return table.check_principal(principal); }
  Refusal operator()(const LeaseRevokeOp& op) const {
    if (const Refusal refusal = table.check_principal(principal)) return refusal;
    return may_change_lease(table, *principal, op.lease, leases);
  }
  /// The member that proposed this command has verified the password.
  Refusal operator()(const AuthenticateOp&) const { return std::nullopt; }

  Refusal operator()(const AuthEnableOp&) const { return table.check_admin(principal); }
  Refusal operator()(const AuthDisableOp&) const { return table.check_admin(principal); }
  Refusal operator()(const UserAddOp&) const { return table.check_admin(principal); }
  Refusal operator()(const UserDeleteOp&) const { return table.check_admin(principal); }
  Refusal operator()(const UserChangePasswordOp&) const { return table.check_admin(principal); }
  Refusal operator()(const UserGrantRoleOp&) const { return table.check_admin(principal); }
  Refusal operator()(const UserRevokeRoleOp&) const { return table.check_admin(principal); }
  Refusal operator()(const RoleAddOp&) const { return table.check_admin(principal); }
  Refusal operator()(const RoleDeleteOp&) const { return table.check_admin(principal); }
  Refusal operator()(const RoleGrantPermissionOp&) const { return table.check_admin(principal); }
  Refusal operator()(const RoleRevokePermissionOp&) const { return table.check_admin(principal); }

  Refusal operator()(const CompactOp&) const { return check_internal(); }
  Refusal operator()(const AlarmOp&) const { return check_internal(); }
  Refusal operator()(const PublishMemberOp&) const { return check_internal(); }
  Refusal operator()(const AddMemberOp&) const { return check_internal(); }
  Refusal operator()(const RemoveMemberOp&) const { return check_internal(); }
  Refusal operator()(const UpdateMemberOp&) const { return check_internal(); }
  Refusal operator()(const PromoteMemberOp&) const { return check_internal(); }
  Refusal operator()(const LeaseExpireOp&) const { return check_internal(); }
  Refusal operator()(const LeaseCheckpointOp&) const { return check_internal(); }
  Refusal operator()(const RaiseVersionOp&) const { return check_internal(); }

 private:
  template <class ClientOp>
  [[nodiscard]] Refusal check_client_write(const ClientOp& op) const {
    if (const Refusal refusal = table.check_principal(principal)) return refusal;
    return StepAuthorizer{table, *principal, leases}(op);
  }
  [[nodiscard]] Refusal check_internal() const {
    return principal ? table.check_admin(principal) : std::nullopt;
  }
};

}  // namespace

std::optional<KvError> may_range(const AuthTable& table, const Principal& principal, const RangeOp& op) {
  return table.check_permission(principal, PermissionType::kRead, op.key, op.range_end);
}

std::optional<KvError> may_put(const AuthTable& table, const Principal& principal, const PutOp& op,
                               const LeaseTable& leases) {
  if (const Refusal refusal = table.check_permission(principal, PermissionType::kWrite, op.key, {}))
    return refusal;
  if (op.lease != 0) {
    if (const Refusal refusal = may_change_lease(table, principal, op.lease, leases)) return refusal;
  }
  if (op.prev_kv) return table.check_permission(principal, PermissionType::kRead, op.key, {});
  return std::nullopt;
}

std::optional<KvError> may_delete(const AuthTable& table, const Principal& principal,
                                  const DeleteRangeOp& op) {
  if (const Refusal refusal =
          table.check_permission(principal, PermissionType::kWrite, op.key, op.range_end)) {
    return refusal;
  }
  if (op.prev_kv) return table.check_permission(principal, PermissionType::kRead, op.key, op.range_end);
  return std::nullopt;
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
  return std::visit(CommandAuthorizer{table, leases, principal}, operation);
}

}  // namespace kv
