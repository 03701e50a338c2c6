// The virtual clock, and the events that are due at later times.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <utility>
#include <vector>

namespace sim {

/// Microseconds of virtual time since the simulation began.
using Micros = std::uint64_t;
inline constexpr Micros kMillisecond = 1000;
inline constexpr Micros kSecond = 1000 * kMillisecond;

inline Micros micros_of(std::chrono::nanoseconds duration) {
  return static_cast<Micros>(std::chrono::ceil<std::chrono::microseconds>(duration).count());
}

/// Events that are due at the same time run in the order in which they were added.
class EventQueue {
 public:
  using Event = std::function<void()>;

  [[nodiscard]] Micros now() const { return now_; }
  [[nodiscard]] std::uint64_t event_count() const { return event_count_; }

  void after(Micros delay, Event event) {
    if (free_places_.empty()) {
      free_places_.push_back(events_.size());
      events_.emplace_back();
    }
    events_[free_places_.back()] = std::move(event);
    heap_.push_back({now_ + delay, number_++, free_places_.back()});
    free_places_.pop_back();
    std::push_heap(heap_.begin(), heap_.end());
  }

  /// Runs the next event and returns true. If no event is due until `limit`, sets the clock to `limit` and
  /// returns false.
  bool run_next(Micros limit) {
    if (heap_.empty() || heap_.front().when > limit) {
      now_ = std::max(now_, limit);
      return false;
    }
    std::pop_heap(heap_.begin(), heap_.end());
    const ScheduledEvent due = heap_.back();
    heap_.pop_back();
    now_ = due.when;
    ++event_count_;
    const Event event = std::move(events_[due.place]);
    free_places_.push_back(due.place);
    event();
    return true;
  }

 private:
  struct ScheduledEvent {
    Micros when;
    std::uint64_t number;
    std::size_t place;  // in events_, so that the heap has less to move

    /// Reversed, because std::push_heap keeps the largest element at the front, and the earliest event must
    /// be there.
    bool operator<(const ScheduledEvent& other) const {
      return when != other.when ? when > other.when : number > other.number;
    }
  };

  std::vector<ScheduledEvent> heap_;
  std::vector<Event> events_;
  std::vector<std::size_t> free_places_;
  Micros now_ = 0;
  std::uint64_t number_ = 0;
  std::uint64_t event_count_ = 0;
};

}  // namespace sim
