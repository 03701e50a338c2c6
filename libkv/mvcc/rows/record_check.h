// Verifies the records of a running store in small steps, after a start that did not read all of them.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "libkv/mvcc/index/index_view.h"
#include "libkv/mvcc/rows/record.h"
#include "libkv/mvcc/storage/database.h"
#include "libraft/base/result.h"

namespace kv {

/// Finds damaged records, and also missing ones above the compacted revision: the hash chain between two end
/// marks shows them (libkv/mvcc/FORMAT.md#what-a-reader-verifies). Thread: the writer's.
class RecordCheck {
 public:
  using Returned = std::vector<std::pair<Revision, std::size_t>>;  ///< records, with their sizes

  /// Records of later revisions are not verified.
  explicit RecordCheck(std::int64_t last_revision) : last_revision_(last_revision) {}

  /// Verifies a limited number of rows. Returns false after the last one, and an error if it finds damage.
  /// `compacted` is the current compacted revision: older records may be deleted between two steps.
  /// Compacted records that `index` does not have were deleted, and have come back
  /// (libraft/disk/README.md#f5). They are added to `returned`.
  [[nodiscard]] raft::Result<bool> step(const Database& database, std::int64_t compacted, IndexView index,
                                        Returned& returned);

 private:
  [[nodiscard]] raft::Result<void> verify(const ParsedKey& key, std::string_view bytes, IndexView index,
                                          Returned& returned);

  const std::int64_t last_revision_;
  std::string next_{kRecordPrefix};
  std::int64_t compacted_ = kNeverCompacted;
  std::uint64_t chain_ = 0;
  bool chain_known_ = true;  // all records since the last end mark exist
};

}  // namespace kv
