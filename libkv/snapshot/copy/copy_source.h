// Reads a state for another member, with its sealed generations as files (libkv/snapshot/FORMAT.md#copies).
#pragma once

#include <cstdint>
#include <memory>

#include "libkv/mvcc/storage/database.h"
#include "libraft/base/result.h"
#include "libraft/core/snapshot.h"

namespace kv {

/// Returns a portable snapshot if there are no files to send. The receiver must get the chunks as they were
/// read, and the first one must have room for kCopyPrelude.
raft::Result<std::unique_ptr<raft::SnapshotSource>> open_copy_source(std::shared_ptr<const Database> database,
                                                                     std::uint64_t cluster_id);

}  // namespace kv
