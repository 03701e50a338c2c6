#include "libkv/snapshot/copy/staged_tables.h"

#include "libkv/mvcc/storage/sealed_generation.h"
#include "libraft/disk/budget.h"
#include "libraft/disk/database.h"
#include "libraft/disk/file_names.h"
#include "libraft/disk/space.h"

namespace kv {
namespace {

constexpr std::string_view kStagedPrefix = "partial-";
/// The disk writes so many complete tables while the next one arrives. Part of the format.
constexpr std::size_t kUnsyncedTablesMax = 2;
/// Of a table while it is written again.
constexpr std::uint64_t kRewrittenNumber = 999'999'999;

std::string staged_path(const std::string& directory, std::uint64_t number) {
  return directory + "/" + raft::numbered_name(kStagedPrefix, number, "");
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
  // A table that was reread may exist only in the page cache, unless a later file proves its sync.
  if (!file_ && !env_.FileExists(staged_path(directory_, number_ + kUnsyncedTablesMax + 1)))
    RETURN_IF_ERROR(create_file());
  if (file_) unsynced_.push_back(std::move(file_));
  ++number_;
  size_ = 0;
  return sync_all_but(has_appended_ ? kUnsyncedTablesMax : 0);
}

raft::Result<void> StagedTables::sync_all_but(std::size_t count) {
  for (; unsynced_.size() > count; unsynced_.pop_front()) {
    RETURN_IF_ERROR(raft::to_result(unsynced_.front()->Sync(), directory_));
    RETURN_IF_ERROR(raft::to_result(unsynced_.front()->Close(), directory_));
  }
  return {};
}

raft::Result<void> StagedTables::move_next(const std::string& to) {
  RETURN_IF_ERROR(sync_all_but(0));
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
