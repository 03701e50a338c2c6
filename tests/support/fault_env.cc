#include "tests/support/fault_env.h"

#include <algorithm>
#include <array>
#include <cstring>
#include <deque>
#include <utility>

#include "libraft/disk/files.h"

namespace raft::testing {
namespace {

using leveldb::Slice;
using leveldb::Status;
using File = FaultEnv::File;

constexpr std::size_t kSectorBytes = 512;
/// In production, log files are preallocated, so zeros can follow the data. This is the largest number of
/// zeros that power_on() adds at random.
constexpr std::size_t kZerosMax = 2048;

struct Work {
  void (*function)(void*);
  void* argument;
};

/// Work that LevelDB has scheduled on disks with Background::kQueued.
std::deque<Work>& scheduled() {
  static std::deque<Work> work;
  return work;
}

class FaultSequentialFile final : public leveldb::SequentialFile {
 public:
  FaultSequentialFile(const FaultEnv& env, std::shared_ptr<File> file) : env_(env), file_(std::move(file)) {}

  Status Read(std::size_t n, Slice* result, char* scratch) override {
    Status status = env_.read(*file_, at_, n, *result, scratch);
    at_ += result->size();
    return status;
  }
  Status Skip(std::uint64_t n) override {
    at_ += n;
    return Status::OK();
  }

 private:
  const FaultEnv& env_;
  const std::shared_ptr<File> file_;  // see FaultEnv::File
  std::uint64_t at_ = 0;
};

class FaultRandomFile final : public leveldb::RandomAccessFile {
 public:
  FaultRandomFile(const FaultEnv& env, std::shared_ptr<File> file) : env_(env), file_(std::move(file)) {}

  Status Read(std::uint64_t offset, std::size_t n, Slice* result, char* scratch) const override {
    return env_.read(*file_, offset, n, *result, scratch);
  }

 private:
  const FaultEnv& env_;
  const std::shared_ptr<File> file_;  // see FaultEnv::File
};

class FaultWritableFile final : public leveldb::WritableFile {
 public:
  FaultWritableFile(FaultEnv& env, std::shared_ptr<File> file, std::string path)
      : env_(env), file_(std::move(file)), path_(std::move(path)) {}

  Status Append(const Slice& data) override { return env_.append(*file_, data, path_); }
  Status Sync() override { return env_.sync(*file_, path_); }
  Status Flush() override { return Status::OK(); }
  Status Close() override { return Status::OK(); }

 private:
  FaultEnv& env_;
  const std::shared_ptr<File> file_;  // see FaultEnv::File
  const std::string path_;
};

class FaultLock final : public leveldb::FileLock {
 public:
  explicit FaultLock(std::string locked) : path(std::move(locked)) {}
  const std::string path;
};

/// Simulates what a power failure does to a file.
void lose_unsynced_data(File& file, Loss loss, Random& random) {
  const std::size_t unsynced = file.bytes.size() - file.synced;
  if (unsynced == 0) return;
  switch (loss) {
    case Loss::kEverything:
      file.bytes.resize(file.synced);
      return;
    case Loss::kSuffix:
      file.bytes.resize(file.synced + random.below(unsynced + 1));
      return;
    case Loss::kNothing:
      return;
    case Loss::kSectorEnd: {
      const std::size_t kept = file.synced + random.below(unsynced + 1);
      file.bytes.resize(std::max(file.synced, kept / kSectorBytes * kSectorBytes));
      return;
    }
    case Loss::kSectors:
      for (std::size_t at = file.synced; at < file.bytes.size();) {
        const std::size_t end = std::min((at / kSectorBytes + 1) * kSectorBytes, file.bytes.size());
        if (random.below(100) < 50) std::fill(file.bytes.begin() + at, file.bytes.begin() + end, '\0');
        at = end;
      }
      return;
  }
}

}  // namespace

FaultEnv::FaultEnv(Background background)
    : leveldb::EnvWrapper(leveldb::Env::Default()), background_(background) {}
FaultEnv::~FaultEnv() = default;

void FaultEnv::fail_step(std::uint64_t steps_from_now, std::string message, std::optional<StepKind> only) {
  std::lock_guard lock(mutex_);
  fail_at_ = steps_ + steps_from_now;
  fail_message_ = std::move(message);
  fail_only_ = only;
}

void FaultEnv::fail_read(std::uint64_t reads_from_now) {
  std::lock_guard lock(mutex_);
  fail_read_at_ = reads_ + reads_from_now;
}

std::uint64_t FaultEnv::reads() const {
  std::lock_guard lock(mutex_);
  return reads_;
}

bool FaultEnv::fault_happened() const {
  std::lock_guard lock(mutex_);
  return fault_happened_;
}

void FaultEnv::record_states() {
  std::lock_guard lock(mutex_);
  recording_ = true;
}

FaultEnv::DiskState FaultEnv::current_state_locked() const {
  DiskState state;
  for (const auto& [path, file] : files_) state.files[path] = {file, file->bytes.size(), file->synced};
  return state;
}

FaultEnv::DiskState FaultEnv::current_state() const {
  std::lock_guard lock(mutex_);
  return current_state_locked();
}

void FaultEnv::restore_state(const DiskState& state) {
  std::lock_guard lock(mutex_);
  files_.clear();
  for (const auto& [path, file_state] : state.files) {
    files_[path] = std::make_shared<File>(
        File{.bytes = file_state.file->bytes.substr(0, file_state.bytes), .synced = file_state.synced});
  }
}

void FaultEnv::cut_power(std::uint64_t steps_from_now) {
  std::lock_guard lock(mutex_);
  power_off_at_ = steps_ + steps_from_now;
}

bool FaultEnv::power_is_off() const {
  std::lock_guard lock(mutex_);
  return power_off_;
}

void FaultEnv::restart_process() {
  std::lock_guard lock(mutex_);
  restart_process_locked();
}

void FaultEnv::restart_process_locked() {
  power_off_ = false;
  fault_happened_ = false;
  power_off_at_.reset();
  fail_at_.reset();
  fail_read_at_.reset();
  locked_.clear();
}

bool FaultEnv::power_on(Random& random) {
  // Only log files are preallocated. Other files grow as data is written, so they have no gaps.
  constexpr std::array kLosses = {Loss::kEverything, Loss::kSuffix, Loss::kNothing, Loss::kSectors};
  std::lock_guard lock(mutex_);
  restart_process_locked();
  bool unsynced = false;
  for (auto& [path, file] : files_) {
    const bool is_log = path.ends_with(".log");
    if (file->bytes.size() > file->synced) {
      unsynced = true;
      lose_unsynced_data(*file, kLosses[random.below(is_log ? 4 : 3)], random);
    }
    if (is_log && random.below(100) < 30) file->bytes.append(random.below(kZerosMax), '\0');
    file->synced = file->bytes.size();
    file->pages_dropped = false;
  }
  return unsynced;
}

void FaultEnv::power_on(Loss loss, Random& random, std::size_t zeros) {
  std::lock_guard lock(mutex_);
  restart_process_locked();
  for (auto& [path, file] : files_) {
    lose_unsynced_data(*file, loss, random);
    if (path.ends_with(".log")) file->bytes.append(zeros, '\0');
    file->synced = file->bytes.size();
    file->pages_dropped = false;
  }
}

void FaultEnv::hold_faults(bool on) {
  std::lock_guard lock(mutex_);
  holds_faults_ = on;
}

std::uint64_t FaultEnv::steps() const {
  std::lock_guard lock(mutex_);
  return steps_;
}

std::uint64_t FaultEnv::syncs() const {
  std::lock_guard lock(mutex_);
  return syncs_;
}

std::string FaultEnv::content(const std::string& path) const {
  std::lock_guard lock(mutex_);
  const auto file = find(path);
  return file == nullptr ? std::string() : file->bytes;
}

void FaultEnv::set_content(const std::string& path, std::string content) {
  std::lock_guard lock(mutex_);
  const std::size_t bytes = content.size();
  files_[path] = std::make_shared<File>(File{.bytes = std::move(content), .synced = bytes});
}

std::vector<std::string> FaultEnv::files() const {
  std::lock_guard lock(mutex_);
  std::vector<std::string> paths;
  for (const auto& [path, file] : files_) paths.push_back(path);
  return paths;
}

std::map<std::string, std::string> FaultEnv::image() const {
  std::lock_guard lock(mutex_);
  std::map<std::string, std::string> image;
  for (const auto& [path, file] : files_) image[path] = file->bytes;
  return image;
}

void FaultEnv::restore(const std::map<std::string, std::string>& image) {
  std::lock_guard lock(mutex_);
  files_.clear();
  for (const auto& [path, bytes] : image)
    files_[path] = std::make_shared<File>(File{.bytes = bytes, .synced = bytes.size()});
}

void FaultEnv::run_background() {
  while (has_background_work()) {
    const Work work = scheduled().front();
    scheduled().pop_front();
    work.function(work.argument);
  }
}

bool FaultEnv::has_background_work() {
  return !scheduled().empty();
}

Status FaultEnv::step(const std::string& path, StepKind kind) {
  if (recording_) recorded_states_.push_back(current_state_locked());
  if (holds_faults_ && !power_off_) return Status::OK();
  const std::uint64_t number = steps_++;
  if (power_off_at_ && number >= *power_off_at_) power_off_ = true;
  if (power_off_) return Status::IOError(path, "the power is off");
  if (!fail_at_ || number < *fail_at_ || (fail_only_ && kind != *fail_only_)) return Status::OK();
  fail_at_.reset();
  fault_happened_ = true;
  return Status::IOError(path, fail_message_);
}

std::shared_ptr<File> FaultEnv::find(const std::string& path) const {
  const auto found = files_.find(path);
  return found == files_.end() ? nullptr : found->second;
}

Status FaultEnv::append(File& file, const Slice& data, const std::string& path) {
  std::lock_guard lock(mutex_);
  const bool was_off = power_off_;
  Status status = step(path, StepKind::kAppend);
  if (!was_off) file.bytes.append(data.data(), status.ok() ? data.size() : data.size() / 2);
  return status;
}

Status FaultEnv::sync(File& file, const std::string& path) {
  std::lock_guard lock(mutex_);
  ++syncs_;
  Status status = step(path, StepKind::kSync);
  if (!status.ok()) file.pages_dropped = true;
  if (status.ok() && !file.pages_dropped) file.synced = file.bytes.size();
  return status;
}

Status FaultEnv::read(const File& file, std::uint64_t offset, std::size_t count, Slice& out,
                      char* scratch) const {
  std::lock_guard lock(mutex_);
  out = Slice();
  if (power_off_) return Status::IOError("read", "the power is off");
  if (!holds_faults_ && fail_read_at_ == reads_++) {
    fault_happened_ = true;
    return Status::IOError("read", "Input/output error");
  }
  if (file.bytes == kBadSector) return Status::Corruption("read", "cannot be read: Input/output error");
  if (offset < file.bytes.size()) {
    out = Slice(scratch, file.bytes.copy(scratch, count, offset));
  }
  return Status::OK();
}

Status FaultEnv::open(const std::string& path, std::shared_ptr<File>& file) {
  std::lock_guard lock(mutex_);
  Status status = step(path);
  if (!status.ok()) return status;
  file = find(path);
  return file == nullptr ? Status::NotFound(path, "no such file") : status;
}

Status FaultEnv::NewSequentialFile(const std::string& path, leveldb::SequentialFile** result) {
  std::shared_ptr<File> file;  // see FaultEnv::File
  Status status = open(path, file);
  *result = status.ok() ? std::make_unique<FaultSequentialFile>(*this, file).release() : nullptr;
  return status;
}

Status FaultEnv::NewRandomAccessFile(const std::string& path, leveldb::RandomAccessFile** result) {
  std::shared_ptr<File> file;  // see FaultEnv::File
  Status status = open(path, file);
  *result = status.ok() ? std::make_unique<FaultRandomFile>(*this, file).release() : nullptr;
  return status;
}

Status FaultEnv::NewWritableFile(const std::string& path, leveldb::WritableFile** result) {
  *result = nullptr;
  std::lock_guard lock(mutex_);
  Status status = step(path);
  if (!status.ok()) return status;
  const auto file = files_[path] = std::make_shared<File>();
  *result = std::make_unique<FaultWritableFile>(*this, file, path).release();
  return status;
}

Status FaultEnv::NewAppendableFile(const std::string& path, leveldb::WritableFile** result) {
  *result = nullptr;
  return Status::NotSupported(path, "files are never appended to again");
}

bool FaultEnv::FileExists(const std::string& path) {
  std::lock_guard lock(mutex_);
  return find(path) != nullptr;
}

Status FaultEnv::GetChildren(const std::string& directory, std::vector<std::string>* names) {
  std::lock_guard lock(mutex_);
  Status status = step(directory);
  names->clear();
  const std::string prefix = directory + "/";
  for (auto file = files_.lower_bound(prefix); file != files_.end() && file->first.starts_with(prefix);
       ++file) {
    std::string name = file->first.substr(prefix.size());
    name.resize(std::min(name.size(), name.find('/')));
    if (names->empty() || names->back() != name) names->push_back(std::move(name));
  }
  return status;
}

Status FaultEnv::GetFileSize(const std::string& path, std::uint64_t* bytes) {
  std::lock_guard lock(mutex_);
  const auto file = find(path);
  if (file == nullptr) return Status::NotFound(path, "no such file");
  *bytes = file->bytes.size();
  return Status::OK();
}

Status FaultEnv::RemoveFile(const std::string& path) {
  std::lock_guard lock(mutex_);
  Status status = step(path);
  if (status.ok() && files_.erase(path) == 0) return Status::NotFound(path, "no such file");
  return status;
}

Status FaultEnv::CreateDir(const std::string& path) {
  std::lock_guard lock(mutex_);
  return step(path);
}

Status FaultEnv::RenameFile(const std::string& from, const std::string& to) {
  std::lock_guard lock(mutex_);
  Status status = step(from);
  if (!status.ok()) return status;
  return move_names(from, to) ? status : Status::NotFound(from, "no such file");
}

std::vector<std::string> FaultEnv::paths_in(const std::string& path) const {
  std::vector<std::string> paths;
  for (auto file = files_.lower_bound(path); file != files_.end() && file->first.starts_with(path); ++file) {
    if (file->first == path || file->first[path.size()] == '/') paths.push_back(file->first);
  }
  return paths;
}

bool FaultEnv::move_names(const std::string& from, const std::string& to) {
  const std::vector<std::string> paths = paths_in(from);
  for (const std::string& path : paths) {
    const std::shared_ptr<File> file = files_.extract(path).mapped();
    files_[to + path.substr(from.size())] = file;
  }
  return !paths.empty();
}

Status FaultEnv::LockFile(const std::string& path, leveldb::FileLock** result) {
  *result = nullptr;
  std::lock_guard lock(mutex_);
  if (std::exchange(locked_[path], true)) return Status::IOError(path, "in use");
  *result = std::make_unique<FaultLock>(path).release();
  return Status::OK();
}

Status FaultEnv::UnlockFile(leveldb::FileLock* given) {
  const std::unique_ptr<FaultLock> held(static_cast<FaultLock*>(given));
  std::lock_guard lock(mutex_);
  locked_.erase(held->path);
  return Status::OK();
}

Status FaultEnv::NewLogger(const std::string& /*path*/, leveldb::Logger** logger) {
  *logger = std::make_unique<NoLogger>().release();
  return Status::OK();
}

void FaultEnv::Schedule(void (*function)(void*), void* argument) {
  if (background_ == Background::kThread) {
    target()->Schedule(function, argument);
    return;
  }
  scheduled().push_back({function, argument});
}

/// LevelDB needs the time only for statistics. This clock returns the same times in every run.
std::uint64_t FaultEnv::NowMicros() {
  std::lock_guard lock(mutex_);
  return ++clock_micros_;
}

}  // namespace raft::testing
