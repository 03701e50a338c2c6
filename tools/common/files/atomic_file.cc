#include "tools/common/files/atomic_file.h"

#include <fcntl.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <termios.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <optional>
#include <utility>

#include "libraft/base/durable_file.h"
#include "tools/common/output/text.h"
#include "tools/common/process/descriptors.h"

namespace tools {
namespace {

namespace fs = std::filesystem;

/// The kernel's limit for symbolic links in a path.
constexpr int kLinksMax = 40;
/// The kernel starts to write each part of this size when it is complete, so little is left for the sync.
constexpr off_t kWritebackBytes = 2 << 20;

/// Follows the symbolic links that start at `path`. Links in /proc are not followed, because they stand for
/// open files, as in the case of /dev/stdout.
fs::path follow_links(fs::path path) {
  std::error_code error;
  for (int links = 0; links < kLinksMax && fs::is_symlink(fs::symlink_status(path, error)); ++links) {
    const fs::path directory = path.has_parent_path() ? path.parent_path() : ".";
    if (fs::canonical(directory, error).string().starts_with("/proc/")) break;
    path = directory / fs::read_symlink(path, error);
  }
  return path;
}

/// Returns the file descriptor of this process that `path` stands for, if there is one.
std::optional<int> own_descriptor(const fs::path& path) {
  std::error_code error;
  if (!fs::equivalent(path.parent_path(), "/proc/self/fd", error)) return std::nullopt;
  return parse_number<int>(path.filename().string());
}

/// Returns the device of the terminal behind `fd`, also if that was opened as /dev/tty.
std::optional<unsigned> terminal_of(int fd) {
  unsigned device = 0;
  return ::isatty(fd) == 1 && ::ioctl(fd, TIOCGDEV, &device) == 0 ? std::optional(device) : std::nullopt;
}

bool is_damaging_terminal(int fd, bool is_quiet) {
  termios modes{};
  if (::tcgetattr(fd, &modes) != 0) return false;
  const bool translates =
      (modes.c_oflag & OPOST) != 0 && (modes.c_oflag & (ONLCR | OCRNL | ONOCR | OLCUC | TABDLY)) != 0;
  const auto messages = terminal_of(STDERR_FILENO);
  return translates || (!is_quiet && messages && messages == terminal_of(fd));
}

}  // namespace

Outcome<void> copy_access(const std::string& path, int fd) {
  struct stat old{};
  struct stat fresh{};
  const bool exists = ::lstat(path.c_str(), &old) == 0;
  if (!exists && (errno == ENOENT || errno == ENOTDIR)) return {};
  if (!exists || ::fstat(fd, &fresh) != 0) return refuse_errno(kExitCantCreate, path);
  if ((old.st_mode & S_IFMT) != (fresh.st_mode & S_IFMT)) return {};
  // With an ACL, the mode has its mask in place of the group's permissions, so it must not be copied alone.
  constexpr const char* kAcl = "system.posix_acl_access";
  const auto acl_bytes = ::lgetxattr(path.c_str(), kAcl, nullptr, 0);
  std::string acl(acl_bytes > 0 ? static_cast<std::size_t>(acl_bytes) : 0, '\0');
  if (acl.empty()) ::fremovexattr(fd, kAcl);  // one that the directory has passed on
  const bool has_owner = old.st_uid == fresh.st_uid && old.st_gid == fresh.st_gid;
  if ((has_owner || ::fchown(fd, old.st_uid, old.st_gid) == 0) &&
      (acl.empty() || (::lgetxattr(path.c_str(), kAcl, acl.data(), acl.size()) == acl_bytes &&
                       ::fsetxattr(fd, kAcl, acl.data(), acl.size(), 0) == 0)) &&
      ::fchmod(fd, old.st_mode & ALLPERMS) == 0)
    return {};
  auto failure = refuse_errno(kExitCantCreate, path);
  failure.error().text += "; its owner and mode cannot be kept, so run this as its owner or as root";
  return failure;
}

AtomicFile::~AtomicFile() {
  if (fd_ < 0) return;
  if (is_stream()) {
    ::close(fd_);
  } else {
    ::unlink(partial_.c_str());
  }
}

Outcome<void> AtomicFile::open(bool is_quiet) {
  if (path_.empty()) return refuse(kExitCantCreate, "the path is an empty string");
  const fs::path target = follow_links(path_);
  const auto open = path_ == "-" ? std::optional<int>(STDOUT_FILENO) : own_descriptor(target);
  if (open) {
    fd_ = ::fcntl(*open, F_DUPFD_CLOEXEC, 0);  // opening it again would start at the beginning of the file
  } else if (std::error_code ignored; fs::exists(target, ignored) && !fs::is_regular_file(target, ignored)) {
    fd_ = ::open(target.c_str(), O_WRONLY | O_CLOEXEC);
  } else {
    target_ = target.string();
    return open_partial();
  }
  if (fd_ < 0) return refuse_errno(kExitCantCreate, name_);
  if (is_damaging_terminal(fd_, is_quiet)) {
    return refuse(kExitCantCreate,
                  name_ +
                      ": is a terminal, which would damage the data; write to a file or a pipe, "
                      "and run ssh, docker exec or kubectl exec without -t");
  }
  return {};
}

Outcome<void> AtomicFile::open_partial() {
  const std::string partial = target_ + ".part";
  removal_.emplace(Leftover::kFile, partial);
  const bool has_existed = ::access(partial.c_str(), F_OK) == 0;
  // The lock is held until the file has been renamed.
  if (!lock_.take(partial)) {
    if (errno != EWOULDBLOCK) return refuse_errno(kExitCantCreate, name_);
    return refuse(kExitTemporary, partial + ": another process is writing it");
  }
  fd_ = lock_.fd();
  partial_ = partial;
  // A file that was there before may be readable by others. A new one is as private as the file system
  // allows.
  if ((::fchmod(fd_, S_IRUSR | S_IWUSR) != 0 && has_existed) || ::ftruncate(fd_, 0) != 0)
    return refuse_errno(kExitCantCreate, name_);
  return {};
}

Outcome<void> AtomicFile::write(std::string_view bytes) {
  if (!raft::write_all(fd_, bytes)) return refuse_errno(kExitIo, name_);
  if (is_stream()) return {};
  const off_t end = ::lseek(fd_, 0, SEEK_CUR);
  const off_t from = (end - static_cast<off_t>(bytes.size())) / kWritebackBytes * kWritebackBytes;
  const off_t to = end / kWritebackBytes * kWritebackBytes;
  // Does not wait, so finish() reports the errors.
  if (to > from) (void)::sync_file_range(fd_, from, to - from, SYNC_FILE_RANGE_WRITE);
  return {};
}

Outcome<void> AtomicFile::finish() {
  // A source that could not be opened may have been left out.
  if (raft::has_lacked_descriptors()) return refuse(lack_of_descriptors());
  // Pipes and terminals do not support fsync.
  const bool synced = ::fsync(fd_) == 0 || (is_stream() && (errno == EINVAL || errno == EROFS));
  if (!synced) return refuse_errno(kExitIo, name_);
  if (is_stream()) return {};
  if (std::rename(partial_.c_str(), target_.c_str()) != 0) return refuse_errno(kExitIo, name_);
  fd_ = -1;
  removal_.reset();
  lock_.release();
  auto durable = raft::sync_parent(target_);
  if (!durable) durable.error().where = path_;
  return outcome_of(durable);
}

}  // namespace tools
