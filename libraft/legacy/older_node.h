// Converts the directory of a Node of a release up to 0.2. Only the start of a Node may include this.
#pragma once

#include "libraft/base/log_sink.h"
#include "libraft/directory/member_directory.h"

namespace raft::legacy {

/// Such a directory has no identity, and gets the `configured` one, which its cluster uses. Also warns if
/// open_log_store() is going to convert its log.
Result<void> convert_node(const MemberDirectory& directory, const Identity& configured, const LogSink& log);

}  // namespace raft::legacy
