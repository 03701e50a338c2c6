// A temporary directory for the files of a child process.
#pragma once

#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <string>
#include <system_error>

#include "tools/common/outcome.h"

namespace tools::kvctl {

/// Only the user can read it. It is deleted at the end with all its content, unless keep() was called.
class ScratchDirectory {
 public:
  ScratchDirectory() = default;
  ScratchDirectory(const ScratchDirectory&) = delete;
  ScratchDirectory& operator=(const ScratchDirectory&) = delete;
  ~ScratchDirectory() {
    std::error_code ignored;
    if (!keep_ && !path_.empty()) std::filesystem::remove_all(path_, ignored);
  }

  /// Creates $TMPDIR/kvctl-PURPOSE-XXXXXX.
  Outcome<void> create(const std::string& purpose) {
    const char* const base = std::getenv("TMPDIR");
    std::string pattern =
        std::string(base != nullptr && *base != '\0' ? base : "/tmp") + "/kvctl-" + purpose + "-XXXXXX";
    if (::mkdtemp(pattern.data()) == nullptr)
      return refuse(kExitCantCreate, pattern + ": " + std::generic_category().message(errno));
    path_ = pattern;
    return {};
  }
  [[nodiscard]] const std::string& path() const { return path_; }
  void keep() { keep_ = true; }

 private:
  std::string path_;
  bool keep_ = false;
};

}  // namespace tools::kvctl
