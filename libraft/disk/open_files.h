// How many files the databases of a member may have open (RLIMIT_NOFILE). Sockets must leave that many free.
#pragma once

#include <cstddef>

#include "libraft/export.h"

namespace raft {

/// How many files and sockets this process may have open.
struct OpenFilesLimit {
  std::size_t now = 0;
  std::size_t highest = 0;  ///< to which the process may raise the limit itself
};
RAFT_EXPORT OpenFilesLimit open_files_limit();
RAFT_EXPORT void raise_open_files_limit();

/// Maximum number of files that a database keeps open, which is LevelDB's option max_open_files. It depends
/// on the limit of the process.
RAFT_EXPORT int database_files_max();

/// The number of files that a member must always be able to open for its log, its state and a snapshot, if
/// the limit of the process is `open_files_max`.
RAFT_EXPORT std::size_t disk_files_max(std::size_t open_files_max);

}  // namespace raft
