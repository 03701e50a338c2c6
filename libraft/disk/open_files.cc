#include "libraft/disk/open_files.h"

#include <sys/resource.h>

#include <algorithm>

#include "libraft/base/check.h"

namespace raft {
namespace {

/// LevelDB's minimum and default.
constexpr std::size_t kDatabaseFilesMin = 74;
constexpr std::size_t kDatabaseFilesUsual = 1000;
/// Enough for a state of 128 GiB. Each open table also has its index in memory.
constexpr std::size_t kDatabaseFilesMax = 16384;
/// The log, the state, and the state that is being received from another member.
constexpr std::size_t kDatabases = 3;
/// Directories, snapshots and other files that are open for a short time.
constexpr std::size_t kOtherFiles = 32;

/// With the share, all databases together take less than a quarter of the limit, unless that is very low.
constexpr std::size_t kDatabaseShare = 16;
/// Beyond the usual number, they take less than a thirteenth.
constexpr std::size_t kLargeDatabaseShare = 40;

std::size_t database_files(std::size_t open_files_max) {
  return std::max(std::clamp(open_files_max / kDatabaseShare, kDatabaseFilesMin, kDatabaseFilesUsual),
                  std::min(open_files_max / kLargeDatabaseShare, kDatabaseFilesMax));
}

}  // namespace

OpenFilesLimit open_files_limit() {
  rlimit limit{};
  RAFT_CHECK(::getrlimit(RLIMIT_NOFILE, &limit) == 0);
  return {.now = limit.rlim_cur, .highest = limit.rlim_max};
}

void raise_open_files_limit() {
  const rlim_t highest = open_files_limit().highest;
  const rlimit limit{.rlim_cur = highest, .rlim_max = highest};
  static_cast<void>(::setrlimit(RLIMIT_NOFILE, &limit));  // on failure, the old limit remains
}

int database_files_max() {
  return static_cast<int>(database_files(open_files_limit().now));
}

std::size_t disk_files_max(std::size_t open_files_max) {
  return kDatabases * database_files(open_files_max) + kOtherFiles;
}

}  // namespace raft
