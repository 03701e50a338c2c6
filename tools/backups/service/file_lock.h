// A lock that keeps other processes from doing the same work.
#pragma once

#include <string>

#include "tools/common/cli/outcome.h"

namespace tools {

/// Where the file system has no locks, everybody gets it. Thread: one.
class FileLock {
 public:
  FileLock() = default;
  FileLock(const FileLock&) = delete;
  FileLock& operator=(const FileLock&) = delete;
  ~FileLock() { release(); }

  /// Creates and locks the file, also again after it was deleted or replaced. Returns false if another
  /// process holds the lock.
  Outcome<bool> take(const std::string& path);
  void release();

  static bool is_held(const std::string& path);

 private:
  int fd_ = -1;
};

}  // namespace tools
