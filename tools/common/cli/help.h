// Writes --help from the tables of options and commands.
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "tools/common/cli/options.h"

namespace tools {

/// Returns the help page of a command. `hint` is its last line, e.g. where the common options are listed.
std::string command_help(std::string_view program, const CommandSpec& command, std::string_view hint);

/// Returns the line for a command in the list of commands.
std::string command_line(std::string_view name, std::string_view summary);

/// Formats options as an aligned list of two columns, indented by two spaces.
std::string option_list(std::span<const OptionSpec> options);

}  // namespace tools
