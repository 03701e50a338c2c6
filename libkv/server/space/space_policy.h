// Decides when the NOSPACE alarm is raised and disarmed, and when the database files should be rewritten.
// Uses no clock and no files: the caller passes the time and the sizes.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

namespace kv {

/// The default of etcd's option --quota-backend-bytes.
inline constexpr std::uint64_t kDefaultQuotaBytes = 2147483648;

/// The quota for a value of this option: 0 selects the default, and a negative value disables the quota.
constexpr std::optional<std::uint64_t> quota_of(std::int64_t option) {
  if (option < 0) return std::nullopt;
  return option == 0 ? kDefaultQuotaBytes : static_cast<std::uint64_t>(option);
}

/// Whether a write is allowed by the quota. Writes that do not add data always are (ETCD_API.md#quota).
constexpr bool fits_quota(std::optional<std::uint64_t> quota, std::uint64_t bytes_on_disk,
                          std::uint64_t cost) {
  return !quota || cost == 0 || bytes_on_disk + cost < *quota;
}

/// Whether it is time to warn that the database will soon reach the quota: at 80 %.
constexpr bool is_near_quota(std::uint64_t quota, std::uint64_t bytes_on_disk) {
  return bytes_on_disk > quota - quota / 5;
}

/// Not thread-safe.
class SpacePolicy {
 public:
  using Time = std::chrono::steady_clock::time_point;

  struct Observation {
    Time now;
    std::uint64_t bytes_on_disk = 0;
    std::uint64_t bytes_in_use = 0;
    std::int64_t revision = 0;
    std::int64_t compacted = 0;
    bool compacting = false;       ///< compacted records are still being deleted
    bool alarm_active = false;     ///< this member's NOSPACE alarm is active
    bool raised_by_quota = false;  ///< the alarm was raised because of the quota
    /// This member leads, and one that is down cannot disarm the alarm that it has raised.
    bool absent_member_has_alarm = false;
    std::uint64_t unused_bytes = 0;       ///< of the tables that were replaced, or are being written
    std::uint64_t free = UINT64_MAX;      ///< bytes on the disk
    std::uint64_t headroom = UINT64_MAX;  ///< see raft::budget
    std::uint64_t dead_bytes = 0;         ///< of bytes_on_disk: deleted, but not released yet
  };
  struct Advice {
    bool raise = false;
    bool clear = false;
    bool reclaim = false;
    bool clear_for_absent = false;
    bool remove_replaced = false;  ///< the reader that has kept replaced tables may have ended
    bool collect = false;          ///< do the regular work on the generations
  };

  explicit SpacePolicy(std::optional<std::uint64_t> quota) : quota_(quota) {}

  void set_quota(std::optional<std::uint64_t> quota) { quota_ = quota; }
  Advice evaluate(const Observation& observation);

  /// Whether rewriting the files can release space. This is the case once after each compaction, because only
  /// compactions delete much data.
  [[nodiscard]] bool reclaimable(std::int64_t compacted) const { return compacted != reclaimed_at_; }
  /// The files were rewritten after all records up to the revision `compacted` had been deleted.
  void reclaimed(std::int64_t compacted) {
    reclaimed_at_ = compacted;
    retry_with_free_.reset();
  }
  /// The disk, with `free` bytes, had no room for that. It is tried again with more space, or after the next
  /// compaction.
  void reclaim_postponed(std::int64_t compacted, std::uint64_t free);
  /// They could not be rewritten. It is tried again after a pause.
  void reclaim_failed(Time now);

 private:
  [[nodiscard]] bool has_much_unused_space(const Observation& observation) const;

  std::optional<std::uint64_t> quota_;
  /// The revision at which the alarm was raised; if it is disarmed manually, it is not raised again before
  /// the next write.
  std::int64_t raised_at_ = -1;
  std::optional<Time> fits_since_;  ///< since when the data has been small enough to disarm the alarm
  std::optional<Time> fits_for_absent_since_;  ///< the same for the alarm of a member that is down
  std::optional<Time> next_proposal_at_;       ///< no alarm is proposed before this time
  std::int64_t reclaimed_at_ = -1;             ///< the compacted revision when the files were last rewritten
  Time next_reclaim_;
  std::uint64_t allowed_at_reclaim_ = UINT64_MAX;  ///< the garbage that the last rewrite could leave
  std::optional<std::uint64_t> retry_with_free_;
  std::uint64_t unused_bytes_ = 0;
  Time next_removal_;  ///< of replaced tables, unless `unused_bytes_` changes before
};

}  // namespace kv
