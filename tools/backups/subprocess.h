// Runs another program and collects its output.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "tools/common/outcome.h"

namespace tools {

/// A file that is only in memory, and only readable by this user.
class MemoryFile {
 public:
  explicit MemoryFile(std::string_view text = "");
  ~MemoryFile();
  MemoryFile(const MemoryFile&) = delete;
  MemoryFile& operator=(const MemoryFile&) = delete;

  /// Negative if the file could not be created.
  [[nodiscard]] int fd() const { return fd_; }
  /// Where other processes find it.
  [[nodiscard]] std::string path() const;
  [[nodiscard]] std::string text() const;

 private:
  int fd_;
};

struct FinishedProgram {
  int exit_code = 0;  ///< 127 if the program cannot be run; 128 + N after signal N
  std::string output;
  std::string error;  ///< the end of its standard error, in one line
};

/// Looks the program up in PATH, and waits for its end. It is killed if this process ends first. Unless
/// `input` is empty, that is its standard input. Fails with kExitOs if no process can be created. Thread:
/// any.
Outcome<FinishedProgram> run_subprocess(std::vector<std::string> words, std::string_view input = {});

}  // namespace tools
