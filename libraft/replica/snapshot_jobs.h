// The jobs that a replica requests for reading and storing snapshots. They take long, because they use the
// disk and compress data. So they run on another thread, in order (snapshot_worker.h), and their results are
// input for a later step.
#pragma once

#include <cstddef>
#include <cstdint>
#include <variant>
#include <vector>

#include "libraft/core/snapshot.h"
#include "libraft/core/types.h"
#include "libraft/replica/outbox.h"

namespace raft {

/// A SnapshotAck with this ID asks for a snapshot that reaches at least the entry in `next`. No transfer has
/// the ID.
inline constexpr TransferId kTransferRequest = 0;

/// Open a snapshot of the current state. Result: SourceOpened.
struct OpenSource {
  TransferId transfer = 0;
};
/// Read the next chunk. Result: ChunkRead.
struct ReadChunk {
  TransferId transfer = 0;
  std::size_t bytes_max = 0;
};
/// Close the snapshot. No result.
struct CloseSource {
  TransferId transfer = 0;
  bool is_installed = false;  ///< by the receiver
};
/// Prepare to store a snapshot next to the current state, instead of an earlier one that is incomplete.
/// Result: ChunksStored.
struct OpenSink {
  IncomingSnapshot snapshot;
};
/// Store a chunk, unless its number is not the next one. Result: ChunksStored.
struct WriteChunk {
  TransferId transfer = 0;
  std::uint64_t number = 0;
  SharedBytes bytes;
};
/// Verify that the stored snapshot is complete, and make it durable. Result: SinkFinished.
struct FinishSink {
  TransferId transfer = 0;
};
/// Discard the stored snapshot and its chunks. No result.
struct DropSink {
  TransferId transfer = 0;
};
using SnapshotJob =
    std::variant<OpenSource, ReadChunk, CloseSource, OpenSink, WriteChunk, FinishSink, DropSink>;

struct SourceOpened {
  TransferId transfer = 0;
  EntryId last;
};
struct ChunkRead {
  TransferId transfer = 0;
  SharedBytes bytes;  ///< null at the end of the snapshot
};
struct ChunksStored {
  TransferId transfer = 0;
  std::uint64_t next = 0;  ///< the chunks before this one are stored
};
struct SinkFinished {
  TransferId transfer = 0;
  SnapshotInfo info;
};
/// The result of any job that has failed. The transfer has ended.
struct JobFailed {
  TransferId transfer = 0;
  bool sending = false;  ///< true if this member is sending the snapshot, false if it is receiving it
  Error error;
};
using SnapshotResult = std::variant<SourceOpened, ChunkRead, ChunksStored, SinkFinished, JobFailed>;

/// The jobs and messages that SnapshotSenders and SnapshotReceiver request. The replica adds them to its
/// work.
struct SnapshotOutput {
  std::vector<SnapshotJob> jobs;
  OutgoingMessages outgoing;
};

}  // namespace raft
