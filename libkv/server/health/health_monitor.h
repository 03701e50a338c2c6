// Measures the disks and the links of a member, and logs when a condition begins and ends.
#pragma once

#include <atomic>
#include <chrono>
#include <ctime>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

#include "libkv/machine/alarm.h"
#include "libkv/server/health/condition.h"
#include "libkv/server/member_component.h"
#include "libkv/server/member_context.h"
#include "libraft/disk/write_behind.h"
#include "libraft/net/counters.h"

namespace kv {

/// A shorter election timeout does not lower the thresholds: ordinary disks and schedulers would exceed them.
inline constexpr std::chrono::milliseconds kHealthTimeoutMin{1000};

/// Decides when a part of a member or of its network counts as slow or broken, and when it has recovered.
/// Uses no clock: the caller passes the time and the measurements. Not thread-safe.
class ConditionTracker {
 public:
  using Time = std::chrono::steady_clock::time_point;
  using Duration = std::chrono::milliseconds;

  struct Link {
    raft::NodeId peer;
    bool connected = false;
    /// Changes as long as something arrives from the peer. Not set if this is unknown.
    std::optional<std::uint64_t> received = std::nullopt;
    Duration delay{};  ///< see raft::PeerCounters
    Duration entries_delay{};
    std::uint64_t second_processes = 0;
  };
  struct Observation {
    Time now;
    Duration log_delay{};  ///< see raft::DiskDelays
    Duration state_delay{};
    /// The processor time of the apply thread. An entry that takes long to compute is no hung disk, and a
    /// restart would only begin it again.
    std::chrono::nanoseconds state_work{};
    std::vector<Link> links;
    std::vector<Alarm> alarms;
    bool disks_are_full = false;  ///< see SpaceMonitor
    bool writes_wait = false;     ///< the state is written by another thread than the apply thread
  };
  struct Change {
    Condition condition;  ///< at its end: with its highest delay
    bool has_begun = false;
    Duration lasted{};  ///< at its end
  };

  /// `timeout` is the election timeout, from which the thresholds follow. A write that takes `hung_after` is
  /// not expected to end.
  ConditionTracker(Duration timeout, Duration hung_after) : timeout_(timeout), hung_after_(hung_after) {}

  /// Must be called several times in each `timeout`. Returns the conditions that have begun or ended.
  std::vector<Change> update(const Observation& observation);
  [[nodiscard]] std::vector<Condition> conditions() const;

 private:
  using Key = std::tuple<Condition::Kind, std::string, raft::NodeId>;
  struct Tracked {
    Condition condition;
    Time first_seen;
    Time last_seen;
    Duration highest{};
    bool has_begun = false;
  };
  /// When a value changed for the last time.
  struct LastChange {
    Duration unchanged_for(std::uint64_t current, Time now);

    std::optional<std::uint64_t> value;
    Time time;
  };

  std::vector<Condition> find_symptoms(const Observation& observation);
  [[nodiscard]] Duration begins_after(Condition::Kind kind) const;
  [[nodiscard]] Duration ends_after(Condition::Kind kind) const;

  const Duration timeout_;
  const Duration hung_after_;
  std::map<Key, Tracked> tracked_;
  std::optional<Observation> previous_;
  LastChange state_work_;
  std::map<raft::NodeId, LastChange> received_;
};

struct HealthMonitorOptions {
  std::chrono::milliseconds election_timeout{};
  std::chrono::milliseconds request_timeout{};
  /// These are called by the thread that steps the replica.
  std::function<raft::DiskDelays()> disk_delays;
  std::function<raft::TransportCounters()> peer_counters;  ///< may be null
  std::function<bool()> disks_are_full = nullptr;          ///< see SpaceMonitor; may be null
  const raft::WriteBehind* write_behind = nullptr;         ///< may be null
};

/// Works in the steps of the replica, which wait for no disk. Thread-safe.
class HealthMonitor final : public MemberComponent {
 public:
  /// Does not own `context`.
  HealthMonitor(HealthMonitorOptions options, MemberContext& context);

  /// Must be called by the apply thread before it does work.
  void on_apply_thread();
  /// The CPU time of the apply thread.
  [[nodiscard]] std::chrono::nanoseconds state_work() const;
  [[nodiscard]] std::vector<Condition> conditions(Clock::time_point now) const;
  /// Logs and counts a change, also of a condition that another component has found.
  void report(const ConditionTracker::Change& change);
  void report_outage(const ServingOutage& outage, bool has_begun);
  /// The number of conditions that have begun.
  [[nodiscard]] std::uint64_t count() const { return count_.load(std::memory_order_relaxed); }

  // MemberComponent
  void on_tick(Clock::time_point now) override;

 private:
  [[nodiscard]] ConditionTracker::Observation observe(Clock::time_point now) const;
  void report_begin(raft::LogLevel level, raft::LogFields fields, std::chrono::milliseconds delay,
                    std::string text);
  void report_end(raft::LogFields fields, std::chrono::milliseconds highest_delay,
                  std::chrono::milliseconds lasted);

  const HealthMonitorOptions options_;
  const std::chrono::milliseconds timeout_;
  const std::chrono::milliseconds hung_after_;
  MemberContext& context_;
  std::atomic<clockid_t> apply_clock_ = CLOCK_MONOTONIC;  // until the thread is known, it seems to work
  std::atomic<std::uint64_t> count_ = 0;
  Clock::time_point next_update_;  // only for on_tick()
  mutable std::mutex mutex_;       // guards the following members
  ConditionTracker tracker_;
  std::optional<Clock::time_point> updated_;
};

}  // namespace kv
