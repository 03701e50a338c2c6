// The progress of physical compaction, and the metadata that the writer keeps besides the index.
#pragma once

#include <cstdint>
#include <deque>
#include <string>

#include "libkv/mvcc/index/index_node.h"
#include "libkv/mvcc/rows/record.h"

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
/// small steps. It starts when no epoch can read below `target` any more.
struct Compaction {
  std::int64_t target = kNeverCompacted;
  std::int64_t completed = kNeverCompacted;  ///< the last target whose records were deleted
  bool scanning = false;                     ///< not all keys have been examined yet
  std::string cursor;                        ///< next key to examine
  std::deque<OldVersion>
      to_delete;  ///< removed from the index, but not yet from the disk; in ascending order for each key

  void start(std::int64_t revision) {
    target = revision;
    scanning = true;
    cursor.clear();
  }
  [[nodiscard]] bool has_work() const { return scanning || !to_delete.empty(); }
};

}  // namespace kv
