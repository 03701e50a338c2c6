#include "libkv/server/requests/leader_tracker.h"

namespace kv {

void LeaderTracker::on_status_changed(const raft::CoreStatus& status) {
  {
    std::lock_guard lock(mutex_);
    leads_ = status.role == raft::RoleName::kLeader;
    if (status.leader == leader_) return;
    if (status.leader) ++changes_;
    leader_ = status.leader;
    changed_at_ = Clock::now();
    leader_changed_.notify_all();
  }
  complete_transfers();
}

void LeaderTracker::await_leader(raft::NodeId target, TransferDone done) {
  const auto ticket = pending_requests_.add(
      [done = std::move(done)](const std::expected<std::monostate, RequestFailure>& result) {
        if (result) return done({});
        done(std::unexpected(result.error().error));
      });
  if (!ticket) return;
  {
    std::lock_guard lock(mutex_);
    transfers_.push_back({target, *ticket, Clock::now() + limit_});
  }
  complete_transfers();
}

void LeaderTracker::complete_transfers() {
  std::vector<std::pair<std::uint64_t, std::monostate>> completed;
  {
    std::lock_guard lock(mutex_);
    std::erase_if(transfers_, [&](const PendingTransfer& transfer) {
      if (transfer.target != leader_) return false;
      completed.emplace_back(transfer.ticket, std::monostate());
      return true;
    });
  }
  if (!completed.empty()) pending_requests_.answer(std::move(completed));
}

void LeaderTracker::on_tick(Clock::time_point now) {
  {
    std::lock_guard lock(mutex_);
    if (leads_ && ticked_at_ && now - *ticked_at_ > 2 * heartbeat_interval_) ++heartbeats_late_;
    ticked_at_ = now;
    std::erase_if(transfers_, [now](const PendingTransfer& transfer) { return transfer.until <= now; });
  }
  pending_requests_.expire(now, [](Clock::time_point) { return ServerError::kTransferTimeout; });
}

void LeaderTracker::wait_for_another(raft::NodeId self, std::chrono::milliseconds limit) {
  std::unique_lock lock(mutex_);
  leader_changed_.wait_for(lock, limit, [&] { return leader_ && leader_ != self; });
}

std::uint64_t LeaderTracker::changes() const {
  std::lock_guard lock(mutex_);
  return changes_;
}

std::uint64_t LeaderTracker::heartbeats_late() const {
  std::lock_guard lock(mutex_);
  return heartbeats_late_;
}

bool LeaderTracker::changed_since(Clock::time_point then) const {
  std::lock_guard lock(mutex_);
  return changed_at_ >= then;
}

}  // namespace kv
