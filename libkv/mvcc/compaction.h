// The progress of physical compaction, and the metadata that the writer keeps besides the index.
#pragma once

#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <unordered_map>

#include "libkv/mvcc/index/index_node.h"
#include "libkv/mvcc/rows/record.h"
#include "libraft/base/checksum.h"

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

/// A hash over the rows of all tables except the records: leases, members, alarms and others.
/// The hash depends only on the rows that exist, not on the order of the writes. Stores two numbers for each
/// row: since there may be hundreds of thousands of rows, keys are identified by their hashes. Thread: one.
class RowHashes {
 public:
  static std::uint64_t of(std::string_view key, std::string_view value) {
    return raft::checksum(value, raft::checksum(key, 0));
  }
  void put(std::string_view key, std::string_view value) {
    const std::uint64_t hash = of(key, value);
    std::uint64_t& known = rows_[raft::checksum(key, 0)];
    sum_ += hash - known;
    known = hash;
  }
  void remove(std::string_view key) {
    const auto found = rows_.find(raft::checksum(key, 0));
    if (found == rows_.end()) return;
    sum_ -= found->second;
    rows_.erase(found);
  }
  [[nodiscard]] std::uint64_t sum() const { return sum_; }

 private:
  std::unordered_map<std::uint64_t, std::uint64_t> rows_;
  std::uint64_t sum_ = 0;
};

/// Physical compaction. A pass over all keys removes compacted versions from the index and then deletes their
/// records, both in small steps. It starts when no epoch can read below `target` any more. A later request
/// waits for the next pass, because otherwise frequent ones would keep it from ever reaching the last keys.
struct Compaction {
  std::int64_t requested = kNeverCompacted;
  std::int64_t target = kNeverCompacted;     ///< of the current pass
  std::int64_t completed = kNeverCompacted;  ///< the last target whose records were deleted
  bool scanning = false;                     ///< not all keys have been examined yet
  std::string cursor;                        ///< next key to examine
  std::deque<OldVersion>
      to_delete;  ///< removed from the index, but not yet from the disk; in ascending order for each key

  void start(std::int64_t revision) { requested = revision; }
  void begin_pass() {
    target = requested;
    scanning = true;
    cursor.clear();
  }
  [[nodiscard]] bool is_in_pass() const { return scanning || !to_delete.empty(); }
  [[nodiscard]] bool has_work() const { return completed < requested; }
};

}  // namespace kv
