#include "libraft/disk/gradual_release.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <atomic>
#include <chrono>
#include <csignal>
#include <system_error>

#include "libraft/base/thread_name.h"
#include "libraft/disk/disk_env.h"

namespace raft {
namespace {

constexpr off_t kStepBytes = 1 << 20;
/// Syncs that have waited for a step can continue before the next one.
constexpr std::chrono::milliseconds kPause{2};
/// Further files are released at once. After a large compaction, the space should soon be available.
constexpr std::size_t kFilesMax = 16;

std::atomic<std::uint64_t> files_taken = 0;  // by all instances
std::atomic<std::uint64_t> files_released = 0;

off_t size_of(int file) {
  struct stat status{};
  return fstat(file, &status) == 0 ? status.st_size : 0;
}

/// Returns whether a removed file has no name any more, and nobody else has it open. Then nobody can notice
/// that it becomes shorter.
bool is_unused(int file) {
  struct stat status{};
  if (fstat(file, &status) != 0 || status.st_nlink != 0) return false;
  // The system grants a write lease only if there is no other descriptor of the file. If the file was opened
  // through /proc meanwhile, the system would send the signal SIGIO, which ends a process; SIGURG does not.
  const bool granted = fcntl(file, F_SETSIG, SIGURG) == 0 && fcntl(file, F_SETLEASE, F_WRLCK) == 0;
  if (granted) fcntl(file, F_SETLEASE, F_UNLCK);
  return granted;
}

}  // namespace

int GradualRelease::hold(const std::string& path) {
  const int file = ::open(path.c_str(), O_RDWR | O_CLOEXEC | O_NOFOLLOW);
  if (file >= 0 && size_of(file) <= kStepBytes) {
    ::close(file);
    return -1;
  }
  return file;
}

void GradualRelease::release(int held) {
  if (held < 0) return;
  {
    const std::lock_guard lock(mutex_);
    if (files_.size() < kFilesMax && is_unused(held) && start_thread()) {
      files_.push_back(held);
      ++files_taken;
      held = -1;
    }
  }
  changed_.notify_one();
  if (held >= 0) ::close(held);
}

/// Returns false if the system permits no more threads.
bool GradualRelease::start_thread() {
  if (thread_.joinable()) return true;
  try {
    thread_ = std::thread([this] { run(); });
  } catch (const std::system_error&) {
    return false;
  }
  return true;
}

GradualRelease::~GradualRelease() {
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
  }
  changed_.notify_one();
  if (thread_.joinable()) thread_.join();
  for (const int file : files_) ::close(file);
  files_released += files_.size();
}

void await_released_space() {
  for (const std::uint64_t taken = files_taken; files_released < taken;) std::this_thread::sleep_for(kPause);
}

void GradualRelease::run() {
  set_thread_name("free-space");
  std::unique_lock lock(mutex_);
  for (;;) {
    changed_.wait(lock, [this] { return stopping_ || !files_.empty(); });
    if (stopping_) return;
    const int file = files_.front();
    lock.unlock();
    const off_t size = size_of(file);
    const bool is_done = size <= kStepBytes || ftruncate(file, size - kStepBytes) != 0;
    if (is_done) ::close(file);
    lock.lock();
    if (is_done) {
      files_.pop_front();
      ++files_released;
    }
    changed_.wait_for(lock, kPause, [this] { return stopping_; });
  }
}

}  // namespace raft
