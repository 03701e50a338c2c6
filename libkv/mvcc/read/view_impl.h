// The implementation of ReadView: a published version of the index, and what is needed to read its records.
#pragma once

#include <cstdint>
#include <memory>

#include "libkv/mvcc/index/epoch.h"
#include "libkv/mvcc/index/key_index.h"
#include "libkv/mvcc/read/range_reader.h"
#include "libkv/mvcc/read/value_cache.h"
#include "libkv/mvcc/read_view.h"
#include "libkv/mvcc/state_hash.h"
#include "libkv/mvcc/storage/database.h"

namespace kv {

/// What the writer and all views share. A view may outlive the store, so this is freed with the last of them.
struct StoreCore {
  StoreCore(std::unique_ptr<Database> opened, std::size_t value_cache_bytes)
      : database(std::move(opened)), cache(value_cache_bytes), epochs(pool), index(pool) {}

  std::unique_ptr<Database> database;  // does not change once there is a store
  ValueCache cache;
  NodePool pool;  // the writer's, as are the following members
  EpochList epochs;
  KeyIndex index;
};

/// Immutable.
class ReadView::Impl {
 public:
  /// Facts about the store at the time when the view was published.
  struct Stats {
    std::int64_t revision = kRevisionOfEmptyStore;
    std::int64_t compacted = kNeverCompacted;
    bool compacting = false;                 // compacted records are still being deleted
    std::int64_t deleted = kNeverCompacted;  // the last compaction whose records were deleted
    std::uint64_t bytes_written = 0;         // since the store was opened
    std::uint64_t bytes_deleted = 0;         // of compacted records, since then
    std::uint64_t bytes_on_disk = 1;
    std::uint64_t bytes_in_use = 0;
    WriteCounts writes;
    StateHash state;
  };

  Impl(std::shared_ptr<StoreCore> core, IndexView index, EpochPin pin, const Stats& stats)
      : core_(std::move(core)), index_(index), pin_(std::move(pin)), stats_(stats) {}
  Impl(const Impl&) = delete;
  Impl& operator=(const Impl&) = delete;
  ~Impl() { pin_.release(); }

  [[nodiscard]] const Stats& stats() const { return stats_; }
  [[nodiscard]] const std::shared_ptr<StoreCore>& core() const { return core_; }
  [[nodiscard]] ReadContext context() const {
    return {.index = index_,
            .revision = stats_.revision,
            .compacted = stats_.compacted,
            .records = RecordReader(*core_->database, core_->cache)};
  }

 private:
  const std::shared_ptr<StoreCore> core_;  // shared with the store and the other views
  const IndexView index_;
  const EpochPin pin_;
  const Stats stats_;
};

}  // namespace kv
