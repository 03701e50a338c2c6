// Runs another program and collects its output.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "tools/common/process/child.h"

namespace tools {

struct FinishedProgram {
  int exit_code = 0;  ///< 127 if the program cannot be run; 128 + N after signal N
  std::string output;
  std::string error;  ///< the end of its standard error, in one line
};

/// Looks the program up in PATH, and waits for its end. It is killed with its descendants if this process
/// ends first. Unless `input` is empty, that is its standard input. Fails with kExitOs if no process can be
/// created. Thread: any.
Outcome<FinishedProgram> run_subprocess(std::vector<std::string> words, std::string_view input = {});

}  // namespace tools
