#include "libkv/mvcc/database.h"

#include <leveldb/db.h>
#include <leveldb/env.h>
#include <leveldb/write_batch.h>

#include <algorithm>
#include <vector>

#include "libkv/mvcc/database_snapshot.h"
#include "libkv/mvcc/long_scan.h"
#include "libkv/mvcc/record.h"
#include "libkv/mvcc/slice.h"
#include "libraft/disk/database.h"

namespace kv {
namespace {

/// Approximate amount of data that reclaim() rewrites in one step. Each step needs some syncs, however small
/// it is.
constexpr std::uint64_t kReclaimSliceBytes = 32U << 20U;

/// LevelDB ends a table where it would overlap ten others. With larger tables, the deletions of old records
/// would share one with new records, and all history between them would be rewritten.
constexpr std::size_t kTableBytes = 8U << 20U;

/// Options for scans. They read each block only once, so caching these blocks would only evict others.
leveldb::ReadOptions scan_options() {
  leveldb::ReadOptions options = raft::read_options();
  options.fill_cache = false;
  return options;
}

}  // namespace

Database::Database(std::unique_ptr<raft::SkippableLogEnv> env, std::string path,
                   std::unique_ptr<leveldb::DB> db)
    : env_(std::move(env)), path_(std::move(path)), db_(std::move(db)) {}

Database::~Database() = default;

raft::Result<std::unique_ptr<Database>> Database::open(leveldb::Env* env, const std::string& path,
                                                       std::size_t write_buffer_bytes) {
  auto own_env = std::make_unique<raft::SkippableLogEnv>(env);
  // Whatever follows the last complete batch in the logs can be dropped: the Raft log still has the entries.
  leveldb::Options options = raft::database_options(own_env.get());
  options.write_buffer_size = write_buffer_bytes;
  options.max_file_size = kTableBytes;
  ASSIGN_OR_RETURN(auto db, raft::open_database(options, path, raft::LogRecoveryMode::kPointInTime));
  return std::make_unique<Database>(std::move(own_env), path, std::move(db));
}

raft::Result<std::optional<std::string>> Database::get(std::string_view key) const {
  std::string value;
  const leveldb::Status status = db_->Get(raft::read_options(), slice(key), &value);
  if (status.IsNotFound()) return std::optional<std::string>();
  RETURN_IF_ERROR(check_status(status));
  return std::optional<std::string>(std::move(value));
}

std::optional<std::string> Database::get_unverified(std::string_view key) const {
  leveldb::ReadOptions options = scan_options();
  options.verify_checksums = false;
  std::string value;
  if (!db_->Get(options, slice(key), &value).ok()) return std::nullopt;
  return value;
}

raft::Result<void> Database::check_status(const leveldb::Status& status) const {
  if (status.IsCorruption()) RETURN_IF_ERROR(raft::check_tables(*env_, path_, db_.get()));
  return raft::to_result(status, path_);
}

raft::Result<void> Database::write(leveldb::WriteBatch& batch) {
  return raft::to_result(env_->write(*db_, batch), path_);
}

raft::Result<void> Database::sync() {
  RETURN_IF_ERROR(resume_log());
  leveldb::WriteOptions options;
  options.sync = true;
  leveldb::WriteBatch nothing;
  return raft::to_result(db_->Write(options, &nothing), path_);
}

raft::Result<void> Database::resume_log() {
  return raft::to_result(env_->resume(*db_), path_);
}

raft::Result<void> Database::scan(std::string_view from, const Visit& visit) const {
  const auto new_iterator = [this] {
    return std::unique_ptr<leveldb::Iterator>(db_->NewIterator(scan_options()));
  };
  auto rows = new_iterator();
  std::size_t bytes_read = 0;
  rows->Seek(slice(from));
  while (rows->Valid()) {
    ASSIGN_OR_RETURN(const Step step, visit(view(rows->key()), view(rows->value())));
    // LevelDB skips blocks that it cannot read, and reports this only in the iterator's status.
    if (step.stop) return check_status(rows->status());
    if (step.seek.empty()) {
      step_in_long_scan(rows, bytes_read, new_iterator);
    } else {
      rows->Seek(slice(step.seek));
    }
  }
  return check_status(rows->status());
}

/// Returns the revisions of the first and of the last record; nothing if there are no records.
raft::Result<std::optional<Database::Revisions>> Database::revisions() const {
  DatabaseSnapshot rows(*db_, path_, nullptr);
  ASSIGN_OR_RETURN(const auto last_row, rows.last(kRecordPrefix));
  if (!last_row) return std::optional<Revisions>();
  rows.seek(kRecordPrefix);
  RETURN_IF_ERROR(rows.status());
  ASSIGN_OR_RETURN(const ParsedKey first, parse_key(rows.key()));
  ASSIGN_OR_RETURN(const ParsedKey last, parse_key(last_row->first));
  return std::optional(Revisions{.first = first.revision.main, .last = last.revision.main});
}

/// LevelDB leaves the files of the lowest level as they are unless newer data is merged into them. To rewrite
/// all files between two keys, this first deletes rows that do not exist at both ends of the range.
raft::Result<void> Database::rewrite(const std::string& begin, const std::string& end, Files files) {
  if (files == Files::kAll) {
    leveldb::WriteBatch nothing;
    nothing.Delete(slice(begin + '\0'));
    nothing.Delete(slice(end + '\0'));
    RETURN_IF_ERROR(write(nothing));
  }
  const leveldb::Slice from = slice(begin);
  const leveldb::Slice to = slice(end);
  db_->CompactRange(&from, &to);
  return {};
}

raft::Result<void> Database::reclaim(const std::function<bool()>& go_on, std::int64_t last, Files files) {
  ASSIGN_OR_RETURN(const auto all, revisions());
  if (!all) return {};
  // Flush the data in memory to a file, so that it is rewritten with the others.
  const leveldb::Slice nowhere;
  db_->CompactRange(&nowhere, &nowhere);
  // Records are sorted by revision, so a range of revisions is a range of the files. The rows that compaction
  // has deleted lie before the first remaining one, so the first step starts at the beginning of the table.
  const auto slices = static_cast<std::int64_t>(bytes_on_disk() / kReclaimSliceBytes + 1);
  const std::int64_t step = (all->last - all->first) / slices + 1;
  std::string begin(kRecordPrefix);
  for (std::int64_t at = all->first; at <= std::min(last, all->last) && go_on(); at += step) {
    const std::string end = record_key({at + step, 0});
    RETURN_IF_ERROR(rewrite(begin, end, files));
    begin = end;
  }
  return {};
}

std::uint64_t Database::bytes_on_disk() const {
  std::vector<std::string> files;
  if (!env_->GetChildren(path_, &files).ok()) return 0;
  std::uint64_t total = env_->skipped_bytes();
  for (const std::string& file : files) {
    std::uint64_t bytes = 0;
    if (file == "." || file == ".." || file.starts_with(kSavedIndexName)) continue;
    // A file that LevelDB has just deleted counts as empty.
    if (env_->GetFileSize(path_ + "/" + file, &bytes).ok()) total += bytes;
  }
  return total;
}

raft::Result<void> remove_database(leveldb::Env& env, const std::string& path) {
  std::vector<std::string> files;
  const leveldb::Status listed = env.GetChildren(path, &files);
  if (listed.IsNotFound()) return {};
  RETURN_IF_ERROR(raft::to_result(listed, path));
  std::erase_if(files, [](const std::string& file) { return file == "." || file == ".."; });
  std::stable_partition(files.begin(), files.end(),
                        [](const std::string& file) { return file == "CURRENT"; });
  for (const std::string& file : files) {
    RETURN_IF_ERROR(raft::to_result(env.RemoveFile(path + "/" + file), path + "/" + file));
  }
  // An empty directory that remains does no harm.
  env.RemoveDir(path);
  return {};
}

}  // namespace kv
