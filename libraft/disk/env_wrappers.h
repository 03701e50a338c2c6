// Two Envs that save work and descriptors. Both are thread-safe, and must outlive their files.
#pragma once

#include <leveldb/env.h>

#include <cstddef>
#include <memory>

#include "libraft/base/result.h"
#include "libraft/export.h"

namespace raft {

/// Leaves LevelDB's log files empty, for a database that is useless until it is complete. Its writes reach
/// the disk only with flush_database().
RAFT_EXPORT std::unique_ptr<leveldb::Env> make_logless_env(leveldb::Env* target);
/// Only log files stop growing before the disk is full (libraft/disk/README.md#rules), so users of that Env
/// call this before they write. Returns kNoSpace if tables of `bytes` in `directory` would not leave the
/// reserve free.
RAFT_EXPORT Result<void> check_room(const std::string& directory, std::uint64_t bytes);

/// Keeps about `files_max` tables open, however many databases use it. A table is opened when it is read, so
/// it must not be removed while it is in use.
RAFT_EXPORT std::unique_ptr<leveldb::Env> make_pooled_env(leveldb::Env* target, std::size_t files_max);

}  // namespace raft
