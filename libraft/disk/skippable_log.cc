#include "libraft/disk/skippable_log.h"

#include <memory>

namespace raft {

class SkippableLogEnv::LogFile final : public leveldb::WritableFile {
 public:
  LogFile(SkippableLogEnv& env, leveldb::WritableFile* target) : env_(env), target_(target) {}

  leveldb::Status Append(const leveldb::Slice& data) override {
    if (!env_.skips()) return target_->Append(data);
    env_.skipped_from_newest_ += data.size();
    return leveldb::Status::OK();
  }
  /// Also while skipping, as it reports an earlier error of the disk.
  leveldb::Status Flush() override { return target_->Flush(); }
  leveldb::Status Sync() override { return target_->Sync(); }
  leveldb::Status Close() override { return target_->Close(); }

 private:
  SkippableLogEnv& env_;
  const std::unique_ptr<leveldb::WritableFile> target_;
};

leveldb::Status SkippableLogEnv::write(leveldb::DB& database, leveldb::WriteBatch& batch) {
  const std::lock_guard lock(write_mutex_);
  return database.Write(leveldb::WriteOptions(), &batch);
}

void SkippableLogEnv::skip() {
  const std::lock_guard lock(write_mutex_);
  skips_ = true;
}

/// A write without a batch begins a new write buffer. CompactRange() would do so too, but also wait for a
/// compaction that is running.
leveldb::Status SkippableLogEnv::resume(leveldb::DB& database) {
  const std::lock_guard lock(write_mutex_);
  for (const std::uint64_t last = write_buffer(); is_only_in_memory(last);) {
    if (leveldb::Status status = database.Write(leveldb::WriteOptions(), nullptr); !status.ok())
      return status;
  }
  skips_ = false;
  return leveldb::Status::OK();
}

/// LevelDB has two write buffers at most: it begins a new one only when the one before the current one is a
/// synced table.
bool SkippableLogEnv::is_only_in_memory(std::uint64_t write_buffer) const {
  return skips_ && log_files_ < write_buffer + 2;
}

leveldb::Status SkippableLogEnv::NewWritableFile(const std::string& path, leveldb::WritableFile** file) {
  leveldb::Status status = target()->NewWritableFile(path, file);
  if (!status.ok() || !path.ends_with(".log")) return status;
  *file = std::make_unique<LogFile>(*this, *file).release();
  skipped_from_previous_ = skipped_from_newest_.exchange(0);
  ++log_files_;
  return status;
}

leveldb::Status SkippableLogEnv::RemoveFile(const std::string& path) {
  if (path.ends_with(".log")) skipped_from_previous_ = 0;
  return target()->RemoveFile(path);
}

}  // namespace raft
