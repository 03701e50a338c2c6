// The options of a replica, with its limits.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>

#include "libraft/base/result.h"
#include "libraft/core/options.h"
#include "libraft/core/types.h"
#include "libraft/export.h"

namespace raft {

/// When the log is compacted, and how much of it is kept.
struct CompactionOptions {
  /// The log is compacted when it has this many applied entries, or this many payload bytes in them.
  std::uint64_t entries = 100000;
  std::uint64_t bytes = 128U << 20U;
  /// Entries and payload bytes that are kept for members that are slightly behind. Members that need older
  /// entries are sent a snapshot. The entries after this snapshot are kept until they have caught up, unless
  /// these have more payload bytes than the snapshot and than four times `bytes`.
  std::uint64_t keep_entries = 5000;
  std::uint64_t keep_bytes = 32U << 20U;
};

/// The entries that are kept for a reader of the log, such as an archiver.
struct RetainedEntries {
  Index after;
  std::uint64_t bytes_max = 0;  ///< they are given up when the log has this many payload bytes
};

/// How snapshots are sent.
struct SnapshotOptions {
  /// Size of a chunk.
  std::size_t chunk_bytes = 256U << 10U;
  /// Maximum number of unacknowledged chunks per transfer.
  std::size_t window_chunks = 8;
  /// If the acknowledgement of a chunk takes longer than this, fewer chunks are sent at a time, and at least
  /// one.
  std::uint32_t transit_ticks = 100;
  /// Maximum rate of each transfer. The default is never reached, so only the window limits the rate.
  std::size_t bytes_per_tick = 1U << 30U;
  /// Maximum number of simultaneous transfers of a leader. Each needs memory for its unacknowledged chunks.
  std::size_t transfers_max = 8;
  /// Time without an acknowledgement after which the sender asks the receiver which chunks have arrived. It
  /// is extended by twice the time that the last chunk took, but by at most ten times this value.
  std::uint32_t probe_ticks = 50;
  /// Time without a response after which the sender aborts a transfer. A receiver that restarts within this
  /// time, and has read the chunks that it already had, continues the transfer.
  std::uint32_t give_up_ticks = 30000;
};

struct ReplicaOptions {
  NodeId self;
  CoreOptions core;
  /// The seed for election timeouts, and the first ID of read requests and snapshot transfers. It must be
  /// different at every start of this member.
  std::uint64_t seed = 0;
  /// The length of a tick. Timeouts are multiples of it. From 1 ms to an hour.
  std::chrono::milliseconds tick{10};
  /// Maximum number of proposals that wait for a leader. Further ones are dropped, and their clients time
  /// out.
  std::size_t held_proposals_max = 65536;
  /// Time that a proposal waits for a leader before it is dropped.
  std::uint32_t held_ticks_max = 500;
  /// Time after which an unanswered read index request is repeated.
  std::uint32_t read_retry_ticks = 50;
  /// Maximum number of reads that wait for a leader. Beyond it, the oldest ones are dropped, and their
  /// clients time out.
  std::size_t held_reads_max = 262144;
  CompactionOptions compaction;
  SnapshotOptions snapshots;
  /// Payload bytes of entries that were passed to the apply thread and are not applied yet. Beyond this, no
  /// more are passed.
  std::size_t applying_bytes_max = 16U << 20U;
  /// Maximum number of proposals that wait for the raft thread, and likewise of reads and of messages.
  std::size_t inbox_items_max = 262144;
};

/// Returns kInvalidArgument, with the name of the option and its limit, if a replica cannot work with one of
/// the values. Driver::start and Node::start call it.
RAFT_EXPORT Result<void> check_options(const ReplicaOptions& options);

}  // namespace raft
