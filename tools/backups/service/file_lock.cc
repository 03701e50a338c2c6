#include "tools/backups/service/file_lock.h"

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <thread>

#include "libraft/base/descriptor.h"

namespace tools {
namespace {

/// is_held() has the lock for a moment, and so do the children of a process that has just ended.
constexpr int kLockAttemptsMax = 20;
constexpr std::chrono::milliseconds kLockAgainAfter{100};

}  // namespace

Outcome<bool> FileLock::take(const std::string& path) {
  if (file_ != FileId() && file_ == file_id(path)) return true;
  release();
  for (int attempt = 1; !lock_.take(path); ++attempt) {
    if (errno != EWOULDBLOCK) return refuse_errno(kExitCantCreate, path);
    if (attempt == kLockAttemptsMax) return false;
    std::this_thread::sleep_for(kLockAgainAfter);
  }
  file_ = file_id(path);
  return true;
}

void FileLock::release() {
  lock_.release();
  file_ = {};
}

bool FileLock::is_held(const std::string& path) {
  const raft::Descriptor file(::open(path.c_str(), O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC));
  return file && ::flock(*file, LOCK_SH | LOCK_NB) != 0 && errno == EWOULDBLOCK;
}

}  // namespace tools
