// The progress of physical compaction, and the metadata that the writer keeps besides the index.
#pragma once

#include <cstdint>
#include <deque>
#include <string>

#include "libkv/mvcc/index_node.h"
#include "libkv/mvcc/record.h"

namespace kv {

/// The position of a stored end mark.
struct EndMarkPosition {
  std::int64_t revision = 0;
  std::uint64_t batch = 0;
};

/// The metadata of the store: the contents of the next end mark, and the positions of the stored ones.
struct StoreMetadata {
  EndMark mark;
  std::uint64_t bytes_in_use = 0;     ///< total size of the stored records
  std::uint64_t newest_time = 0;      ///< of the newest record
  std::deque<EndMarkPosition> marks;  ///< in ascending order; the last one belongs to the newest batch
};

/// Physical compaction. It removes compacted versions from the index and then deletes their records, both in
/// small steps. It starts when no epoch can read below `target` any more, and after a sync: if a crash
/// discards writes that were not synced, no record may be missing that the recovered compacted revision still
/// requires.
///
/// Once records are deleted, LevelDB soon rewrites all tables that contain any of them. So a large store
/// first counts them, and if they are few, leaves them to a later compaction.
struct Compaction {
  std::int64_t target = kNeverCompacted;
  std::int64_t completed = kNeverCompacted;  ///< the last target whose records were deleted
  bool counting = false;                     ///< the keys are examined only to count the compacted records
  std::uint64_t counted_records = 0;
  std::uint64_t counted_bytes = 0;
  std::uint64_t postponed_bytes = 0;  ///< of the compacted records that are known to be stored
  bool scanning = false;              ///< not all keys have been examined yet
  bool synced = false;                ///< `target` is durable
  std::string cursor;                 ///< next key to examine
  std::deque<OldVersion>
      to_delete;  ///< removed from the index, but not yet from the disk; in ascending order for each key

  void start(std::int64_t revision) {
    counting = !has_work() || counting;  // a deletion that has begun goes on
    counted_records = counted_bytes = 0;
    target = revision;
    scanning = true;
    synced = false;
    cursor.clear();
  }
  void begin_deleting() {
    start(target);
    counting = false;
  }
  [[nodiscard]] bool is_postponed() const { return !has_work() && completed < target; }
  [[nodiscard]] bool has_work() const { return scanning || !to_delete.empty(); }
};

}  // namespace kv
