// Reads records by their revisions: from the current batch, from the cache or from disk.
#pragma once

#include <forward_list>
#include <memory_resource>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "libkv/mvcc/change.h"
#include "libkv/mvcc/key_value.h"
#include "libkv/mvcc/read/value_cache.h"
#include "libkv/mvcc/revision.h"
#include "libkv/mvcc/rows/record.h"
#include "libkv/mvcc/storage/database.h"
#include "libraft/base/result.h"

namespace kv {

/// A record to read. All fields of `out` except the key are set. Its value refers to the RecordMemory.
struct WantedRecord {
  Revision revision;
  std::string_view key;
  KeyValueView* out = nullptr;
};

inline Change change_without_value(const Revision& revision, const Record& record) {
  return {.revision = revision,
          .kv = {.key = std::string(record.key),
                 .create_revision = record.create,
                 .mod_revision = revision.main,
                 .version = record.version,
                 .lease = record.lease},
          .deleted = record.deleted};
}

/// Owns the values of the records that were read. Those in the cache are kept there, and not copied.
class RecordMemory {
 public:
  std::string_view keep(ValueCache::Handle handle);
  std::string_view keep(std::string row);
  /// Copies the value of a record, or decompresses it.
  raft::Result<std::string_view> copy(const Revision& revision, const Record& record);

 private:
  static constexpr std::size_t kFirstBytes = 64U << 10U;  // allocated with the first copy

  std::vector<ValueCache::Handle> cached_;
  std::forward_list<std::string> rows_;
  std::pmr::monotonic_buffer_resource copies_{kFirstBytes};
};

struct PendingRecord {
  Revision revision;
  CachedRecord record;
};
/// The records of the batch that has not been written yet, in ascending order.
using PendingRecords = std::vector<PendingRecord>;

/// Cheap to create. Thread: any, if there are no pending records.
class RecordReader {
 public:
  RecordReader(const Database& database, ValueCache& cache, const PendingRecords* pending = nullptr)
      : database_(database), cache_(cache), pending_(pending) {}

  /// Reads all wanted records, none of which may be a tombstone. Returns an error if a record is missing or
  /// damaged; damaged data is never returned. The values are valid as long as `memory` and, for pending
  /// records, until the next change.
  [[nodiscard]] raft::Result<void> read(std::span<const WantedRecord> wanted, RecordMemory& memory) const;
  /// The same for records that will hardly be read again, such as previous values: they are not cached.
  [[nodiscard]] raft::Result<void> read_once(std::span<const WantedRecord> wanted,
                                             RecordMemory& memory) const;
  /// Sets Change::previous for pairs of an index in `changes` and the revision of the previous record.
  [[nodiscard]] raft::Result<void> read_previous(std::span<const std::pair<std::size_t, Revision>> previous,
                                                 std::span<Change> changes) const;
  /// Returns null if the record is not in the cache.
  [[nodiscard]] ValueCache::Handle cached(const Revision& revision) const { return cache_.find(revision); }

  [[nodiscard]] const Database& database() const { return database_; }

 private:
  // These three set the fields if they find the record.
  [[nodiscard]] bool find_pending(const WantedRecord& wanted) const;
  [[nodiscard]] bool find_cached(const WantedRecord& wanted, RecordMemory& memory) const;
  [[nodiscard]] bool find_stored(const WantedRecord& wanted, RecordMemory& memory) const;
  [[nodiscard]] raft::Result<void> read_one(const WantedRecord& wanted, RecordMemory& memory) const;
  [[nodiscard]] raft::Result<void> read_scattered(std::vector<WantedRecord>& wanted,
                                                  RecordMemory& memory) const;
  [[nodiscard]] raft::Result<void> read_in_order(std::vector<WantedRecord>& wanted,
                                                 RecordMemory& memory) const;

  const Database& database_;
  ValueCache& cache_;
  const PendingRecords* pending_;
};

}  // namespace kv
