// Verifies the files of a running member that it would only read at its next start.
#pragma once

#include <string>

#include "libraft/base/result.h"

namespace kv::member {

/// Reads the whole Raft log in the directory `log`, and checks that the database in `state` has all its
/// files. The member may write meanwhile.
raft::Result<void> verify_files(const std::string& log, const std::string& state);

}  // namespace kv::member
