#include "libkv/mvcc/storage/generations.h"

#include <leveldb/env.h>

#include <algorithm>
#include <set>
#include <utility>

#include "libraft/base/check.h"
#include "libraft/disk/database.h"

namespace kv {
namespace {

/// Limits the number of tables of a generation, however often the state is synced.
constexpr std::uint64_t kFlushesPerGeneration = 32;
/// The changes that wait for a checkpoint usually have at most this share of a write buffer.
constexpr std::uint64_t kWaitingChangesShare = 4;
/// See roll_over().
constexpr std::uint64_t kFullnessOfWriter = 2;

leveldb::Status sync_log_file(leveldb::DB& database) {
  leveldb::WriteOptions options;
  options.sync = true;
  leveldb::WriteBatch nothing;
  return database.Write(options, &nothing);
}

}  // namespace

Generations::~Generations() {
  if (was_written_) sync_log_file(*list_->back().rows);
}

std::shared_ptr<const GenerationList> Generations::list() const {
  const std::lock_guard lock(mutex_);
  return list_;
}

/// A checkpoint may or may not have written the waiting changes to the root. The result is the same.
std::unique_ptr<leveldb::Iterator> Generations::read_all() const {
  std::unique_lock lock(mutex_);
  std::unique_ptr<leveldb::Iterator> root(root_->NewIterator(raft::scan_options()));
  if (list_->back().number == Generation::kRoot) return root;
  StateParts parts{.generations = std::make_shared<const GenerationList>(frozen(*list_)),
                   .last_key = last_key_,
                   .root = std::move(root),
                   .changes = waiting_changes_,
                   .original = list_,
                   .owner = this};
  lock.unlock();
  return new_state_iterator(std::move(parts));
}

std::unique_ptr<leveldb::Iterator> Generations::read_history() const {
  if (!have_begun()) return read_all();
  const std::lock_guard lock(mutex_);
  return new_state_iterator({.generations = list_, .last_key = last_key_});
}

void Generations::note_failed_read(const leveldb::Status& status) const {
  damage_.add(raft::database_error(status, path_));
}

raft::Result<void> Generations::write(RowBatch& batch) {
  RETURN_IF_ERROR(roll_over(kFullnessOfWriter));
  std::unique_lock writing(write_mutex_);
  if (fault_) return raft::fail(*fault_);
  const Generation& newest = list_->back();
  if (newest.number == Generation::kRoot) {
    add_changes(batch.changes, batch.history);
    return raft::to_result(root_->Write({}, &batch.history), path_);
  }
  RAFT_CHECK(batch.first_key.empty() || batch.first_key > last_key_);
  was_written_ = true;
  std::uint64_t journal_bytes = 0;
  if (!batch.changes.empty() && batch.last_key.size() == kMarkKeyBytes) {
    const auto [key, value] = journal_row(batch.last_key, batch.changes);
    batch.history.Put(key, value);
    journal_bytes = key.size() + value.size();
  }
  RETURN_IF_ERROR(raft::to_result(newest.rows->Write({}, &batch.history), path_));
  {
    const std::lock_guard lock(mutex_);
    newest.usage->add({.bytes = batch.history_bytes + journal_bytes, .dead = journal_bytes});
    if (!batch.last_key.empty()) last_key_ = batch.last_key;
    apply(batch.changes);
  }
  writing.unlock();
  if (batch.changes.empty() || journal_bytes > 0) return {};
  const std::lock_guard lock(checkpoint_mutex_);
  return checkpoint([](GenerationList&) {});
}

void Generations::apply(std::string_view changes) {
  for_each_change(changes, [this](const RowChange& change) {
    if (!is_history(change.key)) return change.append_to(waiting_changes_);
    (*list_)[generation_of(*list_, change.key)].usage->mark_dead(change.key, change.deleted_bytes);
    if (deleted_during_copy_) change.append_to(*deleted_during_copy_);
  });
}

raft::Result<void> Generations::sync() {
  const std::lock_guard lock(checkpoint_mutex_);
  if (fault_) return raft::fail(*fault_);
  if (const Generation newest = list()->back(); newest.number != Generation::kRoot) {
    ++flushes_;
    return raft::flush_database(*env_, directory(newest), *newest.rows);
  }
  return raft::to_result(sync_log_file(*root_), path_);
}

raft::Result<void> Generations::begin() {
  ASSIGN_OR_RETURN(std::string last_key, last_history_key(*root_, path_));
  const std::lock_guard lock(checkpoint_mutex_);
  {
    const std::lock_guard writing(write_mutex_);
    const std::lock_guard reading(mutex_);
    last_key_ = std::move(last_key);
  }
  return begin_next();
}

raft::Result<void> Generations::roll_over(std::uint64_t fullness) {
  const auto is_full = [&] {
    const std::uint64_t bytes = list()->back().usage->size().bytes;
    return bytes > 0 && (bytes >= fullness * bytes_max() / 2 || flushes_ >= fullness * kFlushesPerGeneration);
  };
  const auto has_many_changes = [&] {
    const std::lock_guard lock(mutex_);
    return waiting_changes_.size() > fullness * write_buffer_bytes_ / kWaitingChangesShare;
  };
  if (!is_full() && !has_many_changes()) return {};
  if (fullness < kFullnessOfWriter) RETURN_IF_ERROR(check_room(0));
  const std::lock_guard lock(checkpoint_mutex_);  // the other thread may have been faster
  if (is_full()) return begin_next();
  return has_many_changes() ? checkpoint([](GenerationList&) {}) : raft::Result<void>();
}

raft::Result<void> Generations::begin_next() {
  ASSIGN_OR_RETURN(Generation next, create());
  RETURN_IF_ERROR(checkpoint([&](GenerationList& generations) {
    if (last_key_ == kRecordPrefix) generations.clear();
    next.first = key_after(last_key_);
    generations.push_back(std::move(next));
  }));
  flushes_ = 0;
  // A database that is only read needs no descriptors for its lock, its log file and its MANIFEST.
  const auto before = list();
  GenerationList after = *before;
  if (after.size() == 1) return {};
  RETURN_IF_ERROR(open_rows(after[after.size() - 2], Database::Access::kRead));
  const std::lock_guard writing(write_mutex_);
  const std::lock_guard reading(mutex_);
  list_ = std::make_shared<const GenerationList>(std::move(after));
  return {};
}

raft::Result<void> Generations::checkpoint(const std::function<void(GenerationList&)>& change) {
  std::unique_lock writing(write_mutex_);
  if (fault_) return raft::fail(*fault_);
  const auto before = list_;
  GenerationList after = *before;
  change(after);
  RAFT_CHECK(is_well_formed(after, next_number_));
  RAFT_CHECK(std::ranges::all_of(after, has_valid_size));
  leveldb::WriteBatch rows;
  const std::size_t stored_changes = waiting_changes_.size();
  add_changes(waiting_changes_, rows);
  std::set<std::uint64_t> numbers;
  for (const Generation& one : after) {
    numbers.insert(one.number);
    if (const auto row = one.usage->take_changed_row(one.number)) rows.Put(row->first, row->second);
  }
  for (const Generation& one : *before) {
    if (!numbers.contains(one.number)) rows.Delete(numbered_key(kCatalogPrefix, one.number));
  }
  const TableRow catalog = catalog_row(last_key_, after);
  rows.Put(catalog.first, catalog.second);
  {
    const std::lock_guard lock(mutex_);
    list_ = std::make_shared<const GenerationList>(std::move(after));
  }
  writing.unlock();

  // In this order, the root is never ahead of the history.
  ++flushes_;
  auto stored = raft::flush_database(*env_, directory(before->back()), *before->back().rows);
  if (stored) stored = raft::to_result(root_->Write({}, &rows), path_);
  if (stored) stored = raft::flush_database(*env_, path_, *root_);

  writing.lock();
  const std::lock_guard lock(mutex_);
  if (stored) {
    waiting_changes_.erase(0, stored_changes);
  } else {
    fault_ = stored.error();
  }
  return stored;
}

}  // namespace kv
