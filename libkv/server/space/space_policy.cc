#include "libkv/server/space/space_policy.h"

#include <algorithm>
#include <utility>

#include "libraft/disk/budget.h"

namespace kv {
namespace {

/// The alarm is disarmed when a tenth of the quota has been free for some time. Otherwise it could be raised
/// and disarmed with every write.
constexpr std::uint64_t kFreeShare = 10;
constexpr std::chrono::seconds kFitsFor{2};
/// The minimum time between proposals, so that they do not accumulate while there is no leader.
constexpr std::chrono::seconds kQuotaAlarmInterval{2};

/// The files are rewritten if they contain at least this much unused space, and at least as much as live
/// data.
constexpr std::uint64_t kUnusedBytesMin = 64U << 20U;
/// The pauses before files are rewritten again after a failure, and between attempts to remove replaced ones.
constexpr std::chrono::seconds kReclaimRetryInterval{30};
constexpr std::chrono::seconds kRemovalInterval{3};

}  // namespace

/// Whether the files contain much unused space. The size of the live data is only an estimate, without
/// compression and the overhead of the files, so small differences are ignored.
bool SpacePolicy::has_much_unused_space(const Observation& observation) const {
  const std::uint64_t unused = observation.bytes_on_disk > observation.bytes_in_use
                                   ? observation.bytes_on_disk - observation.bytes_in_use
                                   : 0;
  if (unused > std::max(kUnusedBytesMin, observation.bytes_in_use)) return true;
  if (unused > raft::budget::garbage_max(observation.headroom)) return true;
  const bool is_nearly_full = quota_ && observation.bytes_on_disk > *quota_ - *quota_ / kFreeShare;
  return is_nearly_full && unused > *quota_ / kFreeShare;
}

void SpacePolicy::reclaim_failed(Time now) {
  next_reclaim_ = now + kReclaimRetryInterval;
}

void SpacePolicy::reclaim_postponed(std::int64_t compacted, std::uint64_t free) {
  reclaimed_at_ = compacted;
  retry_with_free_ = free + raft::budget::kSmallBytes;
}

SpacePolicy::Advice SpacePolicy::evaluate(const Observation& observation) {
  Advice advice;
  const std::uint64_t allowed = raft::budget::garbage_max(observation.headroom);
  const bool has_become_full = observation.headroom == 0 && allowed < allowed_at_reclaim_;
  const bool has_more_room = retry_with_free_ && observation.free >= *retry_with_free_;
  const bool may_gain = reclaimable(observation.compacted) || has_become_full || has_more_room;
  advice.reclaim = !observation.compacting && may_gain && observation.now >= next_reclaim_ &&
                   has_much_unused_space(observation);
  if (advice.reclaim) allowed_at_reclaim_ = allowed;
  advice.collect = observation.now >= next_reclaim_;
  // As long as LevelDB writes tables, it removes the replaced ones by itself.
  const bool is_idle = std::exchange(unused_bytes_, observation.unused_bytes) == observation.unused_bytes;
  advice.remove_replaced = is_idle && unused_bytes_ > 0 && observation.now >= next_removal_;
  if (!is_idle || advice.remove_replaced) next_removal_ = observation.now + kRemovalInterval;
  const bool has_free_space = !quota_ || observation.bytes_on_disk <= *quota_ - *quota_ / kFreeShare;
  if (!observation.alarm_active || !has_free_space) fits_since_.reset();
  if (observation.alarm_active && has_free_space && !fits_since_) fits_since_ = observation.now;
  // All members store the same data. If the other one has no room when it returns, it raises its alarm again.
  const bool fits_for_absent = observation.absent_member_has_alarm && has_free_space;
  if (!fits_for_absent) fits_for_absent_since_.reset();
  if (fits_for_absent && !fits_for_absent_since_) fits_for_absent_since_ = observation.now;
  if (next_proposal_at_ && observation.now < *next_proposal_at_) return advice;
  if (!observation.alarm_active && quota_ && observation.bytes_on_disk >= *quota_ + observation.dead_bytes &&
      observation.revision != raised_at_) {
    advice.raise = true;
    raised_at_ = observation.revision;
  }
  if (observation.raised_by_quota && fits_since_ && observation.now - *fits_since_ >= kFitsFor)
    advice.clear = true;
  advice.clear_for_absent = fits_for_absent_since_ && observation.now - *fits_for_absent_since_ >= kFitsFor;
  if (advice.raise || advice.clear || advice.clear_for_absent)
    next_proposal_at_ = observation.now + kQuotaAlarmInterval;
  return advice;
}

}  // namespace kv
