// Applies the commands that grant, revoke, expire and checkpoint leases.
#pragma once

#include <expected>

#include "libkv/lease/shared_lease_table.h"
#include "libkv/machine/command.h"
#include "libkv/machine/outcome.h"
#include "libkv/machine/tables/replicated_table.h"
#include "libkv/mvcc/store.h"

namespace kv {

/// The leases, and the keys that are attached to them. They are not copied for readers, who lock the table
/// instead (libkv/lease/shared_lease_table.h).
class ReplicatedLeases final : public ReplicatedTable, public SharedLeaseTable {
 public:
  using ReplicatedTable::ReplicatedTable;
  [[nodiscard]] raft::Result<void> load(const Store& store) override;
};

/// See ETCD_API.md#lease. If the result is an error, nothing was changed.
std::expected<LeaseGrantResult, ReadFault> apply_grant(Store& store, SharedLeaseTable& leases,
                                                       const LeaseGrantOp& op);
std::expected<LeaseRevokeResult, ReadFault> apply_revoke(Store& store, SharedLeaseTable& leases,
                                                         const LeaseRevokeOp& op);
/// `term` is the term of the log entry that contains the command.
std::expected<LeaseRevokeResult, ReadFault> apply_expire(Store& store, SharedLeaseTable& leases,
                                                         const LeaseExpireOp& op, raft::Term term);
LeaseCheckpointResult apply_checkpoint(Store& store, SharedLeaseTable& leases, const LeaseCheckpointOp& op,
                                       raft::Term term);

/// Updates the keys of each lease from the writes since the last call.
void update_lease_keys(Store& store, SharedLeaseTable& leases);

}  // namespace kv
