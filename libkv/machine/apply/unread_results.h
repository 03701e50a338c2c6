// The keys and values that a result refers to instead of containing them, because they are large.
#pragma once

#include <cstddef>
#include <expected>
#include <optional>
#include <vector>

#include "libkv/machine/outcome.h"
#include "libkv/machine/state_machine.h"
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

/// Evaluates a comparison of a Txn, which may cover many keys, in short steps.
class CompareScan {
 public:
  /// `compare`, and what `state` refers to, must outlive this object.
  CompareScan(const ReadContext& state, const Compare& compare);

  /// Returns whether the comparison succeeds, or nothing if more steps are needed.
  [[nodiscard]] std::expected<std::optional<bool>, ReadFault> step();

 private:
  const Compare& compare_;
  const RangeOp op_;
  RangeReader reader_;
  bool is_open_ = false;
};

/// Like read_txn(), but takes the result of the comparisons, and leaves all ranges unread.
[[nodiscard]] std::expected<Outcome, ReadFault> plan_read_txn(const ReadView& view, const TxnOp& txn,
                                                              bool succeeded);

/// Reads outcome.unread, if there is any, into outcome.result.
[[nodiscard]] std::expected<void, ReadFault> read_unread(Outcome& outcome);

/// Decides which of the keys and values that one command returns are read while it is applied.
/// All members apply it, so it must not need much time or memory for its result:
///   - If nobody waits for the result, nothing is read.
///   - If a client waits for it at this member, what is large is left to be read later (UnreadResults).
///   - In a session, every member reads as much as a session stores, so that all store the same.
class ResultReader {
 public:
  /// If `is_awaited` is empty, everything is read. `stored_bytes_max` is set if the command is in a session.
  /// The arguments must outlive the reader.
  ResultReader(const Store& store, const Command& command, const IsAwaited& is_awaited,
               std::optional<std::size_t> stored_bytes_max)
      : store_(store), command_(command), is_awaited_(is_awaited), stored_bytes_left_(stored_bytes_max) {}

  /// Must be called before each range, put and deletion.
  void begin_step() { ++steps_; }
  /// Reads a range for the current step, or returns an empty result.
  [[nodiscard]] std::expected<RangeResult, ReadFault> read(const RangeOp& op);

  /// Whether a session cannot store the result.
  [[nodiscard]] bool is_too_large_to_store() const { return is_too_large_to_store_; }
  /// What read() has left out, and a client waits for.
  [[nodiscard]] std::vector<UnreadRange> take_unread() { return std::move(unread_); }

 private:
  [[nodiscard]] std::expected<std::optional<RangeResult>, ReadFault> read_if_storable(RangeOp op);

  const Store& store_;
  const Command& command_;
  const IsAwaited& is_awaited_;
  std::optional<std::size_t> stored_bytes_left_;
  bool is_too_large_to_store_ = false;
  ReadBudget budget_{.keys = 1000, .bytes = 64U << 10U};  // for a client that waits
  std::size_t steps_ = 0;
  std::vector<UnreadRange> unread_;
};

}  // namespace kv
