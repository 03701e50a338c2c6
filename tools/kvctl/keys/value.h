// Reads values that are given on the command line.
#pragma once

#include <istream>
#include <string>

#include "tools/common/cli/outcome.h"

namespace tools::kvctl {

/// Returns standard input for "-", the content of a file for "@FILE", the text "@X" for "@@X", and otherwise
/// the argument itself. All bytes are preserved. Fails with kExitNoInput, kExitIo or kExitLimit.
Outcome<std::string> read_value(const std::string& argument, std::istream& in);

/// Returns all data from standard input.
Outcome<std::string> read_input(std::istream& in);

}  // namespace tools::kvctl
