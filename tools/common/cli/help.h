// Writes --help from the tables of options and commands, and suggests their names for misspelled words.
// tools/devkit/man_pages.py reads the layout of the help to write the man pages.
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "tools/common/cli/options.h"

namespace tools {

/// Returns the help page of a command. `hint` is its last line, e.g. where the common options are listed.
std::string command_help(std::string_view program, const CommandSpec& command, std::string_view hint);

/// Returns the help page of the commands whose first word is `group`, or an empty string if there are none.
std::string group_help(std::string_view program, std::string_view group,
                       std::span<const CommandSpec> commands);

/// Breaks the paragraphs and lists of a help page anew for `columns`, unless that is 0. Examples stay whole,
/// so that they can be pasted.
std::string fit_help(std::string_view page, std::size_t columns);

/// Returns the line for a command or an option in a list. The summary begins at `column`, if there is room.
std::string help_line(std::string_view name, std::string_view summary, std::size_t column = 26);

/// Formats options as an aligned list of two columns, indented by two spaces.
std::string option_list(std::span<const OptionSpec> options);

/// What an exit code means in one program.
struct ExitStatus {
  ExitCode code;
  std::string_view meaning;  ///< one line
};

/// Formats the section of a program's long help that lists its exit codes.
std::string exit_code_section(std::span<const ExitStatus> statuses);

/// Returns the element of `known` that `word` is most likely a misspelling of, or an empty string if none is
/// similar.
std::string_view nearest(std::string_view word, std::span<const std::string_view> known);

/// Fails with kExitUsage. Suggests the command `near` or, if that is empty, gives `advice`.
std::unexpected<Failure> no_such_command(const std::string& name, std::string_view near,
                                         const std::string& advice);

}  // namespace tools
