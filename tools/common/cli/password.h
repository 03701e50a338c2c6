// Reads passwords from a terminal, from standard input or from a file.
#pragma once

#include <cstddef>
#include <functional>
#include <istream>
#include <span>
#include <string>

#include "tools/common/cli/outcome.h"

namespace tools {

/// Shows `prompt` and reads a password without displaying it. Fails if there is no terminal.
using AskSecret = std::function<Outcome<std::string>(const std::string& prompt)>;

/// Maximum length of a password. Terminals deliver no longer lines.
inline constexpr std::size_t kPasswordBytesMax = 4096;

/// Prints `prompt` on the terminal that controls this process, and reads a line from there without echo.
/// Standard input may be redirected. A signal that would end the process does so after the echo has been
/// turned on again. Errors: kExitUsage if there is no terminal, kExitTemporary if the input was interrupted.
/// Must be called before other threads are started.
Outcome<std::string> read_password_from_terminal(const std::string& prompt);

/// Reads the next line of standard input, and nothing beyond it. Call it before any other read. Fails with
/// kExitUsage if there is none.
Outcome<std::string> read_password_line(std::istream& in);

/// Reads a file whose only line is a password. Fails with kExitNoInput or kExitData.
Outcome<std::string> read_password_file(const std::string& path);

/// Overwrites the passwords and tokens among the arguments of main(), which every user sees in the process
/// list. Other words may change too, so the program must use a copy.
void hide_passwords(std::span<char*> command_line);

}  // namespace tools
