#include "libkv/server/requests/leader_tracker.h"

#include <utility>

namespace kv {

void LeaderTracker::on_status_changed(const raft::CoreStatus& status) {
  {
    std::lock_guard lock(mutex_);
    leads_ = status.role == raft::RoleName::kLeader;
    if (status.leader == leader_) return;
    // A follower that has only missed some heartbeats finds the same leader again, in the same term.
    if (status.leader && std::exchange(counted_term_, status.term) != status.term) ++changes_;
    leader_ = status.leader;
    changed_at_ = Clock::now();
    leader_changed_.notify_all();
  }
  complete_transfers();
}

void LeaderTracker::await_leader(raft::NodeId target, TransferDone done) {
  {
    std::lock_guard lock(mutex_);
    transfers_.push_back({target, std::move(done), Clock::now() + limit_});
  }
  complete_transfers();
}

void LeaderTracker::complete_transfers(Clock::time_point now) {
  std::unique_lock lock(mutex_);
  const auto leader = is_stopped_ ? std::nullopt : leader_;
  const auto failure = std::unexpected(is_stopped_ ? ServerError::kStopped : ServerError::kTransferTimeout);
  std::vector<PendingTransfer> ended;
  std::erase_if(transfers_, [&](const PendingTransfer& one) {
    const bool ends = is_stopped_ || one.target == leader || one.until <= now;
    if (ends) ended.push_back(one);
    return ends;
  });
  lock.unlock();
  for (const PendingTransfer& one : ended) one.target == leader ? one.done({}) : one.done(failure);
}

void LeaderTracker::on_tick(Clock::time_point now) {
  complete_transfers(now);
  std::lock_guard lock(mutex_);
  if (leads_ && ticked_at_ && now - *ticked_at_ > 2 * heartbeat_interval_) ++heartbeats_late_;
  ticked_at_ = now;
}

void LeaderTracker::fail_requests() {
  {
    std::lock_guard lock(mutex_);
    is_stopped_ = true;
  }
  complete_transfers();
}

void LeaderTracker::wait_for_another(raft::NodeId self, std::chrono::milliseconds limit) {
  std::unique_lock lock(mutex_);
  leader_changed_.wait_for(lock, limit, [&] { return leader_ && leader_ != self; });
}

bool LeaderTracker::changed_since(Clock::time_point then) const {
  std::lock_guard lock(mutex_);
  return changed_at_ >= then;
}

}  // namespace kv
