// Timers with constant cost, for the deadlines of many calls. Most of them are removed before they expire.
#pragma once

#include <array>
#include <boost/intrusive/list.hpp>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>

namespace kv::rpc {

/// Calls on_timer() at a certain time, unless it is disarmed before. Timers are started with Loop::arm().
/// Used on the event loop's thread only, including the destruction of an armed timer.
class Timer
    : public boost::intrusive::list_base_hook<boost::intrusive::link_mode<boost::intrusive::auto_unlink>> {
 public:
  using Clock = std::chrono::steady_clock;

  Timer() = default;
  Timer(const Timer&) = delete;
  Timer& operator=(const Timer&) = delete;
  virtual ~Timer() = default;

  virtual void on_timer() = 0;

  void disarm() { unlink(); }
  [[nodiscard]] bool armed() const { return is_linked(); }

 private:
  friend class TimerWheel;  // sets when_

  Clock::time_point when_;
};

/// A timer that calls a function.
class CallbackTimer final : public Timer {
 public:
  explicit CallbackTimer(std::function<void()> callback) : callback_(std::move(callback)) {}
  void on_timer() override { callback_(); }

 private:
  std::function<void()> callback_;
};

/// A hashed timing wheel. Expiry times are rounded up to kTick.
class TimerWheel {
 public:
  using Clock = Timer::Clock;
  static constexpr std::chrono::milliseconds kTick{4};
  static constexpr std::size_t kSlots = 1024;

  TimerWheel();

  void arm(Timer& timer, Clock::time_point when);
  /// Calls on_timer() of all expired timers. It may arm and disarm any timer.
  void expire(Clock::time_point now);
  /// The time of the next call of expire(), or nothing if no timer is armed. It may be earlier than
  /// necessary, but never later.
  [[nodiscard]] std::optional<Clock::time_point> next_wake() const;

 private:
  using Slot = boost::intrusive::list<Timer, boost::intrusive::constant_time_size<false>>;
  static void expire_slot(Slot& slot, Clock::time_point now);

  std::array<Slot, kSlots> slots_;
  std::int64_t last_tick_;  // the last tick that expire() has processed
};

}  // namespace kv::rpc
