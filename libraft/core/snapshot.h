// The interface between a replica and the snapshots of its state machine (§7). The state machine determines
// the format of the bytes (for kvd: libkv/snapshot); the replica only transports them.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "libraft/base/result.h"
#include "libraft/core/membership.h"
#include "libraft/core/types.h"

namespace raft {

/// The position of a state in the log.
struct SnapshotInfo {
  EntryId last;                 ///< the last entry whose effect is included
  Configuration configuration;  ///< the newest configuration at or before `last`

  bool operator==(const SnapshotInfo&) const = default;
};

/// Reads a consistent state as a stream of bytes, while the state machine continues. The same state gives the
/// same bytes. Thread: one.
class SnapshotSource {
 public:
  virtual ~SnapshotSource() = default;

  [[nodiscard]] virtual const SnapshotInfo& info() const = 0;
  /// Returns the next bytes, at most `bytes_max`. Empty at the end.
  [[nodiscard]] virtual Result<std::string> read(std::size_t bytes_max) = 0;
  /// The receiver has verified and accepted the snapshot. If this is not called, the transfer has failed.
  virtual void confirm() {}
};

/// The ID of a snapshot transfer. The sender chooses it, so a receiver must also consider who the sender is.
using TransferId = std::uint64_t;

/// A snapshot that another member is sending.
struct IncomingSnapshot {
  NodeId from;
  TransferId transfer = 0;
  EntryId last;  ///< the last entry whose effect is included

  bool operator==(const IncomingSnapshot&) const = default;
};

/// Stores a received state next to the current one, chunk by chunk. If it is destroyed before it is
/// finished, it removes the state, but may keep the chunks, so that the transfer can continue after a
/// restart. A finished state should stay unless it is discarded: the log may have accepted it. Thread: one.
class SnapshotSink {
 public:
  virtual ~SnapshotSink() = default;

  /// Returns the number of chunks that the sink contains because they were received before a restart. The
  /// next one is written next.
  [[nodiscard]] virtual std::uint64_t kept_chunks() const { return 0; }
  /// Adds the next chunk of the stream. Fails with kCorruption if it is not part of a snapshot, and with
  /// kMismatch if this belongs to another cluster or has a newer format. After an error, only discard() may
  /// be called.
  [[nodiscard]] virtual Result<void> write(std::string_view bytes) = 0;
  /// Ends the stream. Verifies that the state is complete, and makes it durable next to the current one.
  [[nodiscard]] virtual Result<SnapshotInfo> finish() = 0;
  /// Gives up the chunks and the state, which will not be installed. The sink must be destroyed afterwards.
  virtual void discard() {}
};

}  // namespace raft
