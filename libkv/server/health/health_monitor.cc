#include "libkv/server/health/health_monitor.h"

#include <pthread.h>

#include <algorithm>
#include <utility>

#include "libraft/base/units.h"

namespace kv {
namespace {

/// A shorter election timeout does not lower the thresholds: ordinary disks and schedulers would exceed them.
constexpr std::chrono::milliseconds kHealthTimeoutMin{1000};
constexpr int kUpdatesPerTimeout = 10;
/// A write or a thread counts as hung after this many request timeouts.
constexpr int kHungAfterRequests = 3;

}  // namespace

HealthMonitor::HealthMonitor(HealthMonitorOptions options, MemberContext& context)
    : options_(std::move(options)),
      timeout_(std::max(options_.election_timeout, kHealthTimeoutMin)),
      hung_after_(kHungAfterRequests * std::max(options_.request_timeout, timeout_)),
      context_(context),
      tracker_(timeout_, hung_after_) {}

void HealthMonitor::on_apply_thread() {
  clockid_t clock{};
  if (pthread_getcpuclockid(pthread_self(), &clock) == 0)
    apply_clock_.store(clock, std::memory_order_relaxed);
}

ConditionTracker::Observation HealthMonitor::observe(Clock::time_point now) const {
  const raft::DiskDelays disks = options_.disk_delays();
  timespec work{};
  clock_gettime(apply_clock_.load(std::memory_order_relaxed), &work);
  ConditionTracker::Observation observation{
      .now = now,
      .log_delay = disks.log,
      .state_delay = disks.state,
      .state_work = std::chrono::seconds(work.tv_sec) + std::chrono::nanoseconds(work.tv_nsec),
      .alarms = context_.alarms(),
      .disks_are_full = options_.disks_are_full && options_.disks_are_full()};
  const auto peers =
      options_.peer_counters ? options_.peer_counters().peers : std::vector<raft::PeerCounters>();
  for (const MemberInfo& member : context_.members()) {
    if (member.id == context_.self() || member.name.empty()) continue;  // without a name, it has never run
    auto& link = observation.links.emplace_back();
    link.peer = member.id;
    link.connected = context_.connected(member.id);
    const auto counters = std::ranges::find(peers, member.id, &raft::PeerCounters::peer);
    if (counters == peers.end()) continue;
    link.received = static_cast<std::uint64_t>(counters->bytes_received);
    link.second_processes = counters->second_processes;
    link.delay = std::chrono::milliseconds(counters->delay_us / 1000);
    link.entries_delay = std::chrono::milliseconds(counters->entries_delay_us / 1000);
  }
  return observation;
}

void HealthMonitor::on_tick(Clock::time_point now) {
  if (now < next_update_) return;
  next_update_ = now + timeout_ / kUpdatesPerTimeout;
  const ConditionTracker::Observation observation = observe(now);
  std::unique_lock lock(mutex_);
  updated_ = now;
  const std::vector<ConditionTracker::Change> changes = tracker_.update(observation);
  lock.unlock();
  for (const auto& change : changes) {
    if (change.has_begun) count_.fetch_add(1, std::memory_order_relaxed);
    log(change);
  }
}

void HealthMonitor::log(const ConditionTracker::Change& change) const {
  const Condition& condition = change.condition;
  raft::LogFields fields;
  for (auto& [name, value] : condition.labels()) fields.push_back({name, std::move(value)});
  if (!change.has_begun) {
    fields.push_back({"highest_delay", raft::format_duration(condition.delay)});
    fields.push_back({"lasted", raft::format_duration(change.lasted)});
    return context_.report(raft::LogLevel::kInfo, "condition-ended", fields);
  }
  fields.push_back({"delay", raft::format_duration(condition.delay)});
  fields.push_back({"msg", condition.text()});
  const bool is_error = condition.is_fatal() || condition.kind == Condition::Kind::kAlarm;
  context_.report(is_error ? raft::LogLevel::kError : raft::LogLevel::kWarning, "condition-began", fields);
}

std::vector<Condition> HealthMonitor::conditions(Clock::time_point now) const {
  const std::lock_guard lock(mutex_);
  std::vector<Condition> all = tracker_.conditions();
  const auto stalled = std::chrono::duration_cast<std::chrono::milliseconds>(now - updated_.value_or(now));
  if (stalled >= hung_after_) all.push_back({.kind = Condition::Kind::kRaftStalled, .delay = stalled});
  return all;
}

}  // namespace kv
