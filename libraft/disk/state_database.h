// A LevelDB database for the state of a program (DiskState in libraft/node/node.h).
#pragma once

#include <leveldb/db.h>
#include <leveldb/env.h>

#include <memory>
#include <string>

#include "libraft/base/result.h"
#include "libraft/export.h"

namespace raft {

/// Opens the database, or creates it. `env` must come from make_disk_env(), and outlive the result.
///
/// Use this in place of leveldb::DB::Open, with which a power failure can leave a database that does not
/// open, or that has later writes without earlier ones (README.md in this folder). With this function, the
/// database has all writes up to some point, and a synced write makes all earlier ones durable.
RAFT_EXPORT Result<std::unique_ptr<leveldb::DB>> open_state_database(leveldb::Env& env,
                                                                     const std::string& path);

}  // namespace raft
