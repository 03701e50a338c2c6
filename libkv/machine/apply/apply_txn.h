// Applies a Txn (ETCD_API.md#txn).
#pragma once

#include <expected>

#include "libkv/lease/lease_table.h"
#include "libkv/machine/apply/result_reader.h"
#include "libkv/machine/command.h"
#include "libkv/machine/outcome.h"
#include "libkv/mvcc/store.h"

namespace kv {

/// Evaluates all comparisons and checks all operations against the state before the Txn, and then executes
/// the operations. If the result is an error, nothing was changed.
std::expected<TxnResult, ReadFault> apply_txn(Store& store, const LeaseTable& leases, TxnOp&& txn,
                                              ResultReader& results, std::uint32_t command_version);

}  // namespace kv
