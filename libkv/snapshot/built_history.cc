#include "libkv/snapshot/built_history.h"

#include <utility>

#include "libkv/mvcc/storage/generations.h"
#include "libraft/base/thread.h"
#include "libraft/disk/database.h"
#include "libraft/disk/file_names.h"
#include "libraft/disk/table_blocks.h"

namespace kv {
namespace {

/// A table has the rows of half a write buffer, so generations have their usual size.
constexpr std::size_t kTablesPerWriteBuffer = 2;
constexpr std::size_t kTablesPerGeneration = 8;

}  // namespace

BuiltHistory::BuiltHistory(StoreOptions options, const SnapshotHeader& header)
    : options_(std::move(options)),
      core_(std::make_shared<StoreCore>(nullptr, options_.value_cache_bytes)),
      recovery_(header.revision, header.compacted, core_->index) {}

std::string BuiltHistory::staged_path(std::size_t table) const {
  return options_.path + "/" + raft::numbered_name("built-", table, ".ldb");
}

raft::Result<void> BuiltHistory::add(const RowBatch& rows) {
  RAFT_CHECK(rows.changes.empty() && rows.first_key > last_key_);
  if (!table_) {
    ASSIGN_OR_RETURN(table_, raft::TableWriter::create(*options_.env, staged_path(table_count_)));
  }
  RETURN_IF_ERROR(table_->add(rows.history));
  generation_.usage->add({.bytes = rows.history_bytes});
  table_bytes_ += rows.history_bytes;
  last_key_ = rows.last_key;
  return table_bytes_ < options_.write_buffer_bytes / kTablesPerWriteBuffer ? raft::Result<void>()
                                                                            : end_table();
}

raft::Result<void> BuiltHistory::end_table() {
  ASSIGN_OR_RETURN(tables_.emplace_back(), std::exchange(table_, nullptr)->finish());
  table_bytes_ = 0;
  RETURN_IF_ERROR(await_check());
  const auto check = [this, path = staged_path(table_count_++), bytes = tables_.back().bytes] {
    checked_ = check_table(path, bytes);
  };
  if (auto thread = raft::start_thread("verify", check)) {
    checker_ = std::move(*thread);
  } else {
    check();
  }
  return tables_.size() < kTablesPerGeneration ? raft::Result<void>() : end_generation();
}

raft::Result<void> BuiltHistory::end_generation() {
  ASSIGN_OR_RETURN(SealedFiles files, SealedFiles::of(raft::manifest_of_tables(tables_), options_.path));
  sealed_.push_back(
      {.generation = std::exchange(generation_, {.first = key_after(last_key_)}), .files = std::move(files)});
  tables_.clear();
  return {};
}

raft::Result<void> BuiltHistory::check_table(const std::string& path, std::uint64_t bytes) {
  RETURN_IF_ERROR(read_table_file(*options_.env, path, bytes, content_));
  return raft::for_each_table_row(content_, path, [this](std::string_view key, std::string_view value) {
    return recovery_.add_row(key, value);
  });
}

raft::Result<void> BuiltHistory::await_check() {
  if (checker_.joinable()) checker_.join();
  return checked_ ? checked_ : raft::fail(with_path(checked_.error()));
}

raft::Error BuiltHistory::with_path(raft::Error error) const {
  if (!error.where.starts_with(options_.path)) error.where.insert(0, options_.path + ": ");
  return error;
}

raft::Result<void> BuiltHistory::move_into(Database& database) {
  if (table_) RETURN_IF_ERROR(end_table());
  if (!tables_.empty()) RETURN_IF_ERROR(end_generation());
  RETURN_IF_ERROR(await_check());
  std::string().swap(content_);
  std::size_t moved = 0;
  return database.generations().prepend(sealed_, key_after(last_key_), [&](const std::string& to) {
    return raft::to_result(options_.env->RenameFile(staged_path(moved++), to), to);
  });
}

raft::Result<std::unique_ptr<Store>> BuiltHistory::open_store() {
  ASSIGN_OR_RETURN(core_->database, Database::open(options_.env, options_.path, options_.write_buffer_bytes));
  auto metadata = finish_recovery(*core_->database, key_after(last_key_), recovery_);
  if (!metadata) return raft::fail(with_path(core_->database->explain(metadata.error())));
  return Store::open_recovered(std::move(core_), std::move(*metadata));
}

}  // namespace kv
