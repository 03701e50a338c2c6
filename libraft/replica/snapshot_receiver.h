// The receiving side of InstallSnapshot (§7). It stores the chunks next to the current state. The complete
// snapshot is offered to the core and, as soon as the log has accepted it, installed in the state machine.
#pragma once

#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "libraft/core/event.h"
#include "libraft/core/status.h"
#include "libraft/replica/options.h"
#include "libraft/replica/snapshot_jobs.h"

namespace raft {

/// Receives one snapshot at a time. Until the log has accepted the snapshot, the member votes and
/// acknowledges entries according to its old log. A transfer may pause for any time, and continue after a
/// restart of this member. It ends if another one begins, or if the member receives the entries through the
/// log.
///
/// Usually the leader decides that a snapshot is needed. A member that has lost its state asks for one
/// itself, and takes it from any member, because the others may be unable to elect a leader until it has one.
class SnapshotReceiver {
 public:
  /// `sources` is empty if there is a state. Otherwise these members are asked in turn.
  explicit SnapshotReceiver(const SnapshotOptions& options, std::vector<NodeId> sources = {})
      : options_(options), sources_(std::move(sources)) {}

  void receive(NodeId from, const SnapshotChunk& chunk, const CoreStatus& status, SnapshotOutput& output);
  void handle(const ChunksStored& stored, Term term, SnapshotOutput& output);
  /// The snapshot is complete. Returns the event for the core, or nothing if the transfer has been aborted.
  std::optional<Restore> handle(const SinkFinished& finished, SnapshotOutput& output);
  void failed(TransferId transfer, Term term, SnapshotOutput& output);
  /// The disk has no room for the snapshot. Ignores new transfers for a while, as the leader retries at once.
  void pause();
  void tick(const CoreStatus& status, SnapshotOutput& output);

  /// The core has accepted the snapshot, which is valid as soon as write `sequence` is durable. If the core
  /// does not accept it, call `refused` instead.
  void accepted(std::uint64_t sequence);
  void refused(Term term, SnapshotOutput& output);
  /// Write `sequence` is durable. Returns the transfer whose snapshot must be installed now, if there is one.
  std::optional<TransferId> persisted(std::uint64_t sequence, Term term, SnapshotOutput& output);
  /// The state machine contains the entries up to `upto`.
  void applied(Index upto);

  /// Whether the chunk belongs to the transfer that is in progress.
  [[nodiscard]] bool is_receiving(NodeId from, const SnapshotChunk& chunk) const {
    return incoming_ && incoming_->snapshot == IncomingSnapshot{from, chunk.transfer, chunk.last};
  }
  /// True from the time when the core has accepted a snapshot until its installation is requested.
  [[nodiscard]] bool installing() const { return incoming_ && incoming_->install_after != 0; }

 private:
  struct Incoming {
    IncomingSnapshot snapshot;
    Term term;                  // of the sender
    bool open = false;          // it is known which chunks are stored from before a restart
    std::uint64_t next = 0;     // the next chunk that is expected
    std::uint64_t written = 0;  // the number of chunks that are stored
    bool finishing = false;
    std::uint64_t install_after = 0;          // the write with which the log accepts it; 0: not accepted yet
    std::uint64_t ticks = 0;                  // since it began
    bool is_overdue = false;                  // another member has been asked since the last chunk
    std::vector<TermStart> term_starts = {};  // from the end of the transfer
  };

  [[nodiscard]] bool lacks_state() const { return !sources_.empty(); }
  void ask_for_state(const CoreStatus& status, SnapshotOutput& output);
  void consider(const IncomingSnapshot& snapshot, const SnapshotChunk& chunk, const CoreStatus& status,
                SnapshotOutput& output);
  void start(const IncomingSnapshot& snapshot, const SnapshotChunk& chunk, SnapshotOutput& output);
  void drop(SnapshotOutput& output);
  void acknowledge(SnapshotAck::Verdict verdict, Term term, SnapshotOutput& output) const;

  const SnapshotOptions options_;
  std::optional<Incoming> incoming_;
  std::uint64_t pause_ticks_ = 0;      // that are left
  std::optional<Index> installed_at_;  // the last entry of a snapshot that the state machine is installing
  // While there is no state.
  std::vector<NodeId> sources_;
  std::uint64_t requests_ = 0;
  std::uint64_t silent_ticks_ = 0;  // since the last request, or the last chunk of `incoming_`
  /// After so many of them, another member is asked. It grows, so that a slow sender can finish.
  std::uint64_t patience_ticks_ = 2 * std::uint64_t{options_.probe_ticks};
};

}  // namespace raft
