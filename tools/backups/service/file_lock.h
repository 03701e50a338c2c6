// A lock that keeps other processes from doing the same work.
#pragma once

#include <string>

#include "tools/backups/service/destination.h"
#include "tools/common/cli/outcome.h"
#include "tools/common/files/leftovers.h"

namespace tools {

/// Where the file system has no locks, everybody gets it. Thread: one.
class FileLock {
 public:
  /// Creates and locks the file, also again after it was deleted or replaced. Returns false if another
  /// process holds the lock.
  Outcome<bool> take(const std::string& path);
  void release();

  static bool is_held(const std::string& path);

 private:
  UseLock lock_;
  FileId file_;  // that is locked
};

}  // namespace tools
