#include "libraft/disk/gradual_release.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <atomic>
#include <chrono>
#include <csignal>
#include <memory>
#include <utility>

#include "libraft/disk/disk_env.h"
#include "libraft/disk/space.h"

namespace raft {
namespace {

constexpr off_t kStepBytes = 1 << 20;
/// Syncs that have waited for a step can continue before the next one.
constexpr std::chrono::milliseconds kPause{2};
/// A member whose log was not synced for so long gains nothing from the pauses.
constexpr std::chrono::milliseconds kIdleTime{100};
/// Further files are released at once. After a large compaction, the space should soon be available.
constexpr std::size_t kFilesMax = 16;

std::atomic<std::uint64_t> files_taken = 0;  // by all instances
std::atomic<std::uint64_t> files_released = 0;
std::atomic<std::chrono::steady_clock::time_point> busy_until;
std::atomic<int> running_syncs = 0;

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

/// A removed file that waits for its release, or is being released. Closing it releases the rest.
struct TakenFile {
  explicit TakenFile(Descriptor held) : file(std::move(held)) { ++files_taken; }
  TakenFile(const TakenFile&) = delete;
  TakenFile& operator=(const TakenFile&) = delete;
  ~TakenFile() {
    file.reset();
    ++files_released;
  }

  Descriptor file;
};

void shorten(int file, const std::stop_token& stop) {
  while (!stop.stop_requested()) {
    if (running_syncs > 0 || std::chrono::steady_clock::now() < busy_until.load())
      std::this_thread::sleep_for(kPause);
    const off_t size = size_of(file);
    if (size <= kStepBytes || ftruncate(file, size - kStepBytes) != 0) return;
  }
}

}  // namespace

Descriptor GradualRelease::hold(const FilePlace& place) {
  Descriptor file(::openat(place.directory, place.name.c_str(), O_RDWR | O_CLOEXEC | O_NOFOLLOW));
  if (file && size_of(*file) <= kStepBytes) file.reset();
  return file;
}

void GradualRelease::release(Descriptor held) {
  if (!held || files_taken >= files_released + kFilesMax ||
      std::cmp_greater(size_of(*held), slack_for(*held)) || !is_unused(*held) || !worker_.start())
    return;
  worker_.add({[taken = std::make_shared<TakenFile>(std::move(held))](const auto& stop) {
    shorten(*taken->file, stop);
  }});
}

GradualRelease::LogSync::LogSync() {
  ++running_syncs;
}

GradualRelease::LogSync::~LogSync() {
  busy_until = std::chrono::steady_clock::now() + kIdleTime;
  --running_syncs;
}

void await_released_space() {
  for (const std::uint64_t taken = files_taken; files_released < taken;) std::this_thread::sleep_for(kPause);
}

}  // namespace raft
