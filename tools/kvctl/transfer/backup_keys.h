// Reads the keys of a backup. kvsnap does the work, so that kvctl needs no state machine.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "tools/common/key_diff.h"

namespace tools::kvctl {

/// A state as kvsnap restore selects it.
struct BackupState {
  std::string snapshot;
  std::string archive;                ///< empty: none
  std::optional<std::uint64_t> time;  ///< in milliseconds since 1970
  std::int64_t revision = 0;          ///< 0: none
};

/// Returns the keys that start with `prefix`, with their values and leases. All of the backup has been read
/// and checked when this returns. If kvsnap fails, it prints the reason, and the failure has its exit code.
/// Must be called before other threads are started, as it catches signals to delete its temporary files.
Outcome<std::unique_ptr<KeySequence>> backup_keys(const BackupState& state, const std::string& prefix);

}  // namespace tools::kvctl
