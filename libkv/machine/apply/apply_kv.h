// Applies puts, deletes and Txns.
#pragma once

#include <expected>

#include "libkv/lease/lease_table.h"
#include "libkv/machine/apply/unread_results.h"
#include "libkv/machine/command.h"
#include "libkv/machine/outcome.h"
#include "libkv/mvcc/store.h"

namespace kv {

/// For separate requests (ETCD_API.md#put and #deleterange). If the result is an error, nothing was changed.
std::expected<PutResult, ReadFault> apply_put(Store& store, const LeaseTable& leases, PutOp&& op,
                                              ResultReader& results);
std::expected<DeleteRangeResult, ReadFault> apply_delete_range(Store& store, const DeleteRangeOp& op,
                                                               ResultReader& results);

/// Evaluates all comparisons and checks all operations against the state before the Txn, and then executes
/// the operations. If the result is an error, nothing was changed.
std::expected<TxnResult, ReadFault> apply_txn(Store& store, const LeaseTable& leases, TxnOp&& txn,
                                              ResultReader& results, std::uint32_t command_version);

}  // namespace kv
