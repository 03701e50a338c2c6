// Runs the snapshot jobs of a replica on its state machine.
#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <optional>

#include "libraft/replica/snapshot_jobs.h"
#include "libraft/replica/state_machine.h"

namespace raft {

/// Thread: run() is called by one thread, take_finished() by any.
class SnapshotWorker {
 public:
  explicit SnapshotWorker(StateMachine& machine) : machine_(machine) {}

  /// Runs a job. Returns nothing if the job has no result.
  std::optional<SnapshotResult> run(SnapshotJob job);

  /// Returns the complete snapshot of a transfer, for StateMachine::install, or null if there is none.
  std::unique_ptr<SnapshotSink> take_finished(TransferId transfer);

 private:
  std::optional<SnapshotResult> run(const OpenSource& job);
  std::optional<SnapshotResult> run(const ReadChunk& job);
  std::optional<SnapshotResult> run(const CloseSource& job);
  std::optional<SnapshotResult> run(const OpenSink& job);
  std::optional<SnapshotResult> run(const WriteChunk& job);
  std::optional<SnapshotResult> run(const FinishSink& job);
  std::optional<SnapshotResult> run(const DropSink& job);
  SnapshotResult sink_failed(TransferId transfer, Error error);

  struct Sink {
    TransferId transfer = 0;
    std::unique_ptr<SnapshotSink> sink;  // null after an error
    std::uint64_t next = 0;              // the next chunk to write
  };

  StateMachine& machine_;
  std::map<TransferId, std::unique_ptr<SnapshotSource>> sources_;
  Sink sink_;
  std::mutex mutex_;  // guards finished_
  Sink finished_;
};

}  // namespace raft
