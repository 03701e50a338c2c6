// Timers without allocations, for the deadlines of many calls. Most of them are removed before they expire.
#pragma once

#include <algorithm>
#include <boost/intrusive/set.hpp>
#include <chrono>
#include <functional>
#include <optional>

namespace kv::rpc {

/// Calls on_timer() at a certain time, unless it is disarmed before. Timers are started with Loop::arm().
/// Used on the event loop's thread only, including the destruction of an armed timer.
class Timer
    : public boost::intrusive::set_base_hook<boost::intrusive::link_mode<boost::intrusive::auto_unlink>> {
 public:
  using Clock = std::chrono::steady_clock;

  Timer() = default;
  Timer(const Timer&) = delete;
  Timer& operator=(const Timer&) = delete;
  virtual ~Timer() = default;

  virtual void on_timer() = 0;

  void disarm() { unlink(); }
  [[nodiscard]] bool armed() const { return is_linked(); }
  bool operator<(const Timer& other) const { return when_ < other.when_; }

 private:
  friend class Timers;  // sets when_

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

/// The armed timers, in the order in which they expire.
class Timers {
 public:
  using Clock = Timer::Clock;
  using Ticks = std::chrono::duration<Clock::rep, std::ratio<4, 1000>>;

  void arm(Timer& timer, Clock::time_point when) {
    timer.disarm();
    timer.when_ = std::max(when, expired_until_ + Clock::duration(1));  // so that expire() ends
    armed_.insert(armed_.end(), timer);                                 // most calls have the same timeout
  }

  /// Calls on_timer() of all expired timers. It may arm and disarm any timer.
  void expire(Clock::time_point now) {
    expired_until_ = now;
    while (!armed_.empty() && armed_.begin()->when_ <= now) {
      Timer& timer = *armed_.begin();
      timer.disarm();
      timer.on_timer();
    }
  }

  /// The time of the next call of expire(), or nothing if no timer is armed. It is rounded up to a tick, so
  /// that many timers need one wake-up.
  [[nodiscard]] std::optional<Clock::time_point> next_wake() const {
    if (armed_.empty()) return std::nullopt;
    return std::chrono::ceil<Ticks>(armed_.begin()->when_);
  }

 private:
  boost::intrusive::multiset<Timer, boost::intrusive::constant_time_size<false>> armed_;
  Clock::time_point expired_until_;
};

}  // namespace kv::rpc
