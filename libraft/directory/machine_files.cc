#include "libraft/directory/machine_files.h"

#include <fcntl.h>
#include <leveldb/env.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>
#include <mutex>
#include <ratio>
#include <system_error>

#include "libraft/base/descriptor.h"
#include "libraft/base/file_place.h"
#include "libraft/base/system_error.h"
#include "libraft/disk/database.h"
#include "libraft/disk/file_lock.h"
#include "libraft/disk/held_directories.h"
#include "libraft/disk/member_env.h"

namespace raft {
namespace {

/// Converts the return value of a system call on `path`, and errno, to a Result.
Result<void> checked_call(int result, const std::string& path) {
  return result == 0 ? Result<void>() : fail(system_error(path, errno));
}

class MachineFiles final : public FileSystem {
 public:
  [[nodiscard]] bool has_links() const override { return true; }
  [[nodiscard]] leveldb::Env& env() const override { return *leveldb::Env::Default(); }
  [[nodiscard]] std::unique_ptr<FailStopEnv> member_env(
      std::vector<std::string> directories, std::shared_ptr<const DescriptorWait> wait) const override {
    return make_member_env(std::move(directories), std::move(wait));
  }

  Result<std::shared_ptr<void>> lock(const std::string& file) override {
    std::unique_ptr<leveldb::FileLock> taken;
    RETURN_IF_ERROR(to_result(lock_file(FilePlace(file), taken), file));
    return std::shared_ptr<void>(std::move(taken));
  }

  std::shared_ptr<void> hold(const std::string& directory) override {
    auto held = std::make_shared<HeldDirectories>(std::vector{directory});
    static_cast<void>(held->find(directory));  // opens it
    const std::lock_guard guard(mutex_);
    held_ = held;
    return held;
  }

  Result<Kind> kind(const std::string& path) const override {
    struct stat found{};
    if (::stat(path.c_str(), &found) != 0) {
      if (errno == ENOENT || errno == ENOTDIR) return Kind::kMissing;
      return fail(system_error(path, errno));
    }
    if (S_ISREG(found.st_mode)) return Kind::kFile;
    if (S_ISDIR(found.st_mode)) return Kind::kDirectory;
    return S_ISSOCK(found.st_mode) ? Kind::kSocket : Kind::kOther;
  }

  [[nodiscard]] Inode inode(const std::string& path) const override {
    struct stat found{};
    if (::stat(path.c_str(), &found) != 0) return std::nullopt;
    return std::pair(found.st_dev, found.st_ino);
  }

  [[nodiscard]] std::optional<FileOrigin> origin(const std::string& path) const override {
    struct statx found{};
    if (::statx(AT_FDCWD, path.c_str(), 0, STATX_INO | STATX_BTIME | STATX_MTIME, &found) != 0)
      return std::nullopt;
    const auto nanoseconds = [](const statx_timestamp& time) {
      return (static_cast<std::uint64_t>(time.tv_sec) * std::nano::den) + time.tv_nsec;
    };
    return FileOrigin{.inode = found.stx_ino,
                      .born = (found.stx_mask & STATX_BTIME) != 0 ? nanoseconds(found.stx_btime) : 0,
                      .modified = nanoseconds(found.stx_mtime)};
  }

  [[nodiscard]] std::string link_target(const std::string& path) const override {
    std::error_code ignored;
    return std::filesystem::read_symlink(path, ignored).string();
  }

  /// Before Linux 5.8, this does not detect a bind mount within one file system.
  [[nodiscard]] bool is_mount_point(const std::string& path) const override {
    constexpr std::uint64_t kMountRoot = 0x2000;  // STATX_ATTR_MOUNT_ROOT, which older headers lack
    struct statx found{};
    if (::statx(AT_FDCWD, path.c_str(), 0, 0, &found) != 0) return false;
    if ((found.stx_attributes_mask & kMountRoot) != 0) return (found.stx_attributes & kMountRoot) != 0;
    struct statx parent{};
    return ::statx(AT_FDCWD, (path + "/..").c_str(), 0, 0, &parent) == 0 &&
           (parent.stx_dev_major != found.stx_dev_major || parent.stx_dev_minor != found.stx_dev_minor);
  }

  [[nodiscard]] bool is_writable(const std::string& path) const override {
    return ::faccessat(AT_FDCWD, path.c_str(), W_OK, AT_EACCESS) == 0;
  }

  Result<Paths> list(const std::string& directory) const override { return list_directory(directory); }

  Result<void> write(const std::string& path, std::string_view text) override {
    const auto held = held_directories();
    return write_durably(held->find(path), text, Owner::kOfDirectory);
  }

  Result<void> create_directory(const std::string& path, Owner owner) override {
    return create_directories_durably(path, owner);
  }

  void make_private(const std::string& directory) override { ::chmod(directory.c_str(), S_IRWXU); }

  Result<void> rename(const std::string& from, const std::string& to) override {
    const auto held = held_directories();
    return rename_durably(held->find(from), held->find(to));
  }

  Result<void> remove(const std::string& path) override {
    const auto held = held_directories();
    const FilePlace place = held->find(path);
    if (struct stat found{}; ::fstatat(place.directory, place.name.c_str(), &found, 0) != 0) return {};
    RETURN_IF_ERROR(checked_call(::unlinkat(place.directory, place.name.c_str(), 0), path));
    return sync_path(place.parent());
  }

  Result<void> remove_all(const std::string& path) override {
    if (!exists(path) && link_target(path).empty()) return {};
    std::error_code error;
    std::filesystem::remove_all(path, error);
    return error ? fail(system_error(path, error.value())) : sync_parent(path);
  }

  Result<void> sync(const std::string& directory) override { return sync_path(directory); }

  void remove_if_empty(const std::string& directory) override { ::rmdir(directory.c_str()); }

  /// Copies by hand, because std::filesystem::copy_file() fails where modes cannot be changed.
  Result<void> link_or_copy(const std::string& from, const std::string& to) override {
    if (::link(from.c_str(), to.c_str()) == 0) return {};
    const Descriptor source(::open(from.c_str(), O_RDONLY | O_CLOEXEC));
    if (!source) return fail(system_error(from, errno));
    return create_synced(FilePlace(to), Owner::kOfDirectory, [&](int copy) -> Result<void> {
      constexpr std::size_t kCopiedBytes = 1U << 20U;
      for (std::uint64_t offset = 0;; offset += kCopiedBytes) {
        ASSIGN_OR_RETURN(const std::string bytes, read_at(*source, offset, kCopiedBytes, from));
        if (!write_all(copy, bytes)) return fail(system_error(to, errno));
        if (bytes.size() < kCopiedBytes) return {};
      }
    });
  }

  Result<void> create_symlink(const std::string& target, const std::string& path) override {
    return checked_call(::symlink(target.c_str(), path.c_str()), path);
  }

  Result<void> create_socket(const std::string& path) override {
    return checked_call(::mknod(path.c_str(), S_IFSOCK | S_IRUSR | S_IWUSR, 0), path);
  }

 private:
  Result<std::string> read_whole(const std::string& path) const override {
    const Descriptor file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
    struct stat found{};
    if (!file || ::fstat(*file, &found) != 0) return fail(system_error(path, errno));
    // With one more byte, the read reaches the end of the file, even of one that claims to be empty.
    std::string text(static_cast<std::size_t>(found.st_size) + 1, '\0');
    for (std::size_t done = 0; done < text.size();) {
      const ssize_t count = ::read(*file, text.data() + done, text.size() - done);
      if (count < 0 && errno == EIO) return fail(ErrorCode::kCorruption, path, describe_errno(EIO));
      if (count < 0 && errno != EINTR) return fail(system_error(path, errno));
      if (count == 0) text.resize(done);
      if (count > 0) done += static_cast<std::size_t>(count);
    }
    return text;
  }

  std::shared_ptr<HeldDirectories> held_directories() {
    const std::lock_guard guard(mutex_);
    auto held = held_.lock();
    return held ? held : std::make_shared<HeldDirectories>(std::vector<std::string>());
  }

  std::mutex mutex_;  // guards the following member
  std::weak_ptr<HeldDirectories> held_;
};

}  // namespace

std::shared_ptr<FileSystem> make_machine_files() {
  return std::make_shared<MachineFiles>();
}

std::string anchored(const std::string& path) {
  std::error_code error;
  const std::filesystem::path here = std::filesystem::current_path(error);
  // The user may lack search permission on a parent of the working directory.
  return !path.empty() && !error && std::filesystem::exists(here, error) ? (here / path).string() : path;
}

}  // namespace raft
