// Creates a new state, or recovers an existing one.
#include "libkv/mvcc/index/saved_index.h"
#include "libkv/mvcc/rows/recover.h"
#include "libkv/mvcc/storage/row_batch.h"
#include "libkv/mvcc/store.h"
#include "libraft/disk/budget.h"
#include "libraft/disk/space.h"
#include "libraft/disk/write_behind.h"

namespace kv {
namespace {

/// Estimates of what a key and each of its versions take in the saved index.
constexpr std::uint64_t kSavedKeyBytes = 64;
constexpr std::uint64_t kSavedVersionBytes = 8;
/// Limits the share of the saved index in all that is written.
constexpr std::uint64_t kWrittenPerSavedByte = 16;
/// A start reads this share of the records in less time than a stop needs to save the whole index.
constexpr std::uint64_t kUnsavedShareMax = 32;

bool has_room_for_index(const std::string& path) {
  return raft::check_room(path, raft::budget::kRoomForCaches).has_value();
}

/// Writes the format version, the first rows of the other tables and the first end mark in one batch.
raft::Result<StoreMetadata> create(const StoreOptions& options, Database& database) {
  StoreMetadata metadata;
  metadata.mark.applied = options.first;
  metadata.marks.push_back({.revision = metadata.mark.revision, .batch = 1});
  RowBatch rows;
  const char format = static_cast<char>(kStateFormat);
  rows.put(std::string(kFormatKey), {&format, 1});
  for (const auto& [key, value] : options.initial_rows) rows.put(key, value);
  rows.put(mark_key(metadata.mark.revision, 1), encode_mark(metadata.mark));
  RETURN_IF_ERROR(database.write(rows));
  return metadata;
}

struct Resumed {
  StoreMetadata metadata;
  EndMark saved_mark;
  std::uint64_t saved_bytes = 0;
};

/// Opens an existing state with the index that was saved, if it fits the database. Otherwise, the index stays
/// empty.
std::optional<Resumed> recover_saved(const StoreOptions& options, StoreCore& core) {
  if (!options.use_saved_index) return std::nullopt;
  if (auto saved = load_index(*options.env, options.path, core.pool, core.index)) {
    const EndMark mark = saved->mark;
    const std::uint64_t bytes = saved->bytes_in_use;
    if (auto metadata = recover_from(*core.database, std::move(*saved), core.index))
      return Resumed{.metadata = std::move(*metadata), .saved_mark = mark, .saved_bytes = bytes};
  }
  core.index.reset(nullptr);
  remove_saved_index(*options.env, options.path);
  return std::nullopt;
}

/// Hashes the rows of all tables except the records, which have a hash chain.
raft::Result<RowHashes> hash_rows(const Database& database) {
  RowHashes hashes;
  RowCursor rows(database, "");
  while (rows.valid()) {
    if (is_history(rows.key())) {
      rows.seek(kAfterHistory);
      continue;
    }
    if (rows.key() != kFormatKey) hashes.put(rows.key(), rows.value());
    rows.next();
  }
  RETURN_IF_ERROR(rows.status());
  return hashes;
}

}  // namespace

raft::Result<std::unique_ptr<Store>> Store::open(const StoreOptions& options) {
  ASSIGN_OR_RETURN(auto database, Database::open(options.env, options.path, options.write_buffer_bytes));
  return open_in(std::move(database), options);
}

raft::Result<std::unique_ptr<Store>> Store::open_in(std::unique_ptr<Database> database,
                                                    const StoreOptions& options) {
  ASSIGN_OR_RETURN(const bool fresh, is_new_state(*database));
  auto core = std::make_shared<StoreCore>(std::move(database), options.value_cache_bytes);
  if (!fresh) {
    if (auto resumed = recover_saved(options, *core)) {
      ASSIGN_OR_RETURN(RowHashes hashes, hash_rows(*core->database));
      const std::int64_t revision = resumed->metadata.mark.revision;
      auto store = std::make_unique<Store>(std::move(core), std::move(resumed->metadata), std::move(hashes),
                                           RecordCheck(revision));
      store->loaded_mark_ = resumed->saved_mark;
      store->loaded_bytes_ = resumed->saved_bytes;
      return store;
    }
  }
  auto metadata = fresh ? create(options, *core->database) : recover(*core->database, core->index);
  if (!metadata) {
    // LevelDB skips blocks that it cannot read, so rows may be missing because a table file is damaged. In
    // that case, report the file.
    const raft::Error error = core->database->explain(metadata.error());
    const bool has_path = error.where.starts_with(options.path);
    return raft::fail(error.code, has_path ? error.where : options.path + ": " + error.where, error.what,
                      error.cause);
  }
  return open_recovered(std::move(core), std::move(*metadata));
}

raft::Result<std::unique_ptr<Store>> Store::open_recovered(std::shared_ptr<StoreCore> core,
                                                           StoreMetadata metadata) {
  ASSIGN_OR_RETURN(RowHashes hashes, hash_rows(*core->database));
  return std::make_unique<Store>(std::move(core), std::move(metadata), std::move(hashes), std::nullopt);
}

/// After a compaction, a start would have to repeat it, and might not be able to.
bool Store::is_loaded_index_recent() const {
  const EndMark& mark = metadata_.mark;
  if (!loaded_mark_ || loaded_mark_->compacted != mark.compacted || counts_.compacted > 0) return false;
  const auto is_near = [](std::uint64_t saved, std::uint64_t now) {
    return saved <= now && now - saved <= now / kUnsavedShareMax;
  };
  return is_near(loaded_mark_->records, mark.records) && is_near(loaded_bytes_, metadata_.bytes_in_use);
}

raft::Result<void> Store::save_index(leveldb::Env& env) {
  if (writes_behind_ != nullptr && !writes_behind_->is_empty()) return {};  // the files lack writes
  if (is_loaded_index_recent() && !index_writer_ && has_saved_index(env, core_->database->path())) return {};
  if (!compaction_.is_in_pass())
    index_writer_ = std::make_shared<IndexWriter>(env, metadata_, published_->load());
  if (index_writer_) index_writer_->hurry();
  while (index_writer_) RETURN_IF_ERROR(continue_index());
  return {};
}

raft::Result<bool> Store::save_index_some(leveldb::Env& env, std::uint64_t interval_bytes) {
  if (!index_writer_) {
    const EndMark& mark = metadata_.mark;
    const std::uint64_t index_bytes = mark.live_keys * kSavedKeyBytes + mark.records * kSavedVersionBytes;
    const std::uint64_t bytes_to_read = is_saved_index_stale_ ? metadata_.bytes_in_use : bytes_unsaved_;
    const bool is_due = std::max(bytes_to_read, bytes_unsaved_) >=
                        std::max(interval_bytes, kWrittenPerSavedByte * index_bytes);
    if (!is_due || compaction_.has_work() || !deferred_index_writer_.expired()) return false;
    if (!has_room_for_index(core_->database->path())) return false;
    index_writer_ = std::make_shared<IndexWriter>(env, metadata_, published_->load());
    bytes_unsaved_ = 0;
    saved_revision_ = mark.revision;
    is_saved_index_stale_ = false;
  }
  if (!is_deferring()) return continue_index();
  deferred_index_writer_ = index_writer_;
  writes_behind_->add_chore([writer = std::move(index_writer_), path = core_->database->path()] {
    if (has_room_for_index(path)) return writer->step();
    writer->discard();
    return raft::Result<bool>(false);
  });
  return false;
}

raft::Result<bool> Store::continue_index() {
  if (!has_room_for_index(core_->database->path())) {
    is_saved_index_stale_ = true;  // so that it is due again
    std::exchange(index_writer_, nullptr)->discard();
    return false;
  }
  const auto more = index_writer_->step();
  if (!more.value_or(false)) index_writer_.reset();
  return more;
}

}  // namespace kv
