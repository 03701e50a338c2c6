#include "tools/backups/service/destination.h"

#include <grp.h>
#include <linux/capability.h>
#include <mntent.h>
#include <pwd.h>
#include <sys/fsuid.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <set>
#include <system_error>

#include "tools/common/output/text.h"

namespace tools {
namespace {

constexpr std::size_t kMountLineBytesMax = 8192;

std::string without_last_slash(std::string path) {
  while (path.size() > 1 && path.ends_with('/')) path.pop_back();
  return path;
}

bool is_within(const std::string& path, const std::string& directory) {
  return (path + "/").starts_with(directory + "/");
}

bool is_absent(const std::string& path) {
  return ::access(path.c_str(), F_OK) != 0 && errno == ENOENT;
}

std::filesystem::path nearest_existing(const std::string& path) {
  std::filesystem::path found = resolved_path(path);
  while (found.has_relative_path() && file_id(found) == FileId()) found = found.parent_path();
  return found;
}

std::set<std::string> mount_points_in(const char* table) {
  std::set<std::string> points;
  std::FILE* const file = ::setmntent(table, "re");
  if (file == nullptr) return points;
  mntent entry{};
  std::array<char, kMountLineBytesMax> line{};
  while (::getmntent_r(file, &entry, line.data(), line.size()) != nullptr) {
    if (entry.mnt_dir[0] == '/') points.insert(without_last_slash(entry.mnt_dir));
  }
  ::endmntent(file);
  return points;
}

/// Restores what the kernel resets when the user changes: /proc/PID/fd is open to the children, and the
/// process may have been told to end with its parent.
class KeptProcessFlags {
 public:
  KeptProcessFlags() { ::prctl(PR_GET_PDEATHSIG, &signal_); }
  KeptProcessFlags(const KeptProcessFlags&) = delete;
  KeptProcessFlags& operator=(const KeptProcessFlags&) = delete;
  ~KeptProcessFlags() {
    ::prctl(PR_SET_DUMPABLE, 1);
    ::prctl(PR_SET_PDEATHSIG, signal_);
  }

 private:
  int signal_ = 0;
};

}  // namespace

std::string resolved_path(const std::string& path) {
  std::error_code error;
  const std::filesystem::path absolute = std::filesystem::absolute(path, error);
  const std::filesystem::path real = std::filesystem::weakly_canonical(absolute, error);
  return without_last_slash(error ? absolute.lexically_normal() : real);
}

FileId file_id(const std::string& path) {
  struct stat found{};
  return ::stat(path.c_str(), &found) == 0 ? FileId(found.st_dev, found.st_ino) : FileId();
}

std::string mount_point_of(const std::string& path) {
  // The table of mounts would also have the bind mounts with which systemd confines a service.
  std::filesystem::path point = nearest_existing(path);
  while (point.has_relative_path() && file_id(point.parent_path()).first == file_id(point).first)
    point = point.parent_path();
  return point;
}

Outcome<void> check_mounted(const std::string& directory, const std::string& last_mount) {
  const std::string real = resolved_path(directory);
  for (const std::string& point : mount_points_in("/etc/fstab")) {
    if ((is_within(real, point) || is_within(directory, point)) &&
        !mount_points_in("/proc/self/mounts").contains(resolved_path(point)))
      return refuse(kExitNoInput,
                    point + ": is in /etc/fstab, but not mounted; run: mount " + shell_word(point));
  }
  if (last_mount.empty() || !is_absent(directory + "/log") || !is_within(real, last_mount) ||
      is_within(mount_point_of(real), last_mount))
    return {};
  return refuse(kExitNoInput, last_mount + ": is not mounted; mount it, or begin new backups by creating " +
                                  directory + "/log for the user of kvd");
}

Outcome<void> check_in_place(const std::string& directory, const std::string& last_mount) {
  TRY(check_mounted(directory, last_mount));
  if (last_mount.empty() || !is_absent(directory)) return {};
  return refuse(kExitNoInput, directory +
                                  ": was moved or deleted; put it back, change BACKUP_DIR, or begin new "
                                  "backups by creating it for the user of kvd");
}

bool have_same_owner(const std::string& one, const std::string& other) {
  struct stat first{};
  struct stat second{};
  return ::stat(nearest_existing(one).c_str(), &first) == 0 &&
         ::stat(nearest_existing(other).c_str(), &second) == 0 && first.st_uid == second.st_uid;
}

void create_files_as_owner_of(const std::string& path) {
  struct stat found{};
  if (::geteuid() != 0 || ::stat(path.c_str(), &found) != 0 || found.st_uid == 0) return;
  __user_cap_header_struct header{.version = _LINUX_CAPABILITY_VERSION_3, .pid = 0};
  std::array<__user_cap_data_struct, _LINUX_CAPABILITY_U32S_3> capabilities{};
  if (::syscall(SYS_capget, &header, capabilities.data()) != 0) return;
  const KeptProcessFlags kept;
  // Unlike a later chown, this also covers what an interrupted command leaves.
  ::setfsgid(found.st_gid);
  ::setfsuid(found.st_uid);
  // The kernel has dropped the capabilities for files.
  ::syscall(SYS_capset, &header, capabilities.data());
}

void become_owner_of(const std::string& path, const std::vector<std::string>& read,
                     const std::vector<std::string>& written) {
  struct stat found{};
  if (::geteuid() != 0 || ::stat(path.c_str(), &found) != 0 || found.st_uid == 0) return;
  const KeptProcessFlags kept;
  const passwd* const entry = ::getpwuid(found.st_uid);
  const uid_t user = found.st_uid;
  const gid_t group = entry == nullptr ? found.st_gid : entry->pw_gid;
  const std::string home = entry == nullptr ? "/" : entry->pw_dir;
  const auto may_read = [](const std::string& one) { return ::access(one.c_str(), R_OK) == 0; };
  const auto may_write = [](const std::string& one) {
    return ::access(nearest_existing(one).c_str(), R_OK | W_OK | X_OK) == 0;
  };
  // access() goes by the real IDs.
  const bool can_work =
      (entry == nullptr ? ::setgroups(0, nullptr) : ::initgroups(entry->pw_name, group)) == 0 &&
      ::setresgid(group, 0, 0) == 0 && ::setresuid(user, 0, 0) == 0 && std::ranges::all_of(read, may_read) &&
      std::ranges::all_of(written, may_write);
  if (can_work && ::setresgid(group, group, group) == 0 && ::setresuid(user, user, user) == 0) {
    ::setenv("HOME", home.c_str(), 1);
  } else if (::setresuid(0, 0, 0) == 0 && ::setresgid(0, 0, 0) == 0) {
    create_files_as_owner_of(path);
  }
}

}  // namespace tools
