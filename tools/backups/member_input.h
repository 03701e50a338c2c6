// Reads a snapshot from a running member.
#pragma once

#include <memory>
#include <string>

#include "tools/backups/input.h"

namespace tools {

/// Downloads a snapshot. The options of the connection are read from the environment variables of kvctl.
Outcome<std::unique_ptr<Input>> open_member(const std::string& url);

}  // namespace tools
