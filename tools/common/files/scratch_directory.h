// A temporary directory.
#pragma once

#include <optional>
#include <string>

#include "tools/common/cli/outcome.h"
#include "tools/common/files/leftovers.h"

namespace tools {

/// Only the user can read it. It is deleted with all its content at the end, or when a signal ends the
/// program. After a crash, it is deleted when the user creates the next one in the same place.
class ScratchDirectory {
 public:
  ScratchDirectory() = default;
  ScratchDirectory(const ScratchDirectory&) = delete;
  ScratchDirectory& operator=(const ScratchDirectory&) = delete;
  ~ScratchDirectory();

  /// Creates PREFIX-kvd-scratch-XXXXXX in $TMPDIR, or else in `parent`.
  Outcome<void> create(const std::string& prefix, const char* parent = "/tmp");
  Outcome<void> create_in(const std::string& parent, const std::string& prefix);
  /// Creates PREFIX-XXXXXX for the user's own work, which stays after an interruption, or after keep().
  Outcome<void> create_for_draft(const std::string& prefix);
  [[nodiscard]] const std::string& path() const { return path_; }
  void keep() { keep_ = true; }

 private:
  std::string path_;
  bool keep_ = false;
  UseLock lock_;
  std::optional<RemovedOnSignal> removal_;
};

/// Deletes this user's scratch directories in `parent` that no process uses.
void remove_abandoned_scratch(const std::string& parent);

}  // namespace tools
