// Shell completion, derived from the tables that also parse the command line. The shells' scripts only pass
// the typed words to the program and offer what it prints.
#pragma once

#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "tools/common/cli/options.h"

namespace tools {

/// Returns the values of a placeholder of --help, such as KEY or MEMBER, that begin with `begin`. Used for
/// values that only a server knows. NAME and ID are replaced by what they name: USER for `--user NAME`, LEASE
/// for `lease revoke ID`.
using ValueSource =
    std::function<std::vector<std::string>(std::string_view placeholder, const std::string& begin)>;

struct CompletionTables {
  std::vector<CommandSpec> commands;
  std::span<const OptionSpec> common;  ///< the options of every command
  ValueSource source = {};             ///< may be empty: suggest no such values
};

/// Returns the script that makes bash, zsh or fish call `PROGRAM __complete WORD...`, or nothing for another
/// shell.
std::optional<std::string> completion_script(std::string_view program, std::string_view shell);

/// Returns the output of `PROGRAM completion SHELL` and `PROGRAM __complete WORD...`, or nothing if `words`
/// is neither of them.
std::optional<std::string> completion_output(std::string_view program, const std::vector<std::string>& words,
                                             const CompletionTables& tables);

}  // namespace tools
