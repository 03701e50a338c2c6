// Decides which backups in a directory must be read before anything relies on them.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "libkv/backup/catalog.h"
#include "tools/common/cli/outcome.h"

namespace tools {

class BackupInspector {
 public:
  virtual ~BackupInspector() = default;

  /// Reads all of a backup, and sets `changed`. Fails with kExitData if it is damaged.
  virtual Outcome<void> inspect(kv::backup::Backup& backup) = 0;
  /// Returns the time of its last entry, if the archive has that.
  virtual std::optional<std::uint64_t> archived_time(const kv::backup::Backup& backup) = 0;
  /// Tells the service and the other commands that a file is damaged.
  virtual void note_damage(const std::string& subject) = 0;
};

/// Inspects the newest backup of each history, and the first one of each period. With a `cutoff`, the latter
/// is only the one that replaces the expired backups. Without one, also inspects those that are named earlier
/// than their last entry. Leaves damaged ones out of the catalog, and returns the first failure.
Outcome<void> inspect_needed_backups(kv::backup::Catalog& catalog, BackupInspector& inspector,
                                     std::optional<std::uint64_t> cutoff = {});

}  // namespace tools
