// The disk budget: decides, before work begins, whether it may take space. Committed work never asks
// (libraft/disk/README.md#disk-space). Pure functions; all sizes are in bytes.
#pragma once

#include <algorithm>
#include <cstdint>

namespace raft::budget {

/// For the writes that are under way when a member notices that space has run short.
inline constexpr std::uint64_t kMarginBytes = 8U << 20U;
/// What a few small files need, such as those of an empty database.
inline constexpr std::uint64_t kSmallBytes = 1U << 20U;
inline constexpr std::uint64_t kWorkInodes = 16;
/// The default of DiskOptions::reserve_bytes: enough to write a write buffer to a table, and to restart.
inline constexpr std::uint64_t kBaseBytes = 16U << 20U;
/// Generations are not merged beyond this size.
inline constexpr std::uint64_t kCopyBytesMax = 64U << 20U;
/// Few compactions of LevelDB rewrite more than this. It merges the newest tables when there are four of
/// them, together with the older ones that overlap them.
inline constexpr std::uint64_t kCompactionBytesMax = 384U << 20U;
/// Files that only save time, such as the saved index, are written if work of this size would still fit.
inline constexpr std::uint64_t kRoomForCaches = kBaseBytes + kCopyBytesMax;
/// With this much free space, requests are admitted without an estimate of their size.
inline constexpr std::uint64_t kPlentyBytes = 4ULL << 30U;

/// The files that have to be copied before their space can be released.
struct Stored {
  std::uint64_t largest_part = 0;  ///< the largest generation or segment
  std::uint64_t root_tables = 0;   ///< which LevelDB compacts whenever it likes
};

/// The reserve: with less free space, clients may not add data.
constexpr std::uint64_t reserve(const Stored& stored, std::uint64_t base = kBaseBytes) {
  return base + kMarginBytes + std::min(stored.largest_part, kCopyBytesMax) +
         std::min(stored.root_tables, kCompactionBytesMax);
}

/// The free space below which a member warns.
constexpr std::uint64_t warning_level(std::uint64_t reserved, std::uint64_t disk_size) {
  return reserved + std::min<std::uint64_t>(1U << 30U, disk_size / 10);
}

/// What clients may still fill. `lent` is the space that a copy takes until its source is removed. The
/// reserve includes that, so a copy does not make writes fail.
constexpr std::uint64_t headroom(std::uint64_t free, std::uint64_t reserved, std::uint64_t lent = 0) {
  const std::uint64_t for_copies = reserved - std::min(reserved, reserve({}));
  return free - std::min(free, reserved - std::min(lent, for_copies));
}

/// The free space that work needs which can wait and writes `bytes`. It may use the reserve, except for a
/// margin, because it releases space in the end.
constexpr std::uint64_t needed_for_work(std::uint64_t bytes) {
  return bytes + std::min(kMarginBytes, kSmallBytes + bytes);
}

/// The free space that a request needs. Data is written to the Raft log, to a log file of the state and to a
/// table, and other members admit requests meanwhile. Tombstones are not in the Raft log.
constexpr std::uint64_t needed_for_request(std::uint64_t data, std::uint64_t tombstones) {
  return 4 * data + 2 * tombstones;
}

/// How much space deleted data may keep: no more than is left for new data.
constexpr std::uint64_t garbage_max(std::uint64_t headroom_bytes) {
  return std::max(headroom_bytes, kSmallBytes);
}

/// The same for the applied entries of the Raft log. Before these are removed, the state is written to a
/// table, so there is no limit if its disk has no room for one.
constexpr std::uint64_t log_bytes_max(std::uint64_t log_headroom, bool can_flush) {
  return can_flush ? std::max(log_headroom, 4 * kSmallBytes) : UINT64_MAX;
}

/// How much one file may hold only to make syncs faster: by preallocation, or by a gradual release.
constexpr std::uint64_t slack(std::uint64_t free) {
  return free / 32;
}

}  // namespace raft::budget
