// `kvd move`: lets kvd take the place of a member of etcd (libkv/member/move.h).
#pragma once

#include "libraft/base/result.h"
#include "tools/kvd/config.h"
#include "tools/kvd/etcd_settings.h"

namespace tools::kvd {

/// Runs `kvd move`: prints the result, or returns the error. If there is a manifest, writes it, and waits
/// until the data is converted.
raft::Result<void> move_command(const Config& config, const Manifest& manifest);
/// Runs `kvd move --back`.
raft::Result<void> move_back_command(const Config& config);

}  // namespace tools::kvd
