// Moves the log of a restore without --wal-dir to the --wal-dir of the first start
// (FORMAT.md#the-log-of-a-restore).
#pragma once

#include "libkv/directory/member_files.h"
#include "libkv/export.h"
#include "libraft/base/result.h"

namespace kv {

/// Whether the member was restored and has not started since, and its log is in the usual place, which is not
/// the configured one.
raft::Result<bool> is_restored_elsewhere(const MemberFiles& member);

/// Carries out the verdict MoveRestoredLog. It can be repeated after a crash.
KV_EXPORT raft::Result<void> move_restored_log(const MemberFiles& member);

}  // namespace kv
