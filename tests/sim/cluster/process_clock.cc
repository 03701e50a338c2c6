#include "tests/sim/cluster/process_clock.h"

#include <sys/syscall.h>
#include <unistd.h>

namespace sim {
namespace {

constexpr Micros kWallTimeAtStart = 1'700'000'000 * kSecond;
/// As on a real machine, the time 0 is long ago.
constexpr Micros kUptimeAtStart = 3600 * kSecond;

/// Null: the clocks of the machine.
const ProcessClock*& active_clock() {
  static const ProcessClock* clock = nullptr;
  return clock;
}

}  // namespace

ProcessClock::~ProcessClock() {
  if (active_clock() == this) active_clock() = nullptr;
}

void ProcessClock::activate() const {
  active_clock() = this;
}

void ProcessClock::set_rate(std::uint32_t permille) {
  boot_time_then_ = boot_time();
  rate_set_at_ = queue_.now();
  permille_ = permille;
}

Micros ProcessClock::virtual_duration(std::chrono::nanoseconds duration) const {
  return ((micros_of(duration) * permille_) + 999) / 1000;
}

Micros ProcessClock::boot_time() const {
  return boot_time_then_ + ((queue_.now() - rate_set_at_) * 1000 / permille_);
}

Micros ProcessClock::read(clockid_t clock) const {
  if (clock < 0) return 0;  // the CPU time of a thread: work takes no time, only waiting for a disk does
  if (clock == CLOCK_REALTIME) return kWallTimeAtStart + skew_ + queue_.now();
  return kUptimeAtStart + (clock == CLOCK_BOOTTIME ? boot_time() : queue_.now());
}

}  // namespace sim

/// Visible, so that it also replaces the function of the C library for the C++ library.
extern "C" [[gnu::visibility("default")]] int clock_gettime(clockid_t clock, timespec* time) noexcept {
  const sim::ProcessClock* const active = sim::active_clock();
  if (active == nullptr) return static_cast<int>(::syscall(SYS_clock_gettime, clock, time));
  const sim::Micros now = active->read(clock);
  time->tv_sec = static_cast<std::time_t>(now / sim::kSecond);
  time->tv_nsec = static_cast<decltype(time->tv_nsec)>(now % sim::kSecond * 1000);
  return 0;
}
