#include "libkv/rpc/loop/timer_wheel.h"

#include <algorithm>

namespace kv::rpc {
namespace {

std::int64_t tick_at_or_after(Timer::Clock::time_point when) {
  return (std::chrono::ceil<std::chrono::milliseconds>(when.time_since_epoch()) + TimerWheel::kTick -
          std::chrono::milliseconds(1)) /
         TimerWheel::kTick;
}

std::int64_t tick_at_or_before(Timer::Clock::time_point when) {
  return std::chrono::floor<std::chrono::milliseconds>(when.time_since_epoch()) / TimerWheel::kTick;
}

}  // namespace

TimerWheel::TimerWheel() : last_tick_(tick_at_or_before(Clock::now())) {}

void TimerWheel::arm(Timer& timer, Clock::time_point when) {
  timer.disarm();
  timer.when_ = when;
  const std::int64_t tick = std::max(tick_at_or_after(when), last_tick_ + 1);
  slots_[static_cast<std::size_t>(tick) % kSlots].push_back(timer);
}

void TimerWheel::expire_slot(Slot& slot, Clock::time_point now) {
  // Callbacks may change the slot, so its timers are moved to a local list first.
  Slot taken;
  taken.swap(slot);
  while (!taken.empty()) {
    Timer& timer = taken.front();
    timer.disarm();
    if (timer.when_ <= now) {
      timer.on_timer();
    } else {
      slot.push_back(timer);
    }
  }
}

void TimerWheel::expire(Clock::time_point now) {
  const std::int64_t tick = tick_at_or_before(now);
  const std::int64_t first = std::max(last_tick_ + 1, tick - static_cast<std::int64_t>(kSlots) + 1);
  for (std::int64_t t = first; t <= tick; ++t) {
    last_tick_ = t;
    expire_slot(slots_[static_cast<std::size_t>(t) % kSlots], now);
  }
}

std::optional<TimerWheel::Clock::time_point> TimerWheel::next_wake() const {
  for (std::int64_t t = last_tick_ + 1; t <= last_tick_ + static_cast<std::int64_t>(kSlots); ++t) {
    if (!slots_[static_cast<std::size_t>(t) % kSlots].empty()) return Clock::time_point(t * kTick);
  }
  return std::nullopt;
}

}  // namespace kv::rpc
