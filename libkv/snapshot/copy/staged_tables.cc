#include "libkv/snapshot/copy/staged_tables.h"

#include "libkv/mvcc/storage/sealed_generation.h"
#include "libraft/disk/budget.h"
#include "libraft/disk/database.h"
#include "libraft/disk/file_names.h"
#include "libraft/disk/space.h"

namespace kv {
namespace {

constexpr std::string_view kStagedPrefix = "partial-";
/// Of a table while it is written again.
constexpr std::uint64_t kRewrittenNumber = 999'999'999;

std::string staged_path(const std::string& directory, std::uint64_t number) {
  return directory + "/" + raft::numbered_name(kStagedPrefix, number, "");
}

leveldb::Status sync_and_close(std::unique_ptr<leveldb::WritableFile> file) {
  const leveldb::Status synced = file->Sync();
  return synced.ok() ? file->Close() : synced;
}

}  // namespace

std::string StagedTables::path() const {
  return staged_path(directory_, number_);
}

/// Files are never opened again for appending (libraft/disk/README.md#f3), so what was reread is written
/// again.
raft::Result<void> StagedTables::create_file() {
  const std::string created = staged_path(directory_, size_ == 0 ? number_ : kRewrittenNumber);
  leveldb::WritableFile* opened = nullptr;
  RETURN_IF_ERROR(raft::to_result(env_.NewWritableFile(created, &opened), created));
  file_.reset(opened);
  if (size_ == 0) return {};
  RETURN_IF_ERROR(raft::to_result(file_->Append({buffer_.data(), size_}), created));
  RETURN_IF_ERROR(raft::to_result(file_->Flush(), created));
  return raft::to_result(env_.RenameFile(created, path()), path());
}

raft::Result<void> StagedTables::append(std::string_view bytes) {
  // A later file that is left from before a restart would make this one count as synced.
  if (!std::exchange(has_appended_, true))
    RETURN_IF_ERROR(remove_staged_tables(env_, directory_, number_ + 1));
  RETURN_IF_ERROR(raft::check_room(directory_, raft::budget::kMarginBytes + bytes.size()));
  if (!file_) RETURN_IF_ERROR(create_file());
  buffer_.resize(size_);
  buffer_ += bytes;
  size_ = buffer_.size();
  RETURN_IF_ERROR(raft::to_result(file_->Append({bytes.data(), bytes.size()}), path()));
  return raft::to_result(file_->Flush(), path());
}

raft::Result<void> StagedTables::reread(std::uint64_t bytes, std::uint64_t table_bytes) {
  if (size_ == 0) RETURN_IF_ERROR(read_table_file(env_, path(), table_bytes, buffer_));
  if (bytes > buffer_.size() - size_) return raft::fail(raft::ErrorCode::kCorruption, path(), "is truncated");
  size_ += bytes;
  return {};
}

raft::Result<void> StagedTables::end_table() {
  RETURN_IF_ERROR(await_sync());
  next_path_ = staged_path(directory_, number_ + 2);
  if (file_) {
    file_.swap(other_);
    {
      const std::lock_guard lock(mutex_);
      is_syncing_ = true;
    }
    env_.Schedule([](void* self) { static_cast<StagedTables*>(self)->sync_in_background(); }, this);
  } else if (!env_.FileExists(next_path_)) {  // it was reread, and may exist only in the page cache
    RETURN_IF_ERROR(create_file());
    RETURN_IF_ERROR(raft::to_result(sync_and_close(std::move(file_)), path()));
  }
  ++number_;
  size_ = 0;
  return {};
}

/// Creating a file also waits for the disk. After a restart, that file proves the sync.
void StagedTables::sync_in_background() {
  synced_ = sync_and_close(std::move(other_));
  leveldb::WritableFile* opened = nullptr;
  if (synced_.ok()) synced_ = env_.NewWritableFile(next_path_, &opened);
  other_.reset(opened);
  const std::lock_guard lock(mutex_);
  is_syncing_ = false;
  sync_ended_.notify_one();
}

raft::Result<void> StagedTables::await_sync() {
  std::unique_lock lock(mutex_);
  sync_ended_.wait(lock, [this] { return !is_syncing_; });
  return raft::to_result(synced_, directory_);
}

raft::Result<void> StagedTables::move_next(const std::string& to) {
  RETURN_IF_ERROR(await_sync());
  return raft::to_result(env_.RenameFile(staged_path(directory_, moved_++), to), to);
}

raft::Result<void> remove_staged_tables(leveldb::Env& env, const std::string& directory,
                                        std::uint64_t first) {
  ASSIGN_OR_RETURN(const auto numbers, raft::numbers_in(env, directory, kStagedPrefix, ""));
  for (const std::uint64_t number : numbers) {
    const std::string path = staged_path(directory, number);
    if (number >= first) RETURN_IF_ERROR(raft::to_result(env.RemoveFile(path), path));
  }
  return {};
}

}  // namespace kv
