#include "tools/backups/service/file_lock.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <thread>
#include <utility>

namespace tools {
namespace {

/// is_held() has the lock for a moment, and so do the children of a process that has just ended.
constexpr int kLockAttemptsMax = 20;
constexpr std::chrono::milliseconds kLockAgainAfter{100};

}  // namespace

Outcome<bool> FileLock::take(const std::string& path) {
  struct stat held{};
  struct stat found{};
  if (::fstat(fd_, &held) == 0 && ::stat(path.c_str(), &found) == 0 && held.st_ino == found.st_ino &&
      held.st_dev == found.st_dev)
    return true;
  release();
  fd_ = ::open(path.c_str(), O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, S_IRUSR | S_IWUSR);
  if (fd_ < 0) return refuse_errno(kExitCantCreate, path);
  for (int attempt = 1; attempt <= kLockAttemptsMax; ++attempt) {
    if (::flock(fd_, LOCK_EX | LOCK_NB) == 0 || errno != EWOULDBLOCK) return true;
    std::this_thread::sleep_for(kLockAgainAfter);
  }
  release();
  return false;
}

void FileLock::release() {
  if (fd_ >= 0) ::close(std::exchange(fd_, -1));
}

bool FileLock::is_held(const std::string& path) {
  const int fd = ::open(path.c_str(), O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
  if (fd < 0) return false;
  const bool held = ::flock(fd, LOCK_SH | LOCK_NB) != 0 && errno == EWOULDBLOCK;
  ::close(fd);
  return held;
}

}  // namespace tools
