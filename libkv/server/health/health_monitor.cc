#include "libkv/server/health/health_monitor.h"

#include <pthread.h>

#include <algorithm>
#include <utility>

#include "libraft/base/units.h"

namespace kv {
namespace {

ConditionTracker::Duration time_between(ConditionTracker::Time earlier, ConditionTracker::Time later) {
  return std::chrono::duration_cast<ConditionTracker::Duration>(later - earlier);
}

constexpr int kUpdatesPerTimeout = 10;
/// A write or a thread counts as hung after this many request timeouts.
constexpr int kHungAfterRequests = 3;

raft::LogFields log_fields(const std::vector<std::pair<std::string_view, std::string>>& labels) {
  raft::LogFields fields;
  for (const auto& [name, value] : labels) fields.push_back({name, value});
  return fields;
}

}  // namespace

ConditionTracker::Duration ConditionTracker::LastChange::unchanged_for(std::uint64_t current, Time now) {
  if (std::exchange(value, current) != current) time = now;
  return time_between(time, now);
}

/// Returns what is wrong at this moment, however briefly.
std::vector<Condition> ConditionTracker::find_symptoms(const Observation& observation) {
  using enum Condition::Kind;
  const Time now = observation.now;
  const Observation previous = std::exchange(previous_, observation).value_or(observation);
  std::vector<Condition> found;
  if (const Duration pause = time_between(previous.now, now); pause >= timeout_) {
    found.push_back({.kind = kPaused, .delay = pause});
    received_.clear();  // nothing could arrive
  }
  const auto check_disk = [&](const char* disk, Duration delay, bool is_waiting) {
    if (delay > timeout_ / 10) found.push_back({.kind = kDiskSlow, .part = disk, .delay = delay});
    if (delay >= hung_after_ && is_waiting)
      found.push_back({.kind = kDiskHung, .part = disk, .delay = delay});
  };
  const Duration state_idle =
      state_work_.unchanged_for(static_cast<std::uint64_t>(observation.state_work.count()), now);
  check_disk("log", observation.log_delay, observation.log_delay > previous.log_delay);
  check_disk("state", observation.state_delay,
             observation.state_delay > previous.state_delay &&
                 (state_idle >= hung_after_ || observation.writes_wait));
  std::erase_if(received_, [&](const auto& one) {
    return std::ranges::count(observation.links, one.first, &Link::peer) == 0;
  });
  for (const Link& link : observation.links) {
    const auto add = [&](Condition::Kind kind, const char* direction, Duration delay) {
      found.push_back({.kind = kind, .part = direction, .member = link.peer, .delay = delay});
    };
    if (!link.connected) {
      add(kLinkDown, "to", {});
    } else if (link.delay >= timeout_ / 4) {
      add(kLinkSlow, "both", link.delay);
    } else if (link.entries_delay >= timeout_ / 2) {
      add(kLinkSlow, "to", link.entries_delay);
    }
    const auto before = std::ranges::find(previous.links, link.peer, &Link::peer);
    if (before != previous.links.end() && link.second_processes > before->second_processes)
      add(kSecondProcess, "", {});
    // Every version sends something once a second.
    const Duration silence =
        link.received ? received_[link.peer].unchanged_for(*link.received, now) : Duration();
    if (silence >= 2 * timeout_) add(kLinkDown, "from", silence);
  }
  for (const Alarm& alarm : observation.alarms)
    found.push_back({.kind = kAlarm, .part = std::string(name_of(alarm.type)), .member = alarm.member});
  if (observation.disks_are_full) found.push_back({.kind = kDisksFull});
  return found;
}

/// A link has to show a symptom for some time, because reconnects and single late responses are normal.
ConditionTracker::Duration ConditionTracker::begins_after(Condition::Kind kind) const {
  return kind == Condition::Kind::kLinkDown || kind == Condition::Kind::kLinkSlow ? timeout_ : Duration();
}

/// Delays vary, and should not fill the log with beginnings and ends.
ConditionTracker::Duration ConditionTracker::ends_after(Condition::Kind kind) const {
  if (kind == Condition::Kind::kSecondProcess) return 5 * timeout_;  // it is only seen when it connects
  return kind == Condition::Kind::kDiskSlow || kind == Condition::Kind::kLinkSlow ? 3 * timeout_ : Duration();
}

std::vector<ConditionTracker::Change> ConditionTracker::update(const Observation& observation) {
  const Time now = observation.now;
  std::vector<Change> changes;
  for (Condition& symptom : find_symptoms(observation)) {
    const auto [found, is_new] = tracked_.try_emplace(Key(symptom.kind, symptom.part, symptom.member));
    Tracked& tracked = found->second;
    if (is_new) tracked.first_seen = now;
    tracked.last_seen = now;
    const Duration lasted = time_between(tracked.first_seen, now);
    if (symptom.delay == Duration()) symptom.delay = lasted;
    tracked.highest = std::max(tracked.highest, symptom.delay);
    tracked.condition = std::move(symptom);
    if (tracked.has_begun || lasted < begins_after(tracked.condition.kind)) continue;
    tracked.has_begun = true;
    changes.push_back({.condition = tracked.condition, .has_begun = true});
  }
  std::erase_if(tracked_, [&](const auto& one) {
    const Tracked& tracked = one.second;
    if (tracked.last_seen == now) return false;
    if (!tracked.has_begun) return true;
    if (now - tracked.last_seen < ends_after(tracked.condition.kind)) return false;
    changes.push_back(
        {.condition = tracked.condition, .lasted = time_between(tracked.first_seen, tracked.last_seen)});
    changes.back().condition.delay = tracked.highest;
    return true;
  });
  return changes;
}

std::vector<Condition> ConditionTracker::conditions() const {
  std::vector<Condition> all;
  for (const auto& [key, tracked] : tracked_) {
    if (tracked.has_begun) all.push_back(tracked.condition);
  }
  return all;
}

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

std::chrono::nanoseconds HealthMonitor::state_work() const {
  timespec work{};
  clock_gettime(apply_clock_.load(std::memory_order_relaxed), &work);
  return std::chrono::seconds(work.tv_sec) + std::chrono::nanoseconds(work.tv_nsec);
}

ConditionTracker::Observation HealthMonitor::observe(Clock::time_point now) const {
  const raft::DiskDelays disks = options_.disk_delays();
  ConditionTracker::Observation observation{
      .now = now,
      .log_delay = disks.log,
      .state_delay = disks.state,
      .state_work = state_work(),
      .alarms = context_.alarms(),
      .disks_are_full = options_.disks_are_full && options_.disks_are_full(),
      .writes_wait = options_.write_behind != nullptr && !options_.write_behind->is_empty()};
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
  for (const auto& change : changes) report(change);
}

void HealthMonitor::report(const ConditionTracker::Change& change) {
  const Condition& condition = change.condition;
  if (!change.has_begun) return report_end(log_fields(condition.labels()), condition.delay, change.lasted);
  const bool is_error = condition.is_fatal() || condition.kind == Condition::Kind::kAlarm;
  report_begin(is_error ? raft::LogLevel::kError : raft::LogLevel::kWarning, log_fields(condition.labels()),
               condition.delay, condition.text());
}

void HealthMonitor::report_outage(const ServingOutage& outage, bool has_begun) {
  if (!has_begun) return report_end(log_fields(outage.labels()), outage.lasted, outage.lasted);
  report_begin(raft::LogLevel::kWarning, log_fields(outage.labels()), outage.lasted, outage.text());
}

void HealthMonitor::report_begin(raft::LogLevel level, raft::LogFields fields,
                                 std::chrono::milliseconds delay, std::string text) {
  count_.fetch_add(1, std::memory_order_relaxed);
  fields.push_back({"delay", raft::format_duration(delay)});
  fields.push_back({"msg", std::move(text)});
  context_.report(level, "condition-began", fields);
}

void HealthMonitor::report_end(raft::LogFields fields, std::chrono::milliseconds highest_delay,
                               std::chrono::milliseconds lasted) {
  fields.push_back({"highest_delay", raft::format_duration(highest_delay)});
  fields.push_back({"lasted", raft::format_duration(lasted)});
  context_.report(raft::LogLevel::kInfo, "condition-ended", fields);
}

std::vector<Condition> HealthMonitor::conditions(Clock::time_point now) const {
  const std::lock_guard lock(mutex_);
  std::vector<Condition> all = tracker_.conditions();
  const auto stalled = std::chrono::duration_cast<std::chrono::milliseconds>(now - updated_.value_or(now));
  if (stalled >= hung_after_) all.push_back({.kind = Condition::Kind::kRaftStalled, .delay = stalled});
  return all;
}

}  // namespace kv
