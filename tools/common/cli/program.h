// The main function of tools that have commands, such as `kvwal dump DIR --from 7`.
#pragma once

#include <span>
#include <string_view>

#include "tools/common/cli/help.h"
#include "tools/common/cli/options.h"
#include "tools/common/cli/outcome.h"

namespace tools {

/// A command: its description for the parser and --help, and the function that runs it.
struct Command {
  CommandSpec spec;
  Outcome<void> (*run)(const ParsedOptions& parsed);
};

struct Program {
  std::string_view name;
  std::string_view usage;              ///< the beginning of --help, complete lines
  std::span<const OptionSpec> common;  ///< must contain "help", "version" and "write-out"
  std::span<const Command> commands;
  std::span<const ExitStatus> exit_codes;  ///< for the long help; may be empty
};

/// The body of main(): runs the command, prints errors to standard error, and returns the exit code. If
/// standard output could not be written completely, e.g. because the disk is full, the exit code is kExitIo.
int run_program(const Program& program, int argc, char** argv);

}  // namespace tools
