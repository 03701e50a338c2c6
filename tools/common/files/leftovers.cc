#include "tools/common/files/leftovers.h"

#include <dirent.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <cerrno>
#include <chrono>
#include <climits>
#include <filesystem>
#include <functional>
#include <memory>
#include <mutex>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "tools/common/process/signals.h"

namespace tools {
namespace {

/// The command line is this name, the signal as one byte, and each file after the letter of its Leftover.
constexpr const char* kRemoverName = "kv-cleanup";
constexpr std::array kInterruptions = {SIGINT, SIGTERM, SIGHUP, SIGQUIT, SIGPIPE};
/// Further files are left to the next run.
constexpr std::size_t kRemovalsMax = 16;
/// Children that were inherited from a shell do not end with the program.
constexpr std::chrono::seconds kChildrenWaitMax{3};

struct RemovalSlot {
  std::atomic<bool> is_used = false;
  std::array<char, PATH_MAX + 1> argument{};
};

struct Removals {
  bool is_enabled = false;
  std::mutex mutex;  // for filling a slot
  std::array<RemovalSlot, kRemovalsMax> slots;
  std::atomic<int> postponements = 0;
  std::atomic<int> signal = 0;  // once it is set, no slot is filled again
} removals;

[[noreturn]] void end_by_signal(int number) {
  const sigset_t only = signal_set({number});
  ::signal(number, SIG_DFL);
  ::pthread_sigmask(SIG_UNBLOCK, &only, nullptr);
  ::raise(number);
  ::_exit(exit_code_of_signal(number));  // the first process of a container ignores the signal
}

void execute_remover(int number) {
  removals.signal = number;
  if (removals.postponements > 0) return;
  const std::array<char, 2> signal = {static_cast<char>(number), '\0'};
  std::array<const char*, kRemovalsMax + 3> words = {kRemoverName, signal.data()};
  std::size_t count = 2;
  for (const RemovalSlot& slot : removals.slots) {
    if (slot.is_used) words[count++] = slot.argument.data();
  }
  if (count > 2) ::execv("/proc/self/exe", const_cast<char* const*>(words.data()));
  end_by_signal(number);
}

void catch_interruptions() {
  if (!removals.is_enabled) return;
  struct sigaction ours{};
  ours.sa_handler = execute_remover;
  ours.sa_flags = SA_RESTART;
  // They remain blocked in the remover, so a second Ctrl-C does not end it.
  for (const int number : kInterruptions) sigaddset(&ours.sa_mask, number);
  for (const int number : kInterruptions) {
    struct sigaction before{};
    if (::sigaction(number, nullptr, &before) == 0 && before.sa_handler == SIG_DFL)
      ::sigaction(number, &ours, nullptr);
  }
}

struct DirectoryCloser {
  void operator()(DIR* directory) const { ::closedir(directory); }
};
using OpenDirectory = std::unique_ptr<DIR, DirectoryCloser>;

OpenDirectory open_unless_link(int parent, const char* name) {
  const int fd = ::openat(parent, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
  OpenDirectory directory(fd < 0 ? nullptr : ::fdopendir(fd));
  if (fd >= 0 && !directory) ::close(fd);
  return directory;
}

using EntryAction = std::function<bool(int parent, const char* name)>;

/// Acts on each directory after its contents. Returns whether all actions have worked.
bool act_on_contents(const OpenDirectory& directory, const EntryAction& act, const std::string& except = "") {
  if (!directory) return false;
  std::vector<std::string> names;
  while (const dirent* entry = ::readdir(directory.get())) names.emplace_back(entry->d_name);
  const int fd = ::dirfd(directory.get());
  bool has_worked = true;
  for (const std::string& name : names) {
    if (name == "." || name == ".." || name == except) continue;
    if (const OpenDirectory inner = open_unless_link(fd, name.c_str()))
      has_worked = act_on_contents(inner, act) && has_worked;
    has_worked = act(fd, name.c_str()) && has_worked;
  }
  return has_worked;
}

bool remove_entry(int parent, const char* name) {
  return ::unlinkat(parent, name, 0) == 0 || ::unlinkat(parent, name, AT_REMOVEDIR) == 0;
}

}  // namespace

bool UseLock::take(const std::string& path, int directory) {
  release();
  fd_.reset(::openat(directory, path.c_str(), O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, S_IRUSR | S_IWUSR));
  if (!fd_) return false;
  const bool is_taken = ::flock(*fd_, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK;
  // The previous holder may have renamed or removed the file.
  struct stat named{};
  struct stat open{};
  if (!is_taken && ::fstatat(directory, path.c_str(), &named, 0) == 0 && ::fstat(*fd_, &open) == 0 &&
      named.st_dev == open.st_dev && named.st_ino == open.st_ino)
    return true;
  release();
  errno = EWOULDBLOCK;
  return false;
}

void UseLock::release() {
  fd_.reset();
}

bool remove_siblings(const std::string& file) {
  const std::filesystem::path kept(file);
  return act_on_contents(open_unless_link(AT_FDCWD, kept.parent_path().c_str()), remove_entry,
                         kept.filename());
}

bool give_contents_to(const std::string& directory, uid_t user, gid_t group) {
  return act_on_contents(open_unless_link(AT_FDCWD, directory.c_str()), [&](int parent, const char* name) {
    return ::fchownat(parent, name, user, group, AT_SYMLINK_NOFOLLOW) == 0;
  });
}

void remove_abandoned(Leftover what, const std::string& file) {
  UseLock lock;
  if (what == Leftover::kFile) {
    if (lock.take(file)) ::unlink(file.c_str());
    return;
  }
  const std::filesystem::path path(file);
  const OpenDirectory directory = open_unless_link(AT_FDCWD, path.parent_path().c_str());
  if (!directory || !lock.take(path.filename(), ::dirfd(directory.get()))) return;
  if (!act_on_contents(directory, remove_entry, path.filename()) || what == Leftover::kSiblings) return;
  remove_entry(::dirfd(directory.get()), path.filename().c_str());
  lock.release();  // NFS keeps an open file in its directory
  ::rmdir(path.parent_path().c_str());
}

void enable_removal_on_signal(std::span<char*> command_line) {
  removals.is_enabled = true;
  if (command_line.size() < 3 || std::string_view(command_line[0]) != kRemoverName) return;
  // Their supervisors end the child processes, because the sockets to them are closed now.
  const auto deadline = std::chrono::steady_clock::now() + kChildrenWaitMax;
  while (::waitpid(-1, nullptr, WNOHANG) >= 0 && std::chrono::steady_clock::now() < deadline)
    std::this_thread::sleep_for(std::chrono::milliseconds(2));
  for (const char* word : command_line.subspan(2)) remove_abandoned(static_cast<Leftover>(*word), word + 1);
  end_by_signal(*command_line[1]);
}

RemovedOnSignal::RemovedOnSignal(Leftover what, const std::string& file) {
  if (file.size() >= PATH_MAX) return;
  const PostponedSignals postponed;
  const std::lock_guard lock(removals.mutex);
  for (std::size_t i = 0; i < kRemovalsMax && !slot_; ++i) {
    RemovalSlot& slot = removals.slots[i];
    // A handler on another thread may be reading a slot that has been used.
    if (slot.is_used || (removals.signal != 0 && slot.argument[0] != '\0')) continue;
    slot.argument = {static_cast<char>(what)};
    file.copy(&slot.argument[1], file.size());
    slot.is_used = true;
    slot_ = i;
  }
}

RemovedOnSignal::~RemovedOnSignal() {
  if (slot_) removals.slots[*slot_].is_used = false;
}

PostponedSignals::PostponedSignals() {
  ++removals.postponements;
  catch_interruptions();
}

PostponedSignals::~PostponedSignals() {
  if (--removals.postponements == 0 && removals.signal != 0) ::raise(removals.signal);
}

}  // namespace tools
