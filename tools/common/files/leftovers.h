// Removes the temporary files of a program that is interrupted.
#pragma once

#include <fcntl.h>
#include <sys/types.h>

#include <cstddef>
#include <optional>
#include <span>
#include <string>

#include "libraft/base/descriptor.h"

namespace tools {

/// An exclusive lock, which shows that temporary files are in use.
class UseLock {
 public:
  /// Creates the file if necessary. On failure, errno is EWOULDBLOCK if another process has it.
  [[nodiscard]] bool take(const std::string& path, int directory = AT_FDCWD);
  void release();
  [[nodiscard]] int fd() const { return *fd_; }

 private:
  raft::Descriptor fd_;
};

/// What to remove, relative to a file that is locked while it is in use.
enum class Leftover : char {
  kFile = 'f',       ///< the file
  kDirectory = 'd',  ///< its directory
  kSiblings = 's',   ///< everything else in its directory
};

// These follow no link in place of the directory or in it, because root uses them where other users can
// write.

/// Does nothing if the file is locked.
void remove_abandoned(Leftover what, const std::string& file);
/// Removes everything else in the directory of `file`. Returns whether that has worked.
bool remove_siblings(const std::string& file);
/// Changes the owner of everything in a directory. Returns whether that has worked.
bool give_contents_to(const std::string& directory, uid_t user, gid_t group);

/// Call it first in main() to enable RemovedOnSignal. A handler cannot remove files that other threads and
/// child processes are still writing. So it executes the program again, which ends all of these, and this
/// function then removes the files and ends the process by the signal.
void enable_removal_on_signal(std::span<char*> command_line);

/// While it exists, a signal that ends the program removes these files. Signals that the program ignores or
/// catches are not affected. Thread: any.
class RemovedOnSignal {
 public:
  RemovedOnSignal(Leftover what, const std::string& file);
  ~RemovedOnSignal();
  RemovedOnSignal(const RemovedOnSignal&) = delete;
  RemovedOnSignal& operator=(const RemovedOnSignal&) = delete;

 private:
  std::optional<std::size_t> slot_;
};

/// Postpones such a signal while it exists. Only for steps that are short. Thread: any.
class PostponedSignals {
 public:
  PostponedSignals();
  ~PostponedSignals();
  PostponedSignals(const PostponedSignals&) = delete;
  PostponedSignals& operator=(const PostponedSignals&) = delete;
};

}  // namespace tools
