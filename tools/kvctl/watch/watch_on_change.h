// watch --on-change: runs a command with the current keys, at the start and after each burst of changes.
#pragma once

#include "tools/kvctl/command.h"
#include "tools/kvctl/watch/watch_request.h"

namespace tools::kvctl {

/// Ends when the command fails, after `arguments.limit` runs, or at `deadline`. After the first run, it waits
/// for servers that are not available, and a compaction does it no harm.
Outcome<ExitCode> run_on_change(const Context& context, const WatchArguments& arguments, SteadyTime deadline);

}  // namespace tools::kvctl
