// Reads a state as the bytes of a snapshot.
#pragma once

#include <memory>

#include "libkv/export.h"
#include "libkv/mvcc/database_snapshot.h"
#include "libkv/snapshot/digest.h"
#include "libkv/snapshot/format.h"
#include "libraft/base/result.h"
#include "libraft/base/worker.h"
#include "libraft/core/snapshot.h"

namespace kv {

class StateStream : public raft::SnapshotSource {
 public:
  /// After the last read, it has all bytes. The checksum of a file continues it.
  [[nodiscard]] virtual Digest& digest() = 0;
};

/// Returns what the header of a snapshot says about the state. `rows` must be those of a complete state;
/// otherwise this returns kCorruption.
raft::Result<SnapshotHeader> read_snapshot_header(const DatabaseSnapshot& rows, std::uint64_t cluster_id);

/// `rows` must be those of a complete state of the cluster `cluster_id`; otherwise this returns kCorruption.
/// Damage that is found later is returned by SnapshotSource::read(). For `helper`, see StreamWriter.
KV_EXPORT raft::Result<std::unique_ptr<StateStream>> open_state_source(std::unique_ptr<DatabaseSnapshot> rows,
                                                                       std::uint64_t cluster_id,
                                                                       raft::Worker* helper = nullptr);
/// For the rows that follow the files of a copy. Only the receiver can verify that these are complete.
raft::Result<std::unique_ptr<raft::SnapshotSource>> open_rest_of_copy(std::unique_ptr<DatabaseSnapshot> rows,
                                                                      const SnapshotHeader& header);

}  // namespace kv
