// An immutable view of the store after an applied batch. Any thread can read it without a lock while writes
// continue.
#pragma once

#include <cstddef>
#include <cstdint>
#include <expected>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "libkv/export.h"
#include "libkv/mvcc/change.h"
#include "libkv/mvcc/range.h"
#include "libraft/base/result.h"

namespace kv {

struct ReadContext;

/// Why a read has failed. Exactly one of the members is set.
struct ReadFault {
  std::optional<KvError> refused;  ///< the request is rejected with this error
  std::optional<raft::Error>
      storage_error;  ///< data on disk is damaged or cannot be read; the member must stop serving requests
};

/// How much a read may cost.
struct ReadBudget {
  std::size_t keys = 0;   ///< that are examined
  std::size_t bytes = 0;  ///< total size of the records that are read
};

/// The result of HashKV (ETCD_API.md#hashkv).
struct HistoryHash {
  std::uint32_t hash = 0;
  std::int64_t compacted = 0;  ///< the compacted revision with which the hash was computed
  std::int64_t revision = 0;   ///< the last revision that the hash includes
};

/// A revision, and when it was created, in milliseconds since 1970.
struct TimedRevision {
  std::int64_t revision = 0;
  std::uint64_t time = 0;

  bool operator==(const TimedRevision&) const = default;
};

/// The revisions before and after a point in time.
struct RevisionsAround {
  /// The newest revision that was not created later. Empty if it is not known: it was compacted, or created
  /// before revisions had a time.
  std::optional<TimedRevision> before;
  /// The next one, or the oldest one whose time is known. Empty if there is none.
  std::optional<TimedRevision> after;
};

/// What a store has written since it was opened.
struct WriteCounts {
  std::uint64_t puts = 0;
  std::uint64_t put_bytes = 0;  ///< total size of the keys and values
  std::uint64_t deletes = 0;    ///< deletions of keys and ranges, even if there was nothing to delete
  std::uint64_t txns = 0;       ///< requests that made more than one write
  std::uint64_t compacted = 0;  ///< versions of keys that compaction has deleted
  std::uint64_t returned = 0;   ///< records that had come back after their deletion, and were deleted again
};

/// Cheap to copy. A view keeps all versions that it can read in memory and on disk, so it should not be held
/// for long. Thread: any.
class KV_EXPORT ReadView {
 public:
  class Impl;
  explicit ReadView(std::shared_ptr<const Impl> impl) : impl_(std::move(impl)) {}

  /// The newest revision in this view; 1 if the store is empty.
  [[nodiscard]] std::int64_t revision() const;
  /// -1 if the store was never compacted.
  [[nodiscard]] std::int64_t compacted_revision() const;
  /// Number of keys at the newest revision.
  [[nodiscard]] std::uint64_t keys() const;
  [[nodiscard]] const WriteCounts& write_counts() const;
  /// Executes a range request (ETCD_API.md#range). Counting takes O(log n) at the newest revision.
  [[nodiscard]] std::expected<RangeResult, ReadFault> range(const RangeOp& op) const;
  /// Like range(), but appends the keys and values to `out` as the field `kvs` of an encoded RangeResponse,
  /// which is much faster. The `kvs` of the result are empty.
  [[nodiscard]] std::expected<RangeResult, ReadFault> append_range(const RangeOp& op, std::string& out) const;
  /// Like range(), but does not count the keys: `count` is 0. With a limit, the cost depends only on the size
  /// of the result, at any revision. Used to read a range page by page.
  [[nodiscard]] std::expected<RangeResult, ReadFault> page(const RangeOp& op) const;
  /// Subtracts the cost of range(op) from `budget`. Returns false as soon as it is not sufficient, so the
  /// check itself never examines more than budget.keys keys.
  [[nodiscard]] bool fits(const RangeOp& op, ReadBudget& budget) const;
  /// For the library's own readers (range_reader.h). Valid as long as this view.
  [[nodiscard]] ReadContext context() const;
  /// Hashes the history up to and including `revision`. 0 means the newest revision; a negative revision
  /// means an empty history. The result is the same as etcd's. Reads the whole history from disk without
  /// holding a lock. Calls `is_cancelled` from time to time, and returns nothing if it has returned true.
  [[nodiscard]] std::expected<std::optional<HistoryHash>, ReadFault> hash(
      std::int64_t revision, const std::function<bool()>& is_cancelled) const;

  /// Reads the changes of the revisions `op.from` to `op.to` from disk, or the first part of them if a limit
  /// is reached. Returns kCompacted if `op.from` is below the compacted revision. At the compacted revision
  /// itself, the changes that were compacted are missing.
  [[nodiscard]] std::expected<ChangesResult, ReadFault> changes(const ChangesOp& op) const;
  /// The same, but also for the revisions that were compacted since `older`, which keeps them on disk.
  [[nodiscard]] std::expected<ChangesResult, ReadFault> changes_kept_by(const ReadView& older,
                                                                        const ChangesOp& op) const;

  /// Finds the revision that was the newest one at `time`, in milliseconds since 1970. Reads O(log n) records
  /// from disk.
  [[nodiscard]] std::expected<RevisionsAround, ReadFault> revisions_around(std::uint64_t time) const;
  /// Returns when the revisions were created; 0 if that is not known. Reads a record for each from disk, and
  /// ends early when `budget` is used up. Ascending order is fastest.
  [[nodiscard]] std::expected<std::vector<std::uint64_t>, ReadFault> times_of(
      std::span<const std::int64_t> revisions, ReadBudget budget) const;

 private:
  std::shared_ptr<const Impl> impl_;  // shared by all copies of the view
};

}  // namespace kv
