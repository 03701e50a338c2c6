// The batches that readers already see, although they are not written to the database yet
// (libraft/disk/write_behind.h).
//
// Only their rows of the history can be read here. These are never overwritten, and sort after all that the
// database has, so a reader simply continues here where the database ends. Readers find the other tables in
// memory. They also tolerate rows whose deletion is still held, as they do during any compaction.
//
// A batch can move to the database during a read. The invariant is that it is removed here only after it was
// written there, while readers look here first, so they cannot miss it in both places. For example, a cursor
// is created while the revisions 11 and 12 are held. It reads up to 10 from the database and the rest from
// these batches, even if 11 is written meanwhile, and so sees each row once.
#pragma once

#include <atomic>
#include <deque>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "libkv/mvcc/storage/row_batch.h"

namespace kv {

/// Threads: one adds, one removes, and any read.
class HeldBatches {
 public:
  struct Row {
    std::string_view key;
    std::string_view value;
  };
  /// Never changes, and never moves, because the rows point into it.
  struct Batch {
    RowBatch content;
    std::vector<Row> rows;  ///< of the history, in order
  };
  /// The batches are shared with the cursors, which may outlast their time here.
  using Batches = std::deque<std::shared_ptr<const Batch>>;

  /// Reads the rows of the batches that were held when it was created. Thread: one.
  class Cursor {
   public:
    explicit Cursor(Batches batches) : batches_(std::move(batches)) {}

    /// Whether a row with this key is left to this cursor, although the database may have it by now.
    [[nodiscard]] bool covers(std::string_view key) const {
      return !batches_.empty() && key >= batches_.front()->content.first_key;
    }
    /// Null after the last row.
    [[nodiscard]] const Row* row() const {
      return batch_ < batches_.size() ? &batches_[batch_]->rows[row_] : nullptr;
    }
    void seek(std::string_view target);
    void next();

   private:
    Batches batches_;
    std::size_t batch_ = 0;
    std::size_t row_ = 0;
  };

  /// `batch` must have an end mark.
  void add(const RowBatch& batch);
  /// Returns a copy of the oldest batch. Requires one.
  [[nodiscard]] RowBatch oldest() const;
  /// Must only be called when readers find its rows in the database.
  void remove_oldest();

  [[nodiscard]] std::optional<std::string> get(std::string_view key) const;
  /// Returns null if no batch is held. It must be called before the database is read, because batches move
  /// from here to there.
  [[nodiscard]] std::unique_ptr<Cursor> read() const;

 private:
  std::atomic<bool> is_empty_ = true;  // saves the readers of a member with a healthy disk the lock
  mutable std::mutex mutex_;           // guards batches_
  Batches batches_;
};

}  // namespace kv
