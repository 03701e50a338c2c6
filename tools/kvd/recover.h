// `kvd recover`: creates a cluster of one member from a data directory (recovery.h).
#pragma once

#include "libkv/member/recovery.h"
#include "libraft/base/result.h"
#include "tools/kvd/config.h"

namespace tools::kvd {

/// Runs `kvd recover`: prints the result, or returns the error.
raft::Result<void> recover_command(const Config& config);

}  // namespace tools::kvd
