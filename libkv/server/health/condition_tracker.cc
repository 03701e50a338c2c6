#include "libkv/server/health/condition_tracker.h"

#include <algorithm>
#include <utility>

namespace kv {
namespace {

ConditionTracker::Duration time_between(ConditionTracker::Time earlier, ConditionTracker::Time later) {
  return std::chrono::duration_cast<ConditionTracker::Duration>(later - earlier);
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
             observation.state_delay > previous.state_delay && state_idle >= hung_after_);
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

}  // namespace kv
