// export --format dir and --format env.
#pragma once

#include <string>

#include "tools/kvctl/command.h"

namespace tools::kvctl {

/// Fails with kExitUsage unless `prefix` ends with a slash, so that app cannot reach app-prod/.
Outcome<void> check_directory_prefix(const std::string& prefix);

/// Writes the keys below `prefix` in the format, and to the place, that the options of export say.
Outcome<ExitCode> export_files(const Context& context, const std::string& prefix);

}  // namespace tools::kvctl
