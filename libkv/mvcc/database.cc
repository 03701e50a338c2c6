#include "libkv/mvcc/database.h"

#include <leveldb/db.h>
#include <leveldb/env.h>
#include <leveldb/write_batch.h>

#include <algorithm>
#include <vector>

#include "libkv/mvcc/slice.h"
#include "libraft/disk/database.h"
#include "libraft/disk/tables.h"

namespace kv {
namespace {

/// LevelDB ends a table where it would overlap ten others. With larger tables, the deletions of old records
/// would share one with new records, and all history between them would be rewritten.
constexpr std::size_t kTableBytes = 8U << 20U;

/// Moves to the next row, from time to time with a new iterator. An iterator keeps all tables that existed
/// when it was created, and reading makes LevelDB rewrite those with deleted rows. So a single one for all
/// rows could double the size on disk. `bytes_read` counts for the current iterator, and begins at 0.
void step_in_long_scan(leveldb::DB& database, std::unique_ptr<leveldb::Iterator>& rows,
                       std::size_t& bytes_read) {
  constexpr std::size_t kBytesPerIterator = 8U << 20U;
  bytes_read += rows->key().size() + rows->value().size();
  rows->Next();
  // An iterator that has skipped a damaged block stays, because only it reports this.
  if (bytes_read < kBytesPerIterator || !rows->Valid() || !rows->status().ok()) return;
  bytes_read = 0;
  const std::string key = rows->key().ToString();
  rows.reset(database.NewIterator(raft::scan_options()));
  rows->Seek(key);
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
  constexpr auto kMode = raft::LogRecoveryMode::kPointInTime;
  ASSIGN_OR_RETURN(auto rewrite, raft::rewrite_of_split_keys(*env, path, kMode));
  ASSIGN_OR_RETURN(auto db, raft::open_database(options, path, kMode));
  auto database = std::make_unique<Database>(std::move(own_env), path, std::move(db));
  if (rewrite) {
    RETURN_IF_ERROR(database->write(*rewrite));
    RETURN_IF_ERROR(database->sync());
  }
  return database;
}

raft::Result<std::optional<std::string>> Database::get(std::string_view key) const {
  std::string value;
  const leveldb::Status status = db_->Get(raft::read_options(), slice(key), &value);
  if (status.IsNotFound()) return std::optional<std::string>();
  RETURN_IF_ERROR(check_status(status));
  return std::optional<std::string>(std::move(value));
}

std::optional<std::string> Database::get_unverified(std::string_view key) const {
  leveldb::ReadOptions options = raft::scan_options();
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
  std::unique_ptr<leveldb::Iterator> rows(db_->NewIterator(raft::scan_options()));
  std::size_t bytes_read = 0;
  rows->Seek(slice(from));
  while (rows->Valid()) {
    ASSIGN_OR_RETURN(const Step step, visit(view(rows->key()), view(rows->value())));
    // LevelDB skips blocks that it cannot read, and reports this only in the iterator's status.
    if (step.stop) return check_status(rows->status());
    if (step.seek.empty()) {
      step_in_long_scan(*db_, rows, bytes_read);
    } else {
      rows->Seek(slice(step.seek));
    }
  }
  return check_status(rows->status());
}

Database::Size Database::size() const {
  std::vector<std::string> files;
  if (!env_->GetChildren(path_, &files).ok()) return {};
  const auto tables = raft::tables_in_use(*db_);
  Size size{.used = env_->skipped_bytes()};
  for (const auto& [number, bytes] : tables) size.used += bytes;
  for (const std::string& file : files) {
    const auto table = raft::table_number(file);
    if (file == "." || file == ".." || file.starts_with(kSavedIndexName) ||
        (table && tables.contains(*table)))
      continue;
    std::uint64_t bytes = 0;
    // A file that LevelDB has just deleted counts as empty.
    if (env_->GetFileSize(path_ + "/" + file, &bytes).ok()) (table ? size.unused : size.used) += bytes;
  }
  return size;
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
