// Two Envs that save work and descriptors. Both are thread-safe, and must outlive their files.
#pragma once

#include <leveldb/env.h>

#include <cstddef>
#include <memory>

#include "libraft/export.h"

namespace raft {

/// Leaves LevelDB's log files empty, for a database that is useless until it is complete. Its writes reach
/// the disk only with flush_database().
RAFT_EXPORT std::unique_ptr<leveldb::Env> make_logless_env(leveldb::Env* target);

/// Keeps about `files_max` tables open, however many databases use it. A table is opened when it is read, so
/// it must not be removed while it is in use. Also see pooled_rows.h.
RAFT_EXPORT std::unique_ptr<leveldb::Env> make_pooled_env(leveldb::Env* target, std::size_t files_max);

}  // namespace raft
