// Runs rclone and age.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "tools/common/cli/outcome.h"
#include "tools/common/process/child.h"

namespace tools {

/// Like run_subprocess(). If the program succeeds, its messages are passed on to standard error. rclone does
/// not get the variables that would change what a command does. Fails with kExitNotFound if the program is
/// not installed, and with kExitOs if it is killed. Thread: any.
Outcome<FinishedProgram> run_installed(const std::vector<std::string>& words, std::string_view input = {});

/// Prints a warning, unless the same one was printed in this hour. Thread: any.
void warn_hourly(const std::string& text);

}  // namespace tools
