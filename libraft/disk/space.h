// Measures disks for the budget (budget.h). Thread-safe.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "libraft/base/result.h"
#include "libraft/export.h"

namespace raft {

/// Returns the free bytes on the disk of `path`, or nothing if it has no known limit.
RAFT_EXPORT std::optional<std::uint64_t> free_bytes(const std::string& path);

struct DiskSpace;
/// Returns an `earlier` result of disk_space() with the current free bytes and inodes. Lists no files.
RAFT_EXPORT std::optional<DiskSpace> refresh_free_space(const std::string& path, const DiskSpace& earlier);

/// Returns budget::slack() for the disk of an open file.
std::uint64_t slack_for(int file);

/// Asks the budget whether work that can wait may write `bytes` in `directory`. Fails with kNoSpace if not.
RAFT_EXPORT Result<void> check_room(const std::string& directory, std::uint64_t bytes);

/// Whether an error is one of check_room(). No write has failed then, so the work can be tried again.
RAFT_EXPORT bool is_postponed(const Error& error);

}  // namespace raft
