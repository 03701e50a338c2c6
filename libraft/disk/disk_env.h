// The Env for the Raft log and the database of a member. It protects them from defects of LevelDB, see
// README.md in this folder.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "libraft/disk/fail_stop_env.h"
#include "libraft/export.h"

namespace raft {

struct DiskOptions {
  /// Log files are preallocated in steps of this size, so that a sync writes only data and no metadata.
  std::size_t log_preallocation_bytes = 4U << 20U;
  /// The part of DiskSpace::required that does not depend on the data. Only disk_space() uses it: the Env
  /// writes as long as the disk lets it.
  std::uint64_t reserve_bytes = 16U << 20U;
  /// Not a setting: the Env counts here the space of the log files that are open for writing. The next start
  /// copies them.
  std::shared_ptr<std::atomic<std::uint64_t>> open_log_bytes =
      std::make_shared<std::atomic<std::uint64_t>>(0);
};

/// The free space on a disk, and what the databases need, in bytes.
struct DiskSpace {
  std::uint64_t free = 0;
  /// If less is free, the databases will soon be unable to grow. Clients should add no data then, so that the
  /// members can still elect a leader and delete data.
  std::uint64_t required = 0;
  /// If less is free, it is time to warn that the disk will be full.
  std::uint64_t low = 0;
  /// How many more files can be created. Not set if the file system has no limit.
  std::optional<std::uint64_t> free_inodes = std::nullopt;

  /// The same limits for inodes. A new segment of the log, or a restart, takes about ten.
  static constexpr std::uint64_t kRequiredInodes = 32;
  static constexpr std::uint64_t kLowInodes = 256;

  [[nodiscard]] bool has_few_inodes() const { return free_inodes && *free_inodes < kLowInodes; }
  [[nodiscard]] bool is_nearly_full() const {
    return free < required || (free_inodes && *free_inodes < kRequiredInodes);
  }
  [[nodiscard]] bool is_low() const { return free < low || has_few_inodes(); }
};

/// Returns the space in the file system of `path`, or nullopt if it cannot be determined.
RAFT_EXPORT std::optional<DiskSpace> disk_space(const std::string& path, const DiskOptions& options);

/// The Envs below release the space of removed files in the background. Waits until they have done so for the
/// files that were removed before this call.
RAFT_EXPORT void await_released_space();

/// Returns an Env that reads with pread, writes with pwrite, syncs directories, and preallocates log files,
/// wrapped in a FailStopEnv. Thread-safe. Must outlive the databases opened
/// with it.
RAFT_EXPORT std::unique_ptr<FailStopEnv> make_disk_env(const DiskOptions& options);

/// Returns the same Env without the FailStopEnv, for reading or to be wrapped by another Env.
RAFT_EXPORT std::unique_ptr<leveldb::Env> make_posix_env(const DiskOptions& options);

}  // namespace raft
