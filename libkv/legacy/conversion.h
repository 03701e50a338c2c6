// Converts the flat data directory of a release up to 0.2 (README.md). Only the code that starts a member may
// include this header.
#pragma once

#include "libkv/directory/data_directory.h"
#include "libkv/export.h"
#include "libraft/base/log_sink.h"

namespace kv::legacy {

/// Moves flat data into the folder `member`, or completes such a move, unless a member runs. After an error
/// or a crash, the directory is complete in one of the two layouts. Logs the result, and warns if `member`
/// and the rest of the directory do not agree.
KV_EXPORT void convert_directory(const DataDirectory& directory, const raft::LogSink& log);

/// Whether the directory is still flat, and a later start will convert it. False on a program's own Env.
KV_EXPORT bool awaits_conversion(const DataDirectory& directory);

}  // namespace kv::legacy
