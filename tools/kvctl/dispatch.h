// Finds and runs the command that a command line names, or completes the line for a shell.
#pragma once

#include <string>
#include <vector>

#include "tools/common/cli/completion.h"
#include "tools/common/cli/options.h"
#include "tools/kvctl/command.h"

namespace tools::kvctl {

/// Runs the command line `words`, without the name of the program, and returns the exit code.
int run(std::vector<std::string> words, const Environment& environment, Io& io);

/// Prints the output of `kvctl help` with these arguments: the overview, or the help for a command. Fails
/// with kExitUsage if there is no such command.
Outcome<ExitCode> print_help(std::ostream& out, const std::vector<std::string>& arguments);

/// `words` is the command line to complete. Its options and the environment say how to connect to the
/// cluster.
CompletionTables completion_tables(std::vector<std::string> words, const Environment& environment);

}  // namespace tools::kvctl
