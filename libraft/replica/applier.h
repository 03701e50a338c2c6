// Runs the state machine: applies entries, installs snapshots, and reports reads that may be served, in
// order.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <span>
#include <variant>
#include <vector>

#include "libraft/base/log_event.h"
#include "libraft/base/result.h"
#include "libraft/replica/inbox.h"
#include "libraft/replica/snapshot_worker.h"
#include "libraft/replica/state_machine.h"

namespace raft {

/// Make the state machine durable.
struct SyncState {};
/// Install the snapshot that was received in this transfer.
struct InstallState {
  TransferId transfer = 0;
};
using ApplyItem = std::variant<std::vector<Entry>, ReadyReads, SyncState, InstallState>;

/// Thread: one, except for applied() and batches(), which any thread may call.
class Applier {
 public:
  /// `machine`, `snapshot_worker` and `inbox`, which learns of completed syncs, must outlive the applier.
  Applier(StateMachine& machine, SnapshotWorker& snapshot_worker, Inbox& inbox, LogSink log);

  /// Processes items in order. Consecutive entries are applied in batches, and clients are answered after
  /// each of them. An error is final.
  [[nodiscard]] Result<void> process(std::vector<ApplyItem>& items);
  /// Asks the state machine again if it has postponed a sync. An error is final.
  [[nodiscard]] Result<void> continue_sync();
  /// Passes the reads whose index has been applied by now to `ready`.
  void serve_reads(const std::function<void(std::span<const std::uint64_t> tickets)>& ready);

  [[nodiscard]] Index applied() const { return Index(applied_.load(std::memory_order_acquire)); }
  /// The number of batches of entries that were applied.
  [[nodiscard]] std::uint64_t batches() const { return batches_.load(std::memory_order_relaxed); }

 private:
  Result<void> apply(std::vector<Entry>& entries);
  Result<void> sync();
  Result<void> install(TransferId transfer);

  StateMachine& machine_;
  SnapshotWorker& snapshot_worker_;
  Inbox& inbox_;
  const LogSink log_;
  std::atomic<std::uint64_t> applied_;
  std::atomic<std::uint64_t> batches_ = 0;
  bool wants_sync_ = false;
  std::vector<ReadyReads> waiting_;  // reads that wait for their index
};

}  // namespace raft
