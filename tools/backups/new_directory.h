// Creates a data directory atomically.
#pragma once

#include <string>

#include "tools/common/cli/outcome.h"

namespace tools {

/// The files are created in `<path>.partial`, which finish() renames to `path`. If `path` exists, it may be a
/// mount point or a symbolic link, so they are created in a directory in it, and finish() moves them up and
/// gives them to the owner of `path`. If the object is destroyed before that, they are deleted.
class NewDirectory {
 public:
  NewDirectory() = default;
  NewDirectory(const NewDirectory&) = delete;
  NewDirectory& operator=(const NewDirectory&) = delete;
  ~NewDirectory();

  /// Exit codes of failures: 73 if `path` contains more than lost+found, or if `<path>.partial` exists and is
  /// not from an interrupted restore; 74 for I/O errors.
  Outcome<void> create(const std::string& path);
  /// Returns the directory in which to create the files; empty before create().
  [[nodiscard]] const std::string& partial() const { return partial_; }
  /// Renames the directory to its final path. It is durable when the function returns.
  Outcome<void> finish();

 private:
  Outcome<void> move_up();

  std::string path_;
  std::string partial_;  // empty: nothing to remove
};

}  // namespace tools
