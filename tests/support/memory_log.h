// A log store in memory, for tests. It can simulate disk errors.
#pragma once

#include <mutex>
#include <optional>
#include <vector>

#include "libraft/log/log_store.h"

namespace raft::testing {

/// Keeps its entries after the node that uses it is gone. To restart the node, call reopen() and pass the
/// same object. Thread: any.
class MemoryLog final : public LogStore {
 public:
  [[nodiscard]] const LogState& initial_state() const override { return initial_state_; }
  [[nodiscard]] Result<void> append(const LogBatch& batch) override;
  [[nodiscard]] Result<std::vector<Entry>> read(Index first, Index last,
                                                std::size_t bytes_max) const override;
  [[nodiscard]] Result<void> truncate_prefix(EntryId base) override;

  /// Makes opened() return the current content, as a restarted process would find it.
  void reopen();
  /// Makes every later append fail.
  void fail_appends();
  /// Appends wait as long as the result holds its lock.
  [[nodiscard]] std::unique_lock<std::mutex> hang() { return std::unique_lock(disk_); }
  [[nodiscard]] std::size_t size() const;
  /// The stored commit index.
  [[nodiscard]] Index commit() const;

 private:
  std::mutex disk_;
  mutable std::mutex mutex_;  // guards everything below but opened_
  LogState initial_state_;
  HardState hard_state_;
  Index commit_;
  EntryId base_;
  std::vector<Entry> entries_;
  bool failing_ = false;
};

}  // namespace raft::testing
