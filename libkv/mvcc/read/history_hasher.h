// Computes the hash of HashKV (ETCD_API.md#hashkv) from the records of a state.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "libkv/export.h"
#include "libkv/mvcc/index/index_view.h"
#include "libkv/mvcc/read_view.h"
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
  /// Returns a hasher without rows, for a later part of the same history that ends with `revision`.
  [[nodiscard]] HistoryHasher part_up_to(std::int64_t revision) const;
  /// Adds the rows of such a part, which must be the next ones.
  void add_part(const HistoryHasher& part);
  /// Frees the memory for rows.
  void finish();
  [[nodiscard]] std::uint32_t hash() const;

 private:
  void hash_rows();
  [[nodiscard]] bool is_retained(const Revision& revision, const Record& record) const;

  const IndexView index_;
  const std::int64_t compacted_;
  std::int64_t revision_;
  const std::int64_t retained_at_;  // of the compacted records, those of the keys at this revision count
  std::uint32_t crc_;
  std::uint64_t bytes_ = 0;  // of the rows in crc_
  std::string rows_;         // the later ones; a CRC of many rows takes less time
};

/// Calls `work` for 0 to `count` - 1, on any threads, and returns when these calls have ended. It begins them
/// in this order, and may stop doing so when one has returned false.
using RunParts = std::function<void(std::size_t count, const std::function<bool(std::size_t)>& work)>;

/// ReadView::hash() in parts that can be read at the same time. `is_cancelled` is called by their threads.
KV_EXPORT std::expected<std::optional<HistoryHash>, ReadFault> hash_in_parts(
    const ReadView& view, std::int64_t revision, const std::function<bool()>& is_cancelled,
    const RunParts& run);

}  // namespace kv
