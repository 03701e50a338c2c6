// The state of a cluster at an earlier revision, from the history that its newest state contains.
#pragma once

#include <cstdint>
#include <memory>

#include "libkv/export.h"
#include "libkv/mvcc/database_snapshot.h"
#include "libraft/base/result.h"
#include "libraft/core/snapshot.h"

namespace kv {

/// Seconds that a lease lives which has ended since, unless its client renews it.
inline constexpr std::int64_t kRevivedLeaseSeconds = 60;

/// Reads the state as a snapshot in which `revision` is the newest one. Only keys have a history: users,
/// roles, members and leases are those of the newest state, and there are no results of sessions. If keys
/// belong to a lease that has ended since, it exists again, with a TTL of kRevivedLeaseSeconds.
///
/// Fails with kLimit if the revision does not exist or was compacted. Needs memory for all keys of that
/// revision.
KV_EXPORT raft::Result<std::unique_ptr<raft::SnapshotSource>> open_past_state(
    std::unique_ptr<DatabaseSnapshot> rows, std::uint64_t cluster_id, std::int64_t revision);

}  // namespace kv
