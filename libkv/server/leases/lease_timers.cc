#include "libkv/server/leases/lease_timers.h"

#include <algorithm>
#include <utility>

namespace kv {
namespace {

using std::chrono::seconds;

/// The time between two checkpoints, each for all leases that are due.
constexpr seconds kCheckpointPause{1};
/// Clients renew a lease several times within its TTL. If it was not renewed for three quarters of it, the
/// client has probably ended, and the lease gets its first checkpoint. Others follow after each tenth.
constexpr std::int64_t kFirstCheckpointPercent = 75;
constexpr std::int64_t kNextCheckpointPercent = 10;
/// A leader may be replaced before so much time has passed. So this many leases get their first checkpoint
/// immediately, and other ones in each term. This costs their clients a write when they renew them.
constexpr std::size_t kEarlyCheckpointsMax = 1000;

}  // namespace

void LeaseTimers::become_leader(raft::Term term, Time now, std::span<const LeaseInfo> leases) {
  become_follower();
  term_ = term;
  const Time at = active_time(now);
  const std::size_t first_early = leases.empty() ? 0 : term.value() * kEarlyCheckpointsMax % leases.size();
  for (std::size_t i = 0; i < leases.size(); ++i) {
    const LeaseInfo& info = leases[i];
    const std::int64_t left = info.remaining > 0 ? info.remaining : info.ttl;
    Lease lease{.ttl = info.ttl, .end = at + seconds(left) + options_.election_timeout, .logged = left};
    lease.has_checkpoint = info.remaining > 0;
    const bool is_early = (i + leases.size() - first_early) % leases.size() < kEarlyCheckpointsMax;
    schedule_checkpoint(info.id, lease,
                        lease.has_checkpoint ? part_of_ttl(lease, kNextCheckpointPercent)
                        : is_early           ? kCheckpointPause
                                             : part_of_ttl(lease, kFirstCheckpointPercent));
    put(info.id, lease);
  }
}

void LeaseTimers::become_follower() {
  term_.reset();
  leases_.clear();
  by_expiry_.clear();
  checkpoints_.clear();
  in_flight_.clear();
  revoke_allowance_ = 0;
}

void LeaseTimers::put(std::int64_t id, Lease lease) {
  by_expiry_.emplace(lease.end, id);
  leases_[id] = lease;
}

void LeaseTimers::granted(std::int64_t id, std::int64_t ttl, Time now) {
  if (!is_leader() || leases_.contains(id)) return;
  const Time at = active_time(now);
  Lease lease{.ttl = ttl, .end = at + seconds(ttl), .logged = ttl};
  schedule_checkpoint(id, lease, part_of_ttl(lease, kFirstCheckpointPercent));
  put(id, lease);
}

void LeaseTimers::ended(std::int64_t id) {
  in_flight_.erase(id);
  const auto found = leases_.find(id);
  if (found == leases_.end()) return;
  by_expiry_.erase({found->second.end, id});
  checkpoints_.erase({found->second.checkpoint, id});
  leases_.erase(found);
}

void LeaseTimers::checkpointed(const LeaseRemaining& remaining, Time now) {
  const auto found = leases_.find(remaining.lease);
  if (found == leases_.end()) return;
  Lease& lease = found->second;
  lease.has_checkpoint = remaining.seconds > 0;
  if (lease.has_checkpoint || std::exchange(lease.reset_requested, false)) return;
  // An earlier leader has renewed the lease, but this one became the leader before it had applied that entry.
  extend(remaining.lease, lease, active_time(now) + seconds(lease.ttl));
}

void LeaseTimers::extend(std::int64_t id, Lease& lease, Time end) {
  if (end <= lease.end) return;
  by_expiry_.erase({lease.end, id});
  lease.end = end;
  by_expiry_.emplace(end, id);
}

std::chrono::seconds LeaseTimers::part_of_ttl(const Lease& lease, std::int64_t percent) const {
  return std::clamp(seconds(lease.ttl * percent / 100), seconds(1),
                    std::max(options_.checkpoint_interval, seconds(1)));
}

/// The next checkpoint is due when `passed` less remains than the log says.
void LeaseTimers::schedule_checkpoint(std::int64_t id, Lease& lease, seconds passed) {
  cancel_checkpoint(id, lease);
  const seconds left = seconds(lease.logged) - passed;
  if (options_.checkpoint_interval.count() == 0 || left.count() <= 0) return;
  lease.checkpoint = lease.end - left;
  checkpoints_.emplace(lease.checkpoint, id);
}

void LeaseTimers::cancel_checkpoint(std::int64_t id, Lease& lease) {
  checkpoints_.erase({lease.checkpoint, id});
  lease.checkpoint = Time::max();
}

bool LeaseTimers::has_expired(const Lease& lease, Time now) const {
  return lease.revoke_proposed || lease.end <= std::min(active_time(now), expire_until_);
}

bool LeaseTimers::awaits_expiry(Time now) const {
  if (by_expiry_.empty()) return false;
  const Time first = by_expiry_.begin()->first;
  return expire_until_ < first && first <= active_time(now);
}

void LeaseTimers::requested(std::int64_t id, Time now) {
  const auto found = leases_.find(id);
  if (found == leases_.end() || has_expired(found->second, now)) return;
  extend(id, found->second, active_time(now) + seconds(found->second.ttl));
}

Renewal LeaseTimers::renew(std::int64_t id, Time asked, Time now) {
  if (!is_leader()) return Renewal::kNotLeader;
  const auto found = leases_.find(id);
  if (found == leases_.end()) return Renewal::kUnknown;
  Lease& lease = found->second;
  if (has_expired(lease, now)) {
    // It is revoked first, because the renewals of the client's other leases wait behind this one.
    if (!lease.revoke_proposed) {
      const Time first = by_expiry_.begin()->first - Time::duration(1);
      by_expiry_.erase({std::exchange(lease.end, first), id});
      by_expiry_.emplace(first, id);
    }
    return Renewal::kExpired;
  }
  if (lease.has_checkpoint) {
    // The log contains a lower TTL for this lease. Until a checkpoint has replaced it by the full TTL, a new
    // leader would let the lease expire too early. No other checkpoint of this lease may be proposed in the
    // meantime.
    lease.reset_requested = true;
    return Renewal::kNeedsCheckpoint;
  }
  extend(id, lease, asked + seconds(lease.ttl));
  lease.logged = lease.ttl;
  schedule_checkpoint(id, lease, part_of_ttl(lease, kFirstCheckpointPercent));
  return Renewal::kRenewed;
}

std::optional<std::int64_t> LeaseTimers::remaining(std::int64_t id, Time now) const {
  const auto found = leases_.find(id);
  if (!is_leader() || found == leases_.end()) return std::nullopt;
  const auto left = std::chrono::floor<seconds>(found->second.end - active_time(now));
  return std::max<std::int64_t>(left.count(), 0);
}

std::vector<std::int64_t> LeaseTimers::ids_by_expiry() const {
  std::vector<std::int64_t> ids(in_flight_.begin(), in_flight_.end());
  ids.reserve(leases_.size());
  for (const auto& [end, id] : by_expiry_) ids.push_back(id);
  return ids;
}

void LeaseTimers::update_clock(Time now) {
  if (last_tick_) {
    const auto passed = now - *last_tick_;
    if (passed > options_.gap_max) suspended_time_ += passed - options_.gap_max;
    revoke_allowance_ += std::chrono::duration<double>(passed).count() * options_.revokes_per_second;
    revoke_allowance_ = std::min(revoke_allowance_, static_cast<double>(options_.revokes_per_second) / 2);
  }
  last_tick_ = now;
}

LeaseTimers::Work LeaseTimers::tick(Time now) {
  update_clock(now);
  Work work;
  if (!is_leader()) return work;
  const Time at = active_time(now);
  while (!by_expiry_.empty() && by_expiry_.begin()->first <= std::min(at, expire_until_) &&
         revoke_allowance_ >= 1 && in_flight_.size() < options_.revokes_in_flight_max) {
    const std::int64_t id = by_expiry_.begin()->second;
    by_expiry_.erase(by_expiry_.begin());
    in_flight_.insert(id);
    leases_.at(id).revoke_proposed = true;
    revoke_allowance_ -= 1;
    work.expire.push_back({.lease = id, .term = *term_});
  }
  work.checkpoint = due_checkpoint(at);
  return work;
}

LeaseTimers::Time::duration LeaseTimers::time_to_deadline(Time now) const {
  Time first = by_expiry_.empty() ? Time::max() : by_expiry_.begin()->first;
  if (!checkpoints_.empty()) first = std::min(first, std::max(checkpoints_.begin()->first, next_checkpoint_));
  return first == Time::max() ? Time::duration::max() : first - active_time(now);
}

std::optional<LeaseCheckpointOp> LeaseTimers::due_checkpoint(Time now) {
  if (now < next_checkpoint_) return std::nullopt;
  LeaseCheckpointOp op{.term = *term_, .leases = {}};
  while (!checkpoints_.empty() && checkpoints_.begin()->first <= now &&
         op.leases.size() < options_.checkpoint_leases_max) {
    const std::int64_t id = checkpoints_.begin()->second;
    Lease& lease = leases_.at(id);
    if (lease.reset_requested || lease.end <= now) {
      cancel_checkpoint(id, lease);
      continue;
    }
    // Rounded up, so that it is at least 1 and never less than the actual time.
    lease.logged = std::chrono::ceil<seconds>(lease.end - now).count();
    lease.has_checkpoint = true;
    op.leases.push_back({.lease = id, .seconds = lease.logged});
    schedule_checkpoint(id, lease, part_of_ttl(lease, kNextCheckpointPercent));
  }
  if (op.leases.empty()) return std::nullopt;
  if (op.leases.size() < options_.checkpoint_leases_max) next_checkpoint_ = now + kCheckpointPause;
  return op;
}

/// Schedules the lease to be revoked again after a pause.
void LeaseTimers::failed(const LeaseExpireOp& op, Time now) {
  if (term_ != op.term || in_flight_.erase(op.lease) == 0) return;
  const auto found = leases_.find(op.lease);
  if (found == leases_.end()) return;
  found->second.end = std::max(found->second.end, active_time(now) + options_.retry_pause);
  by_expiry_.emplace(found->second.end, op.lease);
}

}  // namespace kv
