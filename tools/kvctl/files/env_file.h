// Reads and writes files with environment variables. ENVIRONMENT FILES in kvctl(1) has the syntax.
#pragma once

#include <map>
#include <string>
#include <string_view>

#include "tools/common/cli/outcome.h"

namespace tools::kvctl {

/// Returns the values by their names. Nothing is expanded or run. Fails with kExitData and a text that begins
/// with "line N: " and contains no value, also where shells, systemd and dotenv libraries disagree.
Outcome<std::map<std::string, std::string>> parse_env_file(std::string_view bytes);

/// Returns why sh and systemd cannot both read this variable, or an empty string if they can.
std::string_view why_no_variable(std::string_view name, std::string_view value);

/// Whether a shell, the dynamic loader or a common interpreter acts on a variable of this name.
bool is_interpreted_variable(std::string_view name);

/// Returns the assignment, with a newline. why_no_variable() must have accepted it.
std::string env_assignment(std::string_view name, std::string_view value);

}  // namespace tools::kvctl
