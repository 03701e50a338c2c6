// Finds a member whose snapshot has all acknowledged writes.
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
  std::string failure;  ///< of the proof; empty if there is none
};

/// Returns the first endpoint that answers a linearizable read within a few seconds, or else the one with the
/// highest revision. Fails if none can be reached, or if the login fails.
Outcome<SnapshotSourceChoice> choose_snapshot_source(kv::client::Client& client);

/// The text that follows the name of a snapshot in the warning.
inline constexpr const char* kUnconfirmedText =
    ": may lack acknowledged writes, because its member could not confirm with a majority that it was "
    "current";

/// The refusal to save or restore such a snapshot of `subject`. `failure` is that of the proof.
std::unexpected<Failure> refuse_unconfirmed(const std::string& subject, const std::string& failure = "");

/// Whether a snapshot file has the mark that it was saved without that proof
/// (libkv/snapshot/FORMAT.md#snapshot-files).
bool has_unconfirmed_mark(const std::string& path);

}  // namespace tools
