// Reads the keys of the backup that --snapshot names, for diff and restore-keys.
#pragma once

#include <string>

#include "tools/backups/backups.h"
#include "tools/backups/snapshot_keys.h"

namespace tools::kvctl {

/// Returns the keys that begin with `prefix`, in the state of `target`. `options` must also have
/// kIdentityOption and kHistoryOption.
Outcome<SnapshotKeys> backup_keys(const ParsedOptions& options, const kv::backup::Target& target,
                                  const std::string& prefix);

}  // namespace tools::kvctl
