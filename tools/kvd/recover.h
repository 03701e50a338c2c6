// `kvd recover` and --force-new-cluster: create a cluster of one member from a data directory (recovery.h).
#pragma once

#include "libraft/base/log_event.h"
#include "libraft/base/result.h"
#include "tools/kvd/config.h"
#include "tools/kvd/recovery.h"

namespace tools::kvd {

/// Runs `kvd recover`: prints the result, or returns the error.
raft::Result<void> recover_command(const Config& config);

/// Prepares the data directory for a start: completes a recovery that was interrupted, and carries out
/// --force-new-cluster, but only once.
raft::Result<void> recover_before_start(const Config& config, const raft::LogSink& log,
                                        const RecoveryProgress& progress);

}  // namespace tools::kvd
