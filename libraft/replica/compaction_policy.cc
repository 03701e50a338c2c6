#include "libraft/replica/compaction_policy.h"

#include <algorithm>
#include <utility>

namespace raft {
namespace {

/// A piece has at least this many payload bytes or entries, so that a few pieces are enough for any log.
constexpr std::uint64_t kPieceBytesMax = 256U << 10U;
constexpr std::uint64_t kPieceEntries = 1024;

/// The log keeps needed entries at least until its payload bytes exceed their limit by this factor.
constexpr std::uint64_t kNeededBytesFactor = 4;
/// While needed entries keep the log above its limits, it must grow by this part of them before it is
/// compacted again.
constexpr std::uint64_t kGrowthDivisor = 8;
/// A log that does not grow keeps its entries during a shorter lack of room, such as that during a copy.
constexpr std::uint64_t kShortageTicks = 1000;
/// If room is short, a compaction leaves this part of it filled.
constexpr std::uint64_t kKeptRoomDivisor = 4;

/// At least 1, or a member with a tiny limit would sync its state again and again while it is idle.
std::uint64_t growth_for(std::uint64_t limit) {
  return std::max<std::uint64_t>(limit / kGrowthDivisor, 1);
}

}  // namespace

CompactionPolicy::CompactionPolicy(const CompactionOptions& options, Index base, Index applied,
                                   std::uint64_t bytes)
    : options_(options), base_(base) {
  if (applied > base) add_entries(applied, bytes);
}

void CompactionPolicy::add_entries(Index last, std::size_t bytes) {
  bytes_ += bytes;
  const Index before = pieces_.size() < 2 ? base_ : pieces_[pieces_.size() - 2].last;
  const bool full = pieces_.empty() || pieces_.back().bytes >= kPieceBytesMax ||
                    pieces_.back().last - before > std::min(kPieceEntries - 1, options_.keep_entries);
  if (full) pieces_.push_back({last, 0});
  pieces_.back().last = last;
  pieces_.back().bytes += bytes;
  grew_without_room_ = lacks_room() && bytes_ >= bytes_after_compaction_ + room_ / kGrowthDivisor;
}

void CompactionPolicy::set_room(std::uint64_t bytes, std::uint32_t ticks) {
  room_ = bytes;
  ticks_without_room_ = lacks_room() ? ticks_without_room_ + ticks : 0;
}

bool CompactionPolicy::is_due(Index applied) {
  if (sync_requested_ || applied <= base_) return false;
  const bool above_limits = applied - base_ >= options_.entries || bytes_ >= options_.bytes;
  const bool has_grown = applied >= compacted_at_ + growth_for(options_.entries) ||
                         bytes_ >= bytes_after_compaction_ + growth_for(options_.bytes);
  sync_requested_ = (above_limits && has_grown) ||
                    (lacks_room() && (grew_without_room_ || ticks_without_room_ >= kShortageTicks));
  return sync_requested_;
}

Index CompactionPolicy::base_that_keeps(std::uint64_t bytes_max) const {
  const Index newest = pieces_.back().last;
  std::uint64_t kept = 0;
  Index new_base = newest;
  for (auto piece = pieces_.rbegin(); piece != pieces_.rend(); ++piece) {
    const Index first = std::next(piece) == pieces_.rend() ? base_ : std::next(piece)->last;
    kept += piece->bytes;
    if (kept > bytes_max || newest - first > options_.keep_entries) break;
    new_base = first;
  }
  return new_base;
}

std::optional<Index> CompactionPolicy::compact(Index synced, const std::optional<NeededEntries>& needed,
                                               const std::optional<RetainedEntries>& retained,
                                               std::vector<Index> readers) {
  sync_requested_ = grew_without_room_ = false;
  const bool shortage_lasts = std::exchange(ticks_without_room_, 0) >= kShortageTicks;
  if (retained) readers.push_back(retained->after);
  const std::vector<Index> earlier = std::exchange(earlier_readers_, readers);
  if (pieces_.empty()) return std::nullopt;
  const Index newest = pieces_.back().last;
  const Index usual_base = base_that_keeps(options_.keep_bytes);
  Index new_base = usual_base;
  if (room_ < options_.bytes) {
    new_base = std::max(usual_base, base_that_keeps(room_ / kKeptRoomDivisor));
    for (const Index reader : readers) {
      const bool has_stalled = shortage_lasts && std::ranges::count(earlier, reader) > 0;
      if (reader >= usual_base && !has_stalled) new_base = std::min(new_base, reader);
    }
  }
  new_base = std::min(new_base, synced);
  const bool keeps_needed = needed && needed->after >= base_ &&
                            (bytes_ / kNeededBytesFactor < options_.bytes || bytes_ < needed->snapshot_bytes);
  if (keeps_needed) new_base = std::min(new_base, needed->after);
  if (retained && retained->after >= base_ && bytes_ < retained->bytes_max)
    new_base = std::min(new_base, retained->after);
  const bool compacts = new_base > base_;
  if (compacts) drop_to(new_base);
  compacted_at_ = newest;
  bytes_after_compaction_ = bytes_;
  return compacts ? std::optional(new_base) : std::nullopt;
}

void CompactionPolicy::drop_to(Index base) {
  base_ = base;
  while (!pieces_.empty() && pieces_.front().last <= base) {
    bytes_ -= pieces_.front().bytes;
    pieces_.pop_front();
  }
}

void CompactionPolicy::reset(Index base) {
  drop_to(base);
  sync_requested_ = false;
}

}  // namespace raft
