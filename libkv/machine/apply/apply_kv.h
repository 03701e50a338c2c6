// Applies puts and deletes, both as separate requests and as operations inside a Txn.
#pragma once

#include <expected>

#include "libkv/lease/lease_table.h"
#include "libkv/machine/apply/result_reader.h"
#include "libkv/machine/command.h"
#include "libkv/machine/outcome.h"
#include "libkv/mvcc/store.h"

namespace kv {

/// For separate requests (ETCD_API.md#put and #deleterange). If the result is an error, nothing was changed.
std::expected<PutResult, ReadFault> apply_put(Store& store, const LeaseTable& leases, PutOp&& op,
                                              ResultReader& results);
std::expected<DeleteRangeResult, ReadFault> apply_delete_range(Store& store, const DeleteRangeOp& op,
                                                               ResultReader& results);

/// For operations inside a request. The caller must have checked that the lease exists, and that the key
/// exists if ignore_value or ignore_lease is set.
std::expected<PutResult, ReadFault> put_step(Store& store, PutOp&& op, ResultReader& results);
std::expected<DeleteRangeResult, ReadFault> delete_range_step(Store& store, const DeleteRangeOp& op,
                                                              ResultReader& results);

}  // namespace kv
