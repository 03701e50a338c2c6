// Reads the keys of a snapshot.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "libkv/snapshot/live_keys.h"
#include "tools/backups/input.h"
#include "tools/common/cli/options.h"
#include "tools/common/cli/outcome.h"

namespace tools {

/// Reads all of `input`, and returns the keys at the revision in --rev, or the current ones. As a snapshot is
/// ordered by revision, the keys are held in memory until its end. Fails with kExitLimit if the history does
/// not contain the revision. If this succeeds, the snapshot is complete.
Outcome<kv::LiveKeyMap> read_keys(Input& input, const ParsedOptions& parsed, kv::LiveKeyOptions options);

/// Fails with kLimit if `revision` cannot be read from a snapshot with this header.
raft::Result<void> check_revision(const kv::SnapshotHeader& header, std::int64_t revision);

/// Formats a key as one line of JSON, {"key":…,"value":…,"create_revision":…}, like kvctl export. kvctl
/// import can read it. `decode`: see write_decoded().
std::string json_line(std::string_view key, const kv::LiveKey& live, bool with_value, bool decode);

}  // namespace tools
