#include "libraft/disk/disk_env.h"

#include <fcntl.h>
#include <leveldb/env.h>
#include <sys/stat.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <cstdio>
#include <utility>
#include <vector>

#include "libraft/base/worker.h"
#include "libraft/disk/database_thread.h"
#include "libraft/disk/descriptor_wait.h"
#include "libraft/disk/file_lock.h"
#include "libraft/disk/file_names.h"
#include "libraft/disk/files.h"
#include "libraft/disk/gradual_release.h"
#include "libraft/disk/held_directories.h"
#include "libraft/disk/member_env.h"

namespace raft {
namespace {

using leveldb::Status;

/// Uses LevelDB's default Env for what does not concern files.
class PosixEnv final : public leveldb::EnvWrapper {
 public:
  PosixEnv(const DiskOptions& options, std::vector<std::string> directories,
           std::shared_ptr<const DescriptorWait> wait)
      : leveldb::EnvWrapper(leveldb::Env::Default()),
        options_(options),
        wait_(std::move(wait)),
        held_(std::move(directories)) {}

  Status NewSequentialFile(const std::string& path, leveldb::SequentialFile** file) override {
    return open_sequential(place_of(path), file);
  }
  Status NewRandomAccessFile(const std::string& path, leveldb::RandomAccessFile** file) override {
    return open_random(place_of(path), file);
  }
  Status NewWritableFile(const std::string& path, leveldb::WritableFile** file) override {
    return open_writable(place_of(path), options_, file);
  }
  /// A file that cannot be looked up counts as there, so that the attempt to read it reports the cause.
  bool FileExists(const std::string& path) override {
    const FilePlace place = place_of(path);
    return status_of(place) || (errno != ENOENT && errno != ENOTDIR);
  }
  Status GetChildren(const std::string& directory, std::vector<std::string>* names) override {
    return read_names(place_of(directory), *names);
  }
  /// For log files, returns the size of the written part without the preallocated space.
  Status GetFileSize(const std::string& path, std::uint64_t* bytes) override {
    const FilePlace place = place_of(path);
    const auto found = status_of(place);
    *bytes = found ? static_cast<std::uint64_t>(found->st_size) : 0;
    if (!found) return errno_status(path, errno);
    if (path.ends_with(".log")) *bytes = first_hole(place).value_or(*bytes);
    return Status::OK();
  }
  Status RemoveFile(const std::string& path) override {
    const FilePlace place = place_of(path);
    Descriptor held = GradualRelease::hold(place);
    Status status =
        ::unlinkat(place.directory, place.name.c_str(), 0) == 0 ? Status::OK() : errno_status(path, errno);
    if (status.ok() && !is_listed_elsewhere(path)) status = sync_parent_directory(place);
    gradual_release_.release(std::move(held));
    return status;
  }
  Status DeleteFile(const std::string& path) override { return RemoveFile(path); }
  Status RenameFile(const std::string& from, const std::string& to) override {
    const FilePlace source = place_of(from);
    const FilePlace place = place_of(to);
    Descriptor replaced = GradualRelease::hold(place);
    Status status;
    if (::renameat(source.directory, source.name.c_str(), place.directory, place.name.c_str()) != 0) {
      status = errno_status(from, errno);
    } else if (!is_cache(from)) {
      status = sync_parent_directory(place);
    }
    // After a failure, a power cut may bring the replaced file back, so it must stay whole.
    if (status.ok()) gradual_release_.release(std::move(replaced));
    return status;
  }
  Status CreateDir(const std::string& path) override {
    const FilePlace place = place_of(path);
    if (const auto found = status_of(place); found && S_ISDIR(found->st_mode)) return Status::OK();
    const Status created = DescriptorWait::repeat(wait_.get(), [&] {
      const bool has_failed = create_directory_at(place.directory, place.name, 0755, place.owner()) != 0;
      return has_failed ? errno_status(path, errno) : Status::OK();
    });
    return created.ok() ? sync_parent_directory(place) : created;
  }
  Status RemoveDir(const std::string& path) override {
    const FilePlace place = place_of(path);
    const bool has_failed = ::unlinkat(place.directory, place.name.c_str(), AT_REMOVEDIR) != 0;
    return has_failed ? errno_status(path, errno) : Status::OK();
  }
  Status DeleteDir(const std::string& path) override { return RemoveDir(path); }
  Status LockFile(const std::string& path, leveldb::FileLock** lock) override {
    *lock = nullptr;
    if (const auto started = background_.start(); !started) return Status::IOError(started.error().text());
    has_thread_ = true;
    std::unique_ptr<leveldb::FileLock> taken;
    Status status = DescriptorWait::repeat(wait_.get(), [&] { return lock_file(place_of(path), taken); });
    *lock = taken.release();
    return status;
  }
  Status UnlockFile(leveldb::FileLock* lock) override {
    const std::unique_ptr<leveldb::FileLock> released(lock);
    return Status::OK();
  }
  void Schedule(void (*function)(void*), void* argument) override {
    if (!has_thread_) return run_on_database_thread(function, argument);
    background_.add({.run = [function, argument](const std::stop_token&) { function(argument); }});
  }

 private:
  FilePlace place_of(const std::string& path) {
    FilePlace place = held_.find(path);
    place.wait = wait_.get();
    return place;
  }
  /// Sets errno if it returns nothing.
  static std::optional<struct stat> status_of(const FilePlace& place) {
    struct stat found{};
    if (::fstatat(place.directory, place.name.c_str(), &found, 0) != 0) return std::nullopt;
    return found;
  }

  const DiskOptions options_;
  const std::shared_ptr<const DescriptorWait> wait_;  // may be null; shared with whoever suspends it
  HeldDirectories held_;
  GradualRelease gradual_release_;
  std::atomic<bool> has_thread_ = false;
  /// Not shared: a member that waits there for a descriptor or its disk would keep others from stopping.
  Worker background_{{.name = "leveldb"}};
};

}  // namespace

std::unique_ptr<leveldb::Env> make_posix_env(const DiskOptions& options) {
  auto wait = std::make_shared<DescriptorWait>();
  wait->resume();
  return std::make_unique<PosixEnv>(options, std::vector<std::string>(), std::move(wait));
}

std::unique_ptr<leveldb::Env> make_checking_env() {
  return std::make_unique<PosixEnv>(DiskOptions(), std::vector<std::string>(), nullptr);
}

std::unique_ptr<FailStopEnv> make_disk_env(const DiskOptions& options) {
  return std::make_unique<FailStopEnv>(make_posix_env(options));
}

std::unique_ptr<FailStopEnv> make_member_env(std::vector<std::string> directories,
                                             std::shared_ptr<const DescriptorWait> wait) {
  return std::make_unique<FailStopEnv>(
      std::make_unique<PosixEnv>(DiskOptions(), std::move(directories), std::move(wait)));
}

}  // namespace raft
