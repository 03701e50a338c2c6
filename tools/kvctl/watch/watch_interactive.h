// watch --interactive: reads requests from standard input, like etcdctl.
#pragma once

#include "tools/kvctl/command.h"

namespace tools::kvctl {

/// Reads `watch ...` and `progress` requests until the end of standard input, which also ends all watches. An
/// invalid request or a watch that fails is reported, and the others continue. Returns 0, or the exit code of
/// the last watch or command that failed.
Outcome<ExitCode> run_interactive_watch(const Context& context);

}  // namespace tools::kvctl
