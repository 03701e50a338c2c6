// The file `member-key`, which has the private key of a member (libraft/cluster/FORMAT.md). It stays in place
// when data is set aside, so that the member can prove that it may replace itself.
#pragma once

#include <optional>
#include <string>

#include "libraft/base/result.h"
#include "libraft/cluster/config.h"
#include "libraft/export.h"

namespace raft {

/// Returns the private key, or nothing if the file is missing or damaged. Errors: kMismatch (a later format),
/// and those of the disk.
RAFT_EXPORT Result<std::optional<std::string>> read_key_file(const MemberDirectory& directory);
RAFT_EXPORT Result<void> write_key_file(const MemberDirectory& directory, const std::string& secret);

/// Draws a private key from ClusterConfig::random.
std::string draw_secret(const ClusterConfig& config);

}  // namespace raft
