#include "tools/backups/subprocess.h"

#include <algorithm>

namespace tools {
namespace {

constexpr std::size_t kErrorBytesMax = 600;

std::string one_line(std::string text) {
  text.erase(0, text.size() - std::min(text.size(), kErrorBytesMax));
  std::ranges::replace_if(text, [](char c) { return static_cast<unsigned char>(c) < ' '; }, ' ');
  while (text.ends_with(' ')) text.pop_back();
  return text;
}

}  // namespace

Outcome<FinishedProgram> run_subprocess(std::vector<std::string> words, std::string_view input) {
  // With files instead of pipes, the program never waits for a reader.
  const MemoryFile given(input);
  const MemoryFile output;
  const MemoryFile error;
  if (std::min({given.fd(), output.fd(), error.fd()}) < 0)
    return refuse(kExitOs, words.front() + ": cannot create a file in memory");
  const Outcome<int> exit = run_child({.words = std::move(words),
                                       .variables = {},
                                       .streams = {input.empty() ? -1 : given.fd(), output.fd(), error.fd()},
                                       .grace = {}});
  if (exit) return FinishedProgram{*exit, output.text(), one_line(error.text())};
  if (exit.error().exit == kExitOs) return refuse(exit.error());
  return FinishedProgram{kExitNotFound, "", exit.error().text};
}

}  // namespace tools
