// Decides, on the state before a Txn, which branches will be executed and whether an operation in them fails
// (ETCD_API.md#txn). After that, the execution can only fail because of the disk.
#pragma once

#include <cstdint>
#include <expected>
#include <vector>

#include "libkv/lease/lease_table.h"
#include "libkv/machine/command.h"
#include "libkv/mvcc/read/range_reader.h"

namespace kv {

/// For each Txn that is executed, whether its comparisons succeeded. The outermost Txn comes first, then the
/// nested ones depth-first in the order of the operations.
using TxnPath = std::vector<bool>;

/// The branch that is executed.
const std::vector<Op>& branch_of(const TxnOp& txn, bool succeeded);
std::vector<Op>& branch_of(TxnOp& txn, bool succeeded);

/// Every member reads and writes the values of puts with ignore_value, however small the request is. This
/// permits 128 of 1.5 MiB, as many as a Txn without nesting can have by default.
inline constexpr std::uint64_t kKeptValueBytesMax = (192U << 20U) + (64U << 10U);

/// `state` is that before the Txn: of a view for a read-only Txn, and of the store for a Txn in the log.
/// `leases` may be null if the Txn has no puts.
std::expected<TxnPath, ReadFault> plan_txn(const ReadContext& state, const LeaseTable* leases,
                                           const TxnOp& txn, std::uint64_t kept_bytes_max = UINT64_MAX);

}  // namespace kv
