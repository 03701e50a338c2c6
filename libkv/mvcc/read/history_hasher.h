// Computes the hash of HashKV (ETCD_API.md#hashkv) from the records of a state.
#pragma once

#include <cstdint>
#include <string>

#include "libkv/export.h"
#include "libkv/mvcc/index/index_view.h"
#include "libkv/mvcc/rows/record.h"

namespace kv {

/// The result is the same on every member, and the same as etcd's. It does not depend on how many of the
/// compacted records are still stored. Thread: one.
class KV_EXPORT HistoryHasher {
 public:
  /// `index` has all versions of all keys, and must outlive this object. `revision` is the last revision to
  /// include. It must not be below `compacted`, the compacted revision of the state.
  HistoryHasher(IndexView index, std::int64_t compacted, std::int64_t revision);

  /// Adds the next row under kRecordPrefix. Returns false if it is after the last revision to include.
  raft::Result<bool> add_row(std::string_view key, std::string_view value);
  [[nodiscard]] std::uint32_t hash() const { return crc_; }

 private:
  [[nodiscard]] bool is_retained(const Revision& revision, const Record& record) const;

  const IndexView index_;
  const std::int64_t compacted_;
  const std::int64_t revision_;
  const std::int64_t retained_at_;  // of the compacted records, those of the keys at this revision count
  std::uint32_t crc_;
  std::string row_;
};

}  // namespace kv
