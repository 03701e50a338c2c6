// The locks with which databases keep other processes out. They are the same as LevelDB's own.
#pragma once

#include <leveldb/env.h>

#include <memory>

#include "libraft/disk/held_directories.h"
#include "libraft/export.h"

namespace raft {

/// Creates the file if necessary, and locks it until `lock` is destroyed. Fails if this or another process
/// has locked it.
RAFT_EXPORT leveldb::Status lock_file(const FilePlace& place, std::unique_ptr<leveldb::FileLock>& lock);

}  // namespace raft
