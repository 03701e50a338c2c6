// Finds a member whose snapshot has all acknowledged writes, and marks the files of those that may not.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "libkv/client/client.h"
#include "tools/common/cli/outcome.h"

namespace tools {

struct SnapshotSourceChoice {
  kv::client::Settings settings;  ///< for the download
  /// The revision that a majority has confirmed to the member. Not set if no member could prove one.
  std::optional<std::int64_t> confirmed;
};

/// Returns the first endpoint that answers a linearizable read within a few seconds, or else the one with the
/// highest revision. Fails if none can be reached, or if the login fails.
Outcome<SnapshotSourceChoice> choose_snapshot_source(kv::client::Client& client);

/// The text that follows the name of a snapshot in the warning.
inline constexpr const char* kUnconfirmedText =
    ": may lack acknowledged writes, because its member could not confirm with a majority that it was "
    "current";

/// Writes or deletes the mark beside a complete snapshot file (libkv/snapshot/FORMAT.md#snapshot-files).
Outcome<void> set_unconfirmed_mark(const std::string& path, bool is_unconfirmed);
bool has_unconfirmed_mark(const std::string& path);

}  // namespace tools
