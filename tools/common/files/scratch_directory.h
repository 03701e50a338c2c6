// A temporary directory.
#pragma once

#include <cstdlib>
#include <filesystem>
#include <string>
#include <system_error>

#include "tools/common/cli/outcome.h"

namespace tools {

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

  /// Creates PREFIX-XXXXXX in $TMPDIR, or else in `parent`.
  Outcome<void> create(const std::string& prefix, const char* parent = "/tmp") {
    const char* const chosen = std::getenv("TMPDIR");
    return create_in(chosen != nullptr && *chosen != '\0' ? chosen : parent, prefix);
  }
  Outcome<void> create_in(const std::string& parent, const std::string& prefix) {
    std::string pattern = parent + "/" + prefix + "-XXXXXX";
    if (::mkdtemp(pattern.data()) == nullptr) return refuse_errno(kExitCantCreate, pattern);
    path_ = pattern;
    return {};
  }
  [[nodiscard]] const std::string& path() const { return path_; }
  void keep() { keep_ = true; }

 private:
  std::string path_;
  bool keep_ = false;
};

}  // namespace tools
