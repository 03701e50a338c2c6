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
                                     std::optional<kv::backup::Time> cutoff = {});

/// Which files of a cluster may be deleted.
struct Retention {
  std::uint64_t days = 0;
  kv::backup::Time since;            ///< files from before this time stay
  std::uint64_t days_of_others = 0;  ///< the longest retention that other members have noted in the directory
};

/// Returns the retention of `days` for a directory that has no notes yet. Call it before adding files.
Retention first_retention(BackupHost& host, const BackupSettings& settings, std::uint64_t days);
/// Returns what applies in BACKUP_DIR if the result of first_retention() is `first`, and notes it there.
Retention settle_retention(BackupHost& host, const BackupSettings& settings, const Retention& first);

/// Without a cluster, the files of all are pruned. Returns how many were deleted, and passes a line about
/// each to `print`. Fails with kExitData, after pruning, if a backup that is needed is damaged.
Outcome<std::size_t> prune_folder(BackupFolder& folder, const Retention& retention,
                                  std::optional<std::uint64_t> cluster,
                                  const std::function<void(const std::string&)>& print);

}  // namespace tools
