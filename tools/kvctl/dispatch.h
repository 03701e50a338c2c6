// Finds and runs the command that a command line names.
#pragma once

#include <string>
#include <vector>

#include "tools/common/cli/options.h"
#include "tools/kvctl/io.h"

namespace tools::kvctl {

/// Runs the command line `words`, without the name of the program, and returns the exit code.
int run(std::vector<std::string> words, const Environment& environment, Io& io);

/// Returns the output of `kvctl help` with these arguments: the overview, or the help for a command. Fails
/// with kExitUsage if there is no such command.
Outcome<std::string> help_page(const std::vector<std::string>& arguments);

}  // namespace tools::kvctl
