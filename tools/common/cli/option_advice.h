// Says what to write instead of an option that a program does not have.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "tools/common/cli/options.h"

namespace tools {

/// Returns the error message for `word`, which looks like an option. It names the option that has a second
/// dash, that does what `word` does in kubectl or Consul, or that is spelt similarly. `otherwise` is the
/// advice if there is none, and may be empty.
std::string describe_unknown_option(std::string_view word, const OptionTables& tables,
                                    bool may_be_argument = true, std::string_view otherwise = {});

/// Fails with kExitUsage if `words` has an option that `command` lacks, or a long option with only one dash,
/// which would be read as a letter with a value.
Outcome<void> check_option_names(std::string_view program, const CommandSpec& command,
                                 std::span<const OptionSpec> common, const std::vector<std::string>& words);

}  // namespace tools
