// The keys and values that a result refers to instead of containing them, because they are large.
#pragma once

#include <cstddef>
#include <expected>
#include <optional>
#include <vector>

#include "libkv/machine/outcome.h"
#include "libkv/mvcc/read/range_reader.h"
#include "libkv/mvcc/revision.h"

namespace kv {

/// What one operation returns: the result of a range, or the previous values of a put or a deletion.
struct UnreadRange {
  /// The number of the operation among the ranges, puts and deletions that the request has executed, from 0.
  std::size_t step = 0;
  RangeOp op;
  std::optional<Revision> before;  ///< see RangeReader
};

/// Keeps old versions in memory and on disk, like any view. Thread: any.
struct UnreadResults {
  std::vector<UnreadRange> ranges;  ///< in the order of their steps
  ReadView view;                    ///< has the changes of the request
  /// Keeps the records from being deleted, if `view` already has a compaction that came after the request.
  std::optional<ReadView> earlier = std::nullopt;

  /// For a RangeReader of the ranges.
  [[nodiscard]] ReadContext context() const;
  /// Like ReadView::fits().
  [[nodiscard]] bool fits(ReadBudget budget) const;
};

/// Like read_txn(), but leaves all ranges unread.
[[nodiscard]] std::expected<Outcome, ReadFault> plan_read_txn(const ReadView& view, const TxnOp& txn);

/// Reads outcome.unread, if there is any, into outcome.result.
[[nodiscard]] std::expected<void, ReadFault> read_unread(Outcome& outcome);

}  // namespace kv
