// Decides when the log is compacted, and how many entries are kept for members that have fallen behind (§7).
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <vector>

#include "libraft/core/types.h"
#include "libraft/replica/options.h"

namespace raft {

/// The entries that are kept for members that have installed a snapshot, or are receiving one.
struct NeededEntries {
  Index after;
  /// How much of the snapshot was sent. If the log grows faster than this, the member cannot catch up.
  std::uint64_t snapshot_bytes = 0;
};

/// Keeps track of the size of the log, in coarse pieces.
class CompactionPolicy {
 public:
  /// A log with the entries from `base` (exclusive) to `applied`, which have `bytes` payload bytes.
  CompactionPolicy(const CompactionOptions& options, Index base, Index applied, std::uint64_t bytes);

  /// Entries up to `last`, with `bytes` payload bytes, were passed to the state machine.
  void add_entries(Index last, std::size_t bytes);
  /// The disk has room for `bytes` payload bytes, and `ticks` have passed since the last call. A longer log
  /// is due when it grows, or when the shortage lasts.
  void set_room(std::uint64_t bytes, std::uint32_t ticks);
  /// Returns true if the log exceeds its limits, so that the state machine must be made durable before the
  /// log is compacted. After that it returns false until `compact` is called. If needed entries keep the log
  /// above its limits, it also returns false until the log has grown by an eighth of them.
  bool is_due(Index applied);
  /// The state machine is durable up to `synced`. Returns the entry up to which the log may be removed, if
  /// there is one; the newest entries are kept, and those that are `needed` or `retained`, up to a limit.
  /// If room is short, the newest entries are only kept for `readers`, which have those up to these indexes.
  /// If the shortage lasts, those that have not advanced since the last call do not count.
  std::optional<Index> compact(Index synced, const std::optional<NeededEntries>& needed,
                               const std::optional<RetainedEntries>& retained = std::nullopt,
                               std::vector<Index> readers = {});
  /// A snapshot has replaced all entries up to `base`.
  void reset(Index base);

 private:
  struct Piece {
    Index last;
    std::uint64_t bytes = 0;
  };

  [[nodiscard]] bool lacks_room() const { return room_ < options_.bytes && bytes_ >= room_; }
  [[nodiscard]] Index base_that_keeps(std::uint64_t bytes_max) const;
  void drop_to(Index base);

  const CompactionOptions options_;
  Index base_;
  std::deque<Piece> pieces_;  // ascending
  std::uint64_t bytes_ = 0;
  bool sync_requested_ = false;
  // The end of the log, and its payload bytes, after the last compaction.
  Index compacted_at_;
  std::uint64_t bytes_after_compaction_ = 0;
  std::uint64_t room_ = UINT64_MAX;
  std::uint64_t ticks_without_room_ = 0;
  bool grew_without_room_ = false;
  std::vector<Index> earlier_readers_;  // at the last compaction
};

}  // namespace raft
