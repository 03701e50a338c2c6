// Opens an existing state: reads and verifies all of it, and rebuilds the key index.
#pragma once

#include <cstdint>
#include <functional>
#include <string_view>

#include "libkv/export.h"
#include "libkv/mvcc/compaction.h"
#include "libkv/mvcc/index/key_index.h"
#include "libkv/mvcc/rows/record.h"
#include "libkv/mvcc/storage/database.h"
#include "libraft/base/result.h"

namespace kv {

/// Returns true if the database does not contain a state yet. Returns kMismatch if the format is unknown, and
/// kCorruption if there are rows but no format version. Changes nothing.
raft::Result<bool> is_new_state(const Database& database);

/// Returns the end mark with which the history ends, or kCorruption if it ends otherwise.
KV_EXPORT raft::Result<EndMark> last_mark(const DatabaseSnapshot& rows);

/// Reads all records and end marks in order, verifies them (libkv/mvcc/FORMAT.md#what-a-reader-verifies) and
/// adds them to `index`. The first error is returned as kCorruption, with its location.
raft::Result<StoreMetadata> recover(const Database& database, KeyIndex& index);

/// The same, if `index` already contains the state after an earlier end mark, whose metadata is `saved`.
/// Reads only what follows this mark. Also returns an error if the database does not continue from it.
raft::Result<StoreMetadata> recover_from(const Database& database, StoreMetadata saved, KeyIndex& index);

/// Adds a record of `size` bytes to the index. Returns whether it has the create revision and the version
/// that follow those of the previous entry of its key.
bool add_to_index(KeyIndex& index, const Revision& revision, const Record& record, std::uint32_t size);

/// The errors for a record that does not, and for a wrong number of existing keys.
KV_EXPORT raft::Error wrong_version(const Revision& revision);
KV_EXPORT raft::Error wrong_live_keys(std::uint64_t found, const EndMark& last);

/// Like recover(), for rows from any source, one row at a time.
class KV_EXPORT Recovery {
 public:
  using RecordObserver = std::function<void(const Revision&, const Record&)>;

  /// `revision` and `compacted` must be those of the last end mark. The records are added to `index`.
  Recovery(std::int64_t revision, std::int64_t compacted, KeyIndex& index);
  /// Needs no memory for the keys, and therefore does not check their versions and their number. `observer`,
  /// if given, can do that: it gets each intact record.
  Recovery(std::int64_t revision, std::int64_t compacted, RecordObserver observer = {});
  /// Begins with the state after an earlier end mark. The rows from this mark on have to be added.
  Recovery(const EndMark& last, StoreMetadata earlier, KeyIndex& index);

  /// Adds the next row. All rows under kRecordPrefix have to be passed, in key order. Of those of other
  /// tables, only the hash is computed.
  raft::Result<void> add_row(std::string_view key, std::string_view value);
  /// Has to be called after the last row. Compares the rows with the totals in the last end mark.
  raft::Result<StoreMetadata> finish();
  /// The sum of the hashes of the rows of other tables (RowHashes).
  [[nodiscard]] std::uint64_t rows_hash() const { return rows_hash_; }

 private:
  raft::Result<void> add_record(const Revision& revision, std::string_view bytes);
  raft::Result<void> add_end_mark(const ParsedKey& key, std::string_view bytes);
  void drop_compacted();
  [[nodiscard]] raft::Result<void> check_sequence(const Revision& revision) const;
  /// The main revision up to which no record is missing.
  [[nodiscard]] std::int64_t reached() const;

  const std::int64_t revision_;
  const std::int64_t compacted_;
  KeyIndex* index_ = nullptr;
  RecordObserver observer_;
  StoreMetadata metadata_;  // its end mark is the newest one so far
  Revision before_;
  std::uint64_t records_ = 0;
  std::uint64_t chain_ = 0;
  std::uint64_t rows_hash_ = 0;
  bool chain_known_;
  bool resumed_ = false;  // it began with an earlier state
  bool closed_ = false;   // the last row was an end mark
};

/// Adds the history from the key `from` on, and calls finish().
raft::Result<StoreMetadata> finish_recovery(const Database& database, std::string_view from,
                                            Recovery& recovery);

}  // namespace kv
