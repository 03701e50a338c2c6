// Converts a snapshot to the first state of another cluster. This is how a backup is restored.
#pragma once

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "libkv/mvcc/rows/record.h"
#include "libkv/snapshot/format.h"
#include "libraft/base/result.h"

namespace leveldb {
class Env;
}

namespace kv {

/// What a StateSink changes in the snapshot that it reads. Keys, values and versions do not change, nor do
/// the revisions of the keys.
struct SnapshotRewriter {
  raft::EntryId first;  ///< the last applied entry of the new state
  raft::Configuration configuration;
  /// The members of the new cluster: rows under kMemberPrefix. They replace all members in the snapshot.
  std::vector<std::pair<std::string, std::string>> members;
  /// The revision is increased by this number, which must not be negative. All revisions before the new one
  /// then count as compacted. A client that continues a watch of the old cluster is therefore notified that
  /// it has missed changes, and does not wait for a revision that is far in the future.
  std::int64_t bump = 0;
  /// Revisions before the newest one count as compacted, even if `bump` is 0.
  bool mark_compacted = false;
  /// If not empty, the value of the row kCommandVersionKey, in place of that in the snapshot.
  std::string command_version = {};

  /// Whether the new state has this row of the snapshot.
  [[nodiscard]] bool keeps(std::string_view key) const;
  /// Both return kLimit if the revision cannot be increased by `bump`.
  [[nodiscard]] raft::Result<EndMark> rewrite(EndMark mark) const;
  [[nodiscard]] raft::Result<SnapshotHeader> rewrite(const SnapshotHeader& header,
                                                     std::uint64_t cluster_id) const;
};

/// Increases the revision of the closed state in `path` durably to `revision`, as `bump` does, unless it is
/// that high already. Only for the first state of a cluster, before any member has run.
[[nodiscard]] raft::Result<void> raise_revision(leveldb::Env& env, const std::string& path,
                                                std::int64_t revision);

}  // namespace kv
