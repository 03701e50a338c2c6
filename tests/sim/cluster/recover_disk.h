// Runs `kvd recover` (libkv/member/recovery.h) on the disk of a simulated server.
#pragma once

#include <optional>

#include "libkv/member/recovery.h"
#include "tests/sim/cluster/server.h"

namespace sim {

/// The server must be stopped. A recovery makes hard links and renames directories, which a simulated disk
/// cannot do, so the files are copied to a temporary directory and back.
raft::Result<std::optional<kv::member::Recovery>> recover_disk(Server& server, Random& random);

}  // namespace sim
