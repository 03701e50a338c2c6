// Measures the disks and the links of a member, and logs when a condition begins and ends.
#pragma once

#include <atomic>
#include <ctime>
#include <functional>
#include <mutex>
#include <vector>

#include "libkv/server/health/condition_tracker.h"
#include "libkv/server/member_component.h"
#include "libkv/server/member_context.h"
#include "libraft/net/counters.h"

namespace kv {

struct HealthMonitorOptions {
  std::chrono::milliseconds election_timeout{};
  std::chrono::milliseconds request_timeout{};
  /// These are called on the raft thread.
  std::function<raft::DiskDelays()> disk_delays;
  std::function<raft::TransportCounters()> peer_counters;  ///< may be null
  std::function<bool()> disks_are_full = nullptr;          ///< see SpaceMonitor; may be null
};

/// Works on the raft thread, which writes to no disk. Thread-safe.
class HealthMonitor final : public MemberComponent {
 public:
  /// Does not own `context`.
  HealthMonitor(HealthMonitorOptions options, MemberContext& context);

  /// Must be called by the apply thread before it does work.
  void on_apply_thread();
  [[nodiscard]] std::vector<Condition> conditions(Clock::time_point now) const;
  /// The number of conditions that have begun.
  [[nodiscard]] std::uint64_t count() const { return count_.load(std::memory_order_relaxed); }

  // MemberComponent
  void on_tick(Clock::time_point now) override;

 private:
  [[nodiscard]] ConditionTracker::Observation observe(Clock::time_point now) const;
  void log(const ConditionTracker::Change& change) const;

  const HealthMonitorOptions options_;
  const std::chrono::milliseconds timeout_;
  const std::chrono::milliseconds hung_after_;
  MemberContext& context_;
  std::atomic<clockid_t> apply_clock_ = CLOCK_MONOTONIC;  // until the thread is known, it seems to work
  std::atomic<std::uint64_t> count_ = 0;
  Clock::time_point next_update_;  // only for the raft thread
  mutable std::mutex mutex_;       // guards the following members
  ConditionTracker tracker_;
  std::optional<Clock::time_point> updated_;
};

}  // namespace kv
