// Verifies the files of a running member that it would only read at its next start.
#pragma once

#include <string>

#include "libkv/directory/data_directory.h"
#include "libraft/base/result.h"
#include "libraft/core/types.h"

namespace kv::member {

/// Reads the whole Raft log, which must reach the entry `applied`, and the files that say whose `directory`
/// is. Checks that the database in `state` has all its files. The member may write meanwhile.
raft::Result<void> verify_files(const DataDirectory& directory, const std::string& state,
                                raft::Index applied);

}  // namespace kv::member
