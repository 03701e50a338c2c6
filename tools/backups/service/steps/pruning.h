// Verifies the backups on which a directory relies, and deletes its expired files.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "tools/backups/service/steps/host.h"

namespace tools {

/// Reads the newest backup of each history, and the first one of each period. With a `cutoff`, the latter is
/// only the one that replaces the expired backups. Without one, it also reads those that are named earlier
/// than their last entry. Removes damaged backups from the catalog, and returns the first failure.
Outcome<void> inspect_needed_backups(kv::backup::Catalog& catalog, BackupFolder& folder,
                                     std::optional<std::uint64_t> cutoff = {});

/// Only a disk that is really full justifies pruning the files of other clusters, which may have a longer
/// retention. A refusal by RoomCheck does not.
inline bool is_from_full_disk(const Failure& failure) {
  return failure.is_out_of_space && failure.cause != raft::Cause::kNoRoom;
}

/// Without a cluster, the files of all are pruned. Returns how many were deleted, and passes a line about
/// each to `print`. Fails with kExitData, after pruning, if a backup that is needed is damaged.
Outcome<std::size_t> prune_folder(BackupFolder& folder, std::uint64_t keep_days,
                                  std::optional<std::uint64_t> cluster,
                                  const std::function<void(const std::string&)>& print);

}  // namespace tools
