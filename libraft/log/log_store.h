// The durable log and hard state of one member (see FORMAT.md in this folder).
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "libraft/base/result.h"
#include "libraft/core/membership.h"
#include "libraft/core/types.h"
#include "libraft/export.h"

namespace leveldb {
class Env;
}

namespace raft {

/// Everything that one append makes durable, atomically and with a single sync. Absent parts remain
/// unchanged.
struct LogBatch {
  std::optional<HardState> hard_state;
  /// Contiguous. If the log already contains an entry with the first index, this entry and all later ones are
  /// replaced (§5.3).
  std::vector<Entry> entries;
  /// The commit index. It is stored with the other parts, but is usually not worth a write of its own.
  std::optional<Index> commit;
  bool commit_alone = false;  ///< store the commit index even if there are no other parts
  /// Replaces what the log remembers about the voters. It comes with one of the other parts. With a log that
  /// does not keep it, a member forgets at a restart what it knows about reverted disks.
  std::optional<StoredProgress> stored = {};

  [[nodiscard]] bool empty() const { return !hard_state && entries.empty() && !commit_alone; }
};

/// The content of a log when it was opened.
struct LogState {
  HardState hard_state;
  EntryId base;  ///< the entry before the first one in the log; in a new log, LogOptions::first_base
  Index last;    ///< base.index if the log is empty
  /// The entries up to here were committed when they were last written, so they can be applied without a
  /// leader. At least base.index.
  Index commit;
  std::vector<TermRun> runs;  ///< where each term begins, in ascending order; empty if the log is empty
  std::vector<Configuration> configurations;  ///< the configuration entries of the log, in ascending order
  std::uint64_t payload_bytes = 0;
  std::uint64_t newest_time = 0;            ///< Entry::time of the last entry; 0 if the log is empty
  std::vector<TermStart> term_starts = {};  ///< those that were kept, followed by those of the entries
  StoredProgress stored = {};
};

class DescriptorWait;

/// Stores the log entries and the hard state of one member. Threads: one writer thread calls append and
/// truncate_prefix; read may be called by any thread.
class LogStore {
 public:
  virtual ~LogStore() = default;

  /// The content of the log when it was opened.
  [[nodiscard]] virtual const LogState& initial_state() const = 0;

  /// Writes and syncs `batch`. Every error is final: all later writes fail as well, because a failed fsync
  /// must not be retried, and the node must stop taking part in the cluster.
  [[nodiscard]] virtual Result<void> append(const LogBatch& batch) = 0;

  /// Returns the entries from `first` to `last`. Stops earlier if their payloads would exceed `bytes_max`,
  /// but returns at least one entry. Verifies the checksum, the index and the hash chain of each entry.
  /// Requires base < first <= last <= last entry.
  [[nodiscard]] virtual Result<std::vector<Entry>> read(Index first, Index last,
                                                        std::size_t bytes_max) const = 0;

  /// Removes all entries up to and including `base`. The state machine must have applied them and made the
  /// result durable. If `base` is not an entry of this log, because a snapshot was received from another
  /// member, the whole log is removed.
  [[nodiscard]] virtual Result<void> truncate_prefix(EntryId base) = 0;

  /// Called by the writer thread before truncate_prefix. Durably replaces what the log remembers of the terms
  /// up to its new base. With a log that does not keep them, a member may not notice that a snapshot lacks
  /// entries which it has committed.
  [[nodiscard]] virtual Result<void> keep_term_starts(const std::vector<TermStart>& /*starts*/) { return {}; }

  /// Lets a Driver that stops end the wait of a write for a file descriptor. Other logs need not override it.
  [[nodiscard]] virtual DescriptorWait* descriptor_wait() const { return nullptr; }
};

struct LogOptions {
  leveldb::Env* env = nullptr;  ///< not owned; null: the log creates its own (libraft/disk/disk_env.h)
  std::string path;             ///< <data-dir>/wal
  /// The entry before the first one of a new log. The initial members of a cluster use {1, 1}: entry 1 stands
  /// for the creation of the cluster and is in no log, so that a member that joins later, with an empty log,
  /// is always sent a snapshot.
  EntryId first_base;
  /// A new segment is begun when the newest one has this size in bytes; at most 128 MiB are used. The newest
  /// one is also in memory. Segments are removed as a whole, when all of their entries are truncated.
  std::size_t file_bytes = 8U << 20U;
  /// Called with the duration of each append, on the writer thread. May be empty.
  std::function<void(std::chrono::nanoseconds)> appended;
  /// Whether segments are created and removed on a thread of the log. Otherwise the background thread of
  /// `env` does it, and the newest segment keeps growing in memory while that thread compacts another
  /// database.
  bool has_segment_thread = false;
  /// Called before a read or a write returns an error, on the thread of that call. May be empty.
  std::function<void()> failed = nullptr;
};

/// Opens the log, or creates it if there is none. Removes an incomplete last write, which was never
/// acknowledged. Any other damage is reported as kCorruption with its location, and nothing is changed.
/// A log in an older format is converted (FORMAT.md).
RAFT_EXPORT Result<std::unique_ptr<LogStore>> open_log_store(const LogOptions& options);

}  // namespace raft
