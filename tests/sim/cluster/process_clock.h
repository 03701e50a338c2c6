// The clocks of a simulated process. The simulator replaces clock_gettime(), so the production code reads
// them through std::chrono and raft::BootClock.
#pragma once

#include <chrono>
#include <cstdint>
#include <ctime>

#include "tests/sim/cluster/event_queue.h"

namespace sim {

/// The steady clock is exact. The boot clock, which drives the ticks, may run fast or slow. Not thread-safe.
class ProcessClock {
 public:
  /// The system clock is `skew` ahead of that of others.
  ProcessClock(const EventQueue& queue, Micros skew) : queue_(queue), skew_(skew) {}
  ~ProcessClock();
  ProcessClock(const ProcessClock&) = delete;
  ProcessClock& operator=(const ProcessClock&) = delete;
  ProcessClock(ProcessClock&&) = delete;
  ProcessClock& operator=(ProcessClock&&) = delete;

  /// The program reads these clocks until others are activated, or this object is destroyed.
  void activate() const;
  /// Sets the length of a second of the boot clock, in milliseconds.
  void set_rate(std::uint32_t permille);
  /// The virtual time after which the boot clock has certainly advanced by `duration`.
  [[nodiscard]] Micros virtual_duration(std::chrono::nanoseconds duration) const;
  [[nodiscard]] Micros read(clockid_t clock) const;

 private:
  [[nodiscard]] Micros boot_time() const;

  const EventQueue& queue_;
  const Micros skew_;
  std::uint32_t permille_ = 1000;
  Micros rate_set_at_ = 0;
  Micros boot_time_then_ = 0;
};

}  // namespace sim
