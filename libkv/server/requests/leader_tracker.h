// Keeps track of the current leader, and of requests that wait for another one.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <mutex>
#include <optional>
#include <utility>
#include <vector>

#include "libkv/server/member_component.h"
#include "libkv/server/server.h"

namespace kv {

/// Thread-safe. Callbacks run without the lock.
class LeaderTracker final : public MemberComponent {
 public:
  /// `limit` is the time after which a request for another leader fails.
  LeaderTracker(Clock::duration limit, Clock::duration heartbeat_interval)
      : limit_(limit), heartbeat_interval_(heartbeat_interval) {}

  /// Calls `done` when `target` is the leader. Fails with kTransferTimeout if this takes too long.
  void await_leader(raft::NodeId target, TransferDone done);
  // MemberComponent
  void on_status_changed(const raft::CoreStatus& status) override;
  void on_tick(Clock::time_point now) override;
  void fail_requests() override;

  /// Blocks until a member other than `self` is the leader, but no longer than `limit`.
  void wait_for_another(raft::NodeId self, std::chrono::milliseconds limit);

  /// How often a new leader was found.
  [[nodiscard]] std::uint64_t changes() const { return changes_; }
  [[nodiscard]] bool changed_since(Clock::time_point then) const;
  /// How often this member, as the leader, was delayed by more than two heartbeat intervals.
  [[nodiscard]] std::uint64_t heartbeats_late() const { return heartbeats_late_; }

 private:
  struct PendingTransfer {
    raft::NodeId target;
    TransferDone done;
    Clock::time_point until;
  };

  void complete_transfers(Clock::time_point now = {});

  const Clock::duration limit_;
  const Clock::duration heartbeat_interval_;
  raft::Term counted_term_;
  std::atomic<std::uint64_t> changes_ = 0;
  std::atomic<std::uint64_t> heartbeats_late_ = 0;
  mutable std::mutex mutex_;  // guards the following members
  std::condition_variable leader_changed_;
  std::optional<raft::NodeId> leader_;
  Clock::time_point changed_at_;
  bool leads_ = false;
  bool is_stopped_ = false;
  std::optional<Clock::time_point> ticked_at_;
  std::vector<PendingTransfer> transfers_;
};

}  // namespace kv
