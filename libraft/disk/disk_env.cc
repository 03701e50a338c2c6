#include "libraft/disk/disk_env.h"

#include <leveldb/env.h>

#include <atomic>
#include <filesystem>
#include <vector>

#include "libraft/base/worker.h"
#include "libraft/disk/database_thread.h"
#include "libraft/disk/descriptor_wait.h"
#include "libraft/disk/files.h"
#include "libraft/disk/gradual_release.h"

namespace raft {
namespace {

using leveldb::Status;

/// Uses LevelDB's default Env for everything else: time, sequential reads and locks.
class PosixEnv final : public leveldb::EnvWrapper {
 public:
  explicit PosixEnv(const DiskOptions& options)
      : leveldb::EnvWrapper(leveldb::Env::Default()), options_(options) {}

  Status NewSequentialFile(const std::string& path, leveldb::SequentialFile** file) override {
    return with_descriptor(path, [&] { return target()->NewSequentialFile(path, file); });
  }
  Status NewRandomAccessFile(const std::string& path, leveldb::RandomAccessFile** file) override {
    return open_random(path, file);
  }
  Status NewWritableFile(const std::string& path, leveldb::WritableFile** file) override {
    return open_writable(path, options_, file);
  }
  Status GetChildren(const std::string& directory, std::vector<std::string>* names) override {
    return with_descriptor(directory, [&] { return target()->GetChildren(directory, names); });
  }
  /// For log files, returns the size of the written part without the preallocated space.
  Status GetFileSize(const std::string& path, std::uint64_t* bytes) override {
    Status status = target()->GetFileSize(path, bytes);
    if (status.ok() && path.ends_with(".log")) *bytes = first_hole(path).value_or(*bytes);
    return status;
  }
  Status RemoveFile(const std::string& path) override {
    const int held = GradualRelease::hold(path);
    Status status = sync_parent_after(target()->RemoveFile(path), path);
    gradual_release_.release(held);
    return status;
  }
  Status DeleteFile(const std::string& path) override { return RemoveFile(path); }
  Status RenameFile(const std::string& from, const std::string& to) override {
    return sync_parent_after(target()->RenameFile(from, to), to);
  }
  Status CreateDir(const std::string& path) override {
    std::error_code ignored;
    if (std::filesystem::is_directory(path, ignored)) return Status::OK();
    return sync_parent_after(target()->CreateDir(path), path);
  }
  /// LevelDB's error only names the failed system call. This one adds that another process uses the
  /// directory.
  Status LockFile(const std::string& path, leveldb::FileLock** lock) override {
    if (const auto started = background_.start(); !started) return Status::IOError(started.error().text());
    has_thread_ = true;
    Status status = with_descriptor(path, [&] { return target()->LockFile(path, lock); });
    if (!status.ToString().contains("lock " + path)) return status;  // it may have failed to open the file
    return Status::IOError(path, "in use by another process (" + status.ToString() + ")");
  }
  void Schedule(void (*function)(void*), void* argument) override {
    if (!has_thread_) return run_on_database_thread(function, argument);
    background_.add({.run = [function, argument](const std::stop_token&) { function(argument); }});
  }

 private:
  static Status sync_parent_after(const Status& change, const std::string& path) {
    return change.ok() ? sync_parent_directory(path) : change;
  }

  const DiskOptions options_;
  GradualRelease gradual_release_;
  std::atomic<bool> has_thread_ = false;
  /// Not shared: a member that waits there for a descriptor or its disk would keep others from stopping.
  Worker background_{{.name = "leveldb"}};
};

}  // namespace

std::unique_ptr<leveldb::Env> make_posix_env(const DiskOptions& options) {
  return std::make_unique<PosixEnv>(options);
}

std::unique_ptr<FailStopEnv> make_disk_env(const DiskOptions& options) {
  return std::make_unique<FailStopEnv>(make_posix_env(options));
}

}  // namespace raft
