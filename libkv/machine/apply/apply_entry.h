// Applies the entries of the log to the replicated state.
#pragma once

#include "libkv/machine/apply/unread_results.h"
#include "libkv/machine/state_machine.h"
#include "libkv/machine/tables/replicated_state.h"
#include "libraft/base/result.h"
#include "libraft/core/types.h"

namespace kv {

/// Applies an entry with a command. If the command is refused, the outcome says so. Fails if the disk does,
/// and with kMismatch if the cluster begins to use commands that this program does not support.
/// `unread` receives what the outcome lacks although it is awaited; see ResultReader.
raft::Result<AppliedCommand> apply_command(ReplicatedState& state, const raft::Entry& entry,
                                           const IsAwaited& is_awaited, std::vector<UnreadRange>& unread);

/// Stores a configuration in the state, for snapshots and the next start. The Raft core handles the
/// membership itself.
raft::Result<void> apply_configuration(ReplicatedState& state, const raft::Entry& entry);

// The operations on keys, in apply_kv.cc. They require a request (Store::begin_request).

/// See ETCD_API.md#put and #deleterange. If the result is an error, nothing was changed.
std::expected<PutResult, ReadFault> apply_put(Store& store, const LeaseTable& leases, PutOp&& op,
                                              ResultReader& results);
std::expected<DeleteRangeResult, ReadFault> apply_delete_range(Store& store, const DeleteRangeOp& op,
                                                               ResultReader& results);

/// Evaluates all comparisons and checks all operations against the state before the Txn, and then executes
/// the operations. If the result is an error, nothing was changed.
std::expected<TxnResult, ReadFault> apply_txn(Store& store, const LeaseTable& leases, TxnOp&& txn,
                                              ResultReader& results, std::uint32_t command_version);

}  // namespace kv
