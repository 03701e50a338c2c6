#include "libraft/disk/overlay_env.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "libraft/disk/database.h"
#include "libraft/disk/database_thread.h"
#include "libraft/disk/file_names.h"
#include "libraft/disk/files.h"
#include "libraft/disk/log_format.h"
#include "libraft/disk/tables.h"

namespace raft {
namespace {

using leveldb::Slice;
using leveldb::Status;

/// One of several readers of an open file.
class SharedFile final : public leveldb::SequentialFile, public leveldb::RandomAccessFile {
 public:
  explicit SharedFile(std::shared_ptr<leveldb::RandomAccessFile> file) : file_(std::move(file)) {}

  Status Read(std::uint64_t offset, std::size_t n, Slice* result, char* scratch) const override {
    return file_->Read(offset, n, result, scratch);
  }
  Status Read(std::size_t n, Slice* result, char* scratch) override {
    Status status = file_->Read(at_, n, result, scratch);
    if (status.ok()) at_ += result->size();
    return status;
  }
  Status Skip(std::uint64_t n) override {
    at_ += n;
    return Status::OK();
  }

 private:
  const std::shared_ptr<leveldb::RandomAccessFile> file_;  // shared with the Env
  std::uint64_t at_ = 0;
};

class NoLock final : public leveldb::FileLock {};

Status closed_status(const std::string& path) {
  return Status::IOError(path, "closed for reading");
}

/// How often a database may change while it is pinned. A running member changes the set of its files every
/// few seconds at most, and pinning takes milliseconds.
constexpr int kPinAttemptsMax = 100;

/// Returns what CURRENT and the MANIFEST contain. Every change of the set of files changes it.
std::string read_manifest(leveldb::Env& env, const std::string& directory) {
  std::string current;
  if (!leveldb::ReadFileToString(&env, directory + "/CURRENT", &current).ok()) return "";
  const std::string name = current.substr(0, current.find('\n'));
  std::string manifest;
  // A damaged name could lead to a directory, and reading that would count as an error of the disk.
  if (file_number(name, "MANIFEST-", "")) leveldb::ReadFileToString(&env, directory + "/" + name, &manifest);
  return current + manifest;
}

/// Reads a log file to which a member may be writing. A record that was read before all of it was written is
/// complete when the file is read again; damage stays where it is.
Status read_log(leveldb::Env& env, const std::string& path, std::string& bytes) {
  if (std::uint64_t size = 0; env.GetFileSize(path, &size).ok()) bytes.reserve(size);
  std::optional<std::uint64_t> damaged_before;
  for (;;) {
    const Status status = read_log_file(env, path, bytes);
    if (!status.ok()) return status;
    const LogTail tail = read_log_tail(bytes, RecordEnd::kNeverZero);
    if (!tail.damaged_at || tail.torn || tail.damaged_at == damaged_before) return status;
    damaged_before = tail.damaged_at;
  }
}

/// Returns the number of the newest log file, to which a member may be writing; 0 if there is none.
std::uint64_t newest_log(const std::vector<std::string>& names) {
  std::uint64_t newest = 0;
  for (const std::string& name : names) newest = std::max(newest, file_number(name, "", ".log").value_or(0));
  return newest;
}

}  // namespace

OverlayEnv::OverlayEnv(leveldb::Env* target, OverlayWork work) : leveldb::EnvWrapper(target), work_(work) {}
OverlayEnv::~OverlayEnv() = default;

Status OverlayEnv::pin(const std::string& directory, Writer writer) {
  for (int attempt = 0; attempt < kPinAttemptsMax; ++attempt) {
    const std::string before = read_manifest(*target(), directory);
    Files files;
    Status status = read_files(directory, writer, files);
    if (!status.ok()) return status;
    if (read_manifest(*target(), directory) != before) continue;
    std::lock_guard lock(mutex_);
    files_.merge(files);
    pinned_.insert(directory);
    return status;
  }
  return Status::IOError(directory, "changes too often to be read");
}

void OverlayEnv::unpin(const std::string& directory) {
  const std::string prefix = directory + "/";
  std::lock_guard lock(mutex_);
  std::erase_if(files_, [&](const auto& file) { return file.first.starts_with(prefix); });
}

OverlayEnv::File OverlayEnv::in_memory(std::shared_ptr<std::string> bytes) {
  return {.reader = std::make_shared<MemoryRandomFile>(bytes), .memory = std::move(bytes)};
}

/// Leaves out files that are removed meanwhile. If the database still needed them, its MANIFEST has changed.
Status OverlayEnv::read_files(const std::string& directory, Writer writer, Files& files) {
  std::vector<std::string> names;
  const Status listed = target()->GetChildren(directory, &names);
  if (!listed.ok()) return listed;
  const std::uint64_t growing = newest_log(names);
  for (const std::string& name : names) {
    const std::string path = directory + "/" + name;
    const auto log = file_number(name, "", ".log");
    const bool is_growing = writer == Writer::kMayRun && log && *log == growing;
    File file;
    Status status;
    if (is_growing || name == "CURRENT" || name == kSegmentListName || name.starts_with("MANIFEST-")) {
      auto bytes = std::make_shared<std::string>();
      status = is_growing ? read_log(*target(), path, *bytes)
                          : leveldb::ReadFileToString(target(), path, bytes.get());
      if (status.ok()) file = in_memory(std::move(bytes));
    } else if (log || table_number(name) || name == kIndexName) {
      status = open_file(path, file);
    } else {
      continue;
    }
    if (!status.IsNotFound()) files[path] = std::move(file);
  }
  return listed;
}

Status OverlayEnv::open_file(const std::string& path, File& open) {
  leveldb::RandomAccessFile* opened = nullptr;
  Status status = target()->NewRandomAccessFile(path, &opened);
  if (!status.ok()) return status;
  std::shared_ptr<leveldb::RandomAccessFile> file(opened);
  status = target()->GetFileSize(path, &open.bytes);
  if (status.ok()) open.reader = std::move(file);
  return status;
}

bool OverlayEnv::is_pinned(const std::string& path) const {
  for (std::size_t end = path.find('/'); end != std::string::npos; end = path.find('/', end + 1)) {
    if (pinned_.contains(path.substr(0, end))) return true;
  }
  return false;
}

/// Whether the file does not exist for users of this Env, although the target may have it.
bool OverlayEnv::is_hidden(const std::string& path) const {
  if (removed_.contains(path)) return true;
  return is_pinned(path) && !files_.contains(path);
}

void OverlayEnv::close() {
  std::unique_lock lock(mutex_);
  closed_ = true;
  while (!deferred_work_.empty()) {
    const auto work = deferred_work_.back();
    deferred_work_.pop_back();
    lock.unlock();
    work();
    lock.lock();
  }
}

/// Sets `result` to what `use` returns for a file of this Env. For other files, calls `of_target` instead.
template <class T, class Use>
Status OverlayEnv::access(const std::string& path, T* result,
                          Status (Env::*of_target)(const std::string&, T*), Use use) {
  *result = {};
  std::lock_guard lock(mutex_);
  if (closed_) return closed_status(path);
  if (is_hidden(path)) return Status::NotFound(path, "does not exist");
  const auto found = files_.find(path);
  if (found == files_.end() || found->second.reader == nullptr) return (target()->*of_target)(path, result);
  *result = use(found->second);
  return Status::OK();
}

Status OverlayEnv::NewSequentialFile(const std::string& path, leveldb::SequentialFile** file) {
  return access(path, file, &Env::NewSequentialFile,
                [](const File& open) { return std::make_unique<SharedFile>(open.reader).release(); });
}

Status OverlayEnv::NewRandomAccessFile(const std::string& path, leveldb::RandomAccessFile** file) {
  return access(path, file, &Env::NewRandomAccessFile,
                [](const File& open) { return std::make_unique<SharedFile>(open.reader).release(); });
}

Status OverlayEnv::NewWritableFile(const std::string& path, leveldb::WritableFile** file) {
  *file = nullptr;
  std::lock_guard lock(mutex_);
  if (closed_) return closed_status(path);
  removed_.erase(path);
  files_[path] = in_memory(std::make_shared<std::string>());
  *file = std::make_unique<MemoryWritableFile>(files_[path].memory).release();
  return Status::OK();
}

Status OverlayEnv::NewAppendableFile(const std::string& path, leveldb::WritableFile** file) {
  *file = nullptr;
  return Status::NotSupported(path, "files are never appended to again");
}

bool OverlayEnv::FileExists(const std::string& path) {
  std::lock_guard lock(mutex_);
  if (is_hidden(path)) return false;
  return files_.contains(path) || target()->FileExists(path);
}

Status OverlayEnv::GetChildren(const std::string& directory, std::vector<std::string>* names) {
  names->clear();
  std::lock_guard lock(mutex_);
  if (closed_) return closed_status(directory);
  const std::string prefix = directory + "/";
  std::set<std::string> found;
  Status status;
  if (!is_pinned(prefix)) {
    status = target()->GetChildren(directory, names);
    if (!status.ok() && !status.IsNotFound()) return status;
    found.insert(names->begin(), names->end());
  }
  for (auto at = files_.lower_bound(prefix); at != files_.end() && at->first.starts_with(prefix); ++at)
    found.insert(at->first.substr(prefix.size(), at->first.find('/', prefix.size()) - prefix.size()));
  std::erase_if(found, [&](const std::string& name) { return removed_.contains(prefix + name); });
  names->assign(found.begin(), found.end());
  return found.empty() ? status : Status::OK();  // the directory may exist only here
}

Status OverlayEnv::GetFileSize(const std::string& path, std::uint64_t* bytes) {
  return access(path, bytes, &Env::GetFileSize,
                [](const File& open) { return open.memory ? open.memory->size() : open.bytes; });
}

Status OverlayEnv::RemoveFile(const std::string& path) {
  std::lock_guard lock(mutex_);
  files_.erase(path);
  removed_.insert(path);
  return Status::OK();
}

Status OverlayEnv::CreateDir(const std::string& path) {
  std::lock_guard lock(mutex_);
  removed_.erase(path);
  return Status::OK();
}

/// LevelDB and repair_logs only rename files that they have just written.
Status OverlayEnv::RenameFile(const std::string& from, const std::string& to) {
  std::lock_guard lock(mutex_);
  const auto found = files_.find(from);
  if (found == files_.end() || !found->second.memory)
    return Status::NotSupported(from, "was not written here");
  removed_.insert(from);
  removed_.erase(to);
  const auto moved = files_.extract(found);
  files_[to] = moved.mapped();
  return Status::OK();
}

Status OverlayEnv::LockFile(const std::string& /*path*/, leveldb::FileLock** lock) {
  if (work_ == OverlayWork::kRun) {
    if (Status started = start_database_thread(); !started.ok()) return started;
  }
  *lock = std::make_unique<NoLock>().release();
  return Status::OK();
}

Status OverlayEnv::UnlockFile(leveldb::FileLock* lock) {
  const std::unique_ptr<leveldb::FileLock> owned(lock);
  return Status::OK();
}

Status OverlayEnv::NewLogger(const std::string& /*path*/, leveldb::Logger** logger) {
  *logger = std::make_unique<NoLogger>().release();
  return Status::OK();
}

void OverlayEnv::Schedule(void (*function)(void*), void* argument) {
  if (work_ == OverlayWork::kRun) {
    target()->Schedule(function, argument);
    return;
  }
  std::lock_guard lock(mutex_);
  deferred_work_.emplace_back([function, argument] { function(argument); });
}

}  // namespace raft
