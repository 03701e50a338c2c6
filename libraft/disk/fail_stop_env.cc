#include "libraft/disk/fail_stop_env.h"

#include <utility>

#include "libraft/disk/database.h"
#include "libraft/disk/file_names.h"
#include "libraft/disk/files.h"

namespace raft {
namespace {

using leveldb::Slice;
using leveldb::Status;

class FailStopSequentialFile final : public leveldb::SequentialFile {
 public:
  FailStopSequentialFile(leveldb::SequentialFile* target, std::shared_ptr<FirstError> first_error)
      : target_(target), first_error_(std::move(first_error)) {}

  Status Read(std::size_t n, Slice* result, char* scratch) override {
    return first_error_->remember(target_->Read(n, result, scratch));
  }
  Status Skip(std::uint64_t n) override { return first_error_->remember(target_->Skip(n)); }

 private:
  const std::unique_ptr<leveldb::SequentialFile> target_;
  const std::shared_ptr<FirstError> first_error_;  // shared with the Env
};

/// Reads are still allowed after an error, because the acknowledged data on disk is intact.
class FailStopRandomFile final : public leveldb::RandomAccessFile {
 public:
  FailStopRandomFile(leveldb::RandomAccessFile* target, std::shared_ptr<FirstError> first_error)
      : target_(target), first_error_(std::move(first_error)) {}

  Status Read(std::uint64_t offset, std::size_t n, Slice* result, char* scratch) const override {
    return first_error_->remember(target_->Read(offset, n, result, scratch));
  }

 private:
  const std::unique_ptr<leveldb::RandomAccessFile> target_;
  const std::shared_ptr<FirstError> first_error_;  // shared with the Env
};

class FailStopWritableFile final : public leveldb::WritableFile {
 public:
  FailStopWritableFile(leveldb::WritableFile* target, bool is_log, std::shared_ptr<FirstError> first_error)
      : target_(target), is_log_(is_log), first_error_(std::move(first_error)) {}
  ~FailStopWritableFile() override { (void)FailStopWritableFile::Close(); }

  Status Append(const Slice& data) override {
    return first_error_->guard([&] { return target_->Append(data); });
  }
  Status Flush() override {
    return first_error_->guard([&] { return target_->Flush(); });
  }
  Status Sync() override {
    return first_error_->guard([&] { return target_->Sync(); });
  }
  /// LevelDB closes a log file when it begins a new one. Without this sync, a power failure could remove
  /// writes from the middle of the history (libraft/disk/README.md#f2). LevelDB closes files by destroying
  /// them and ignores errors (libraft/disk/README.md#f6), so they are remembered here.
  Status Close() override {
    if (std::exchange(closed_, true)) return first_error_->status();
    return first_error_->guard([&] {
      Status status = is_log_ ? target_->Sync() : Status::OK();
      return status.ok() ? target_->Close() : status;
    });
  }

 private:
  const std::unique_ptr<leveldb::WritableFile> target_;
  const bool is_log_;
  const std::shared_ptr<FirstError> first_error_;  // shared with the Env
  bool closed_ = false;
};

/// The common part of all functions that open a file: if the target has opened `*file`, wraps it.
template <class Wrapper, class File>
Status wrap(Status opened, File** file, const auto&... arguments) {
  *file = opened.ok() ? std::make_unique<Wrapper>(*file, arguments...).release() : nullptr;
  return opened;
}

/// For calls that change nothing. A member must not stop because it had no descriptor to measure or verify
/// its files.
Status remember_unless_shortage(FirstError& first_error, const Status& status) {
  return cause_of(status) == Cause::kNoDescriptor ? status : first_error.remember(status);
}

}  // namespace

FailStopEnv::FailStopEnv(leveldb::Env* target)
    : leveldb::EnvWrapper(target), first_error_(std::make_shared<FirstError>()) {}

FailStopEnv::FailStopEnv(std::unique_ptr<leveldb::Env> target)
    : leveldb::EnvWrapper(target.get()),
      owned_(std::move(target)),
      first_error_(std::make_shared<FirstError>()) {}

FailStopEnv::~FailStopEnv() = default;

std::optional<Error> FailStopEnv::first_error() const {
  if (!first_error_->failed()) return std::nullopt;
  return database_error(first_error_->status(), "disk");
}

Status FailStopEnv::NewSequentialFile(const std::string& path, leveldb::SequentialFile** file) {
  const Status opened = first_error_->guard([&] { return target()->NewSequentialFile(path, file); });
  return wrap<FailStopSequentialFile>(opened, file, first_error_);
}

Status FailStopEnv::NewRandomAccessFile(const std::string& path, leveldb::RandomAccessFile** file) {
  const Status opened = remember_unless_shortage(*first_error_, target()->NewRandomAccessFile(path, file));
  return wrap<FailStopRandomFile>(opened, file, first_error_);
}

Status FailStopEnv::NewWritableFile(const std::string& path, leveldb::WritableFile** file) {
  const Status opened = first_error_->guard([&] { return target()->NewWritableFile(path, file); });
  const bool is_log = path.ends_with(".log") && !is_cached_log(path);
  return wrap<FailStopWritableFile>(opened, file, is_log, first_error_);
}

Status FailStopEnv::NewAppendableFile(const std::string& path, leveldb::WritableFile** file) {
  // LevelDB needs this only for reuse_logs, which loses data after a torn tail (libraft/disk/README.md#f3).
  *file = nullptr;
  return Status::NotSupported(path, "files are never appended to again");
}

Status FailStopEnv::GetChildren(const std::string& directory, std::vector<std::string>* names) {
  if (failed()) return first_error_->status();
  return remember_unless_shortage(*first_error_, target()->GetChildren(directory, names));
}
Status FailStopEnv::GetFileSize(const std::string& path, std::uint64_t* bytes) {
  return first_error_->guard([&] { return target()->GetFileSize(path, bytes); });
}
Status FailStopEnv::RemoveFile(const std::string& path) {
  return first_error_->guard([&] { return target()->RemoveFile(path); });
}
Status FailStopEnv::CreateDir(const std::string& path) {
  return first_error_->guard([&] { return target()->CreateDir(path); });
}
Status FailStopEnv::RenameFile(const std::string& from, const std::string& to) {
  return first_error_->guard([&] { return target()->RenameFile(from, to); });
}

Status FailStopEnv::NewLogger(const std::string& /*path*/, leveldb::Logger** logger) {
  *logger = std::make_unique<NoLogger>().release();
  return Status::OK();
}

}  // namespace raft
