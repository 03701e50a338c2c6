// Defines which permissions each operation requires (ETCD_API.md#permissions). Commands are checked when they
// are applied, and reads by the API.
#pragma once

#include <optional>

#include "libkv/auth/auth_table.h"
#include "libkv/lease/lease_table.h"
#include "libkv/machine/command.h"
#include "libkv/mvcc/range.h"

namespace kv {

// Each function returns the error with which the operation is rejected, or nullopt if it is allowed. While
// authentication is off, everything is allowed. Only authorize() also checks that the user was authenticated
// after the last change of users and roles.

std::optional<KvError> may_range(const AuthTable& table, const Principal& principal, const RangeOp& op);
/// Checks the comparisons and the operations of both branches, including nested Txns.
std::optional<KvError> may_txn(const AuthTable& table, const Principal& principal, const TxnOp& op,
                               const LeaseTable& leases);
/// For revoking a lease and keeping it alive: requires write permission for all of its keys.
std::optional<KvError> may_change_lease(const AuthTable& table, const Principal& principal,
                                        std::int64_t lease, const LeaseTable& leases);
/// For listing the keys of a lease: requires read permission for all of them.
std::optional<KvError> may_list_lease(const AuthTable& table, const Principal& principal, std::int64_t lease,
                                      const LeaseTable& leases);

/// The complete check of a command when it is applied. Without a principal, only the commands that members
/// propose themselves are allowed.
std::optional<KvError> authorize(const AuthTable& table, const LeaseTable& leases,
                                 const std::optional<Principal>& principal, const Operation& operation);

}  // namespace kv
