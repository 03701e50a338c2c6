// Decides how many bytes of large requests are under way at a time (large_requests.h).
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>

namespace kv::rpc {

/// Twice the bandwidth-delay product, as in TCP's BBR. The delay is what every write waits for, whatever its
/// size: an fsync and the other members. More than that would only form a queue.
class RequestWindow {
 public:
  using Clock = std::chrono::steady_clock;
  using Seconds = std::chrono::duration<double>;

  [[nodiscard]] std::size_t bytes() const {
    return static_cast<std::size_t>(2 * std::max(rate_, kRateMin) * delay_.count());
  }

  /// Only a request that was alone shows that the delay has risen.
  void on_success(std::size_t bytes, Seconds took, bool was_alone, Clock::time_point now) {
    const Seconds delay = std::max(took - Seconds(static_cast<double>(bytes) / kProcessingRate), kDelayMin);
    // A single slow write must not let in a flood.
    delay_ = delay_.count() == 0 ? delay : std::min(delay_ * (was_alone ? 2 : 1), delay);
    completed_bytes_ += bytes;
    const Seconds interval = now - interval_began_;
    if (interval < std::max(kIntervalMin, 4 * delay_)) return;
    rate_ = static_cast<double>(completed_bytes_) / interval.count();
    completed_bytes_ = 0;
    interval_began_ = now;
  }

 private:
  // In bytes per second.
  static constexpr double kRateMin = 20e6;
  static constexpr double kProcessingRate = 40e6;  // of a single write through a slow machine
  static constexpr Seconds kDelayMin{0.001};
  static constexpr Seconds kIntervalMin{0.1};

  Seconds delay_{0};
  double rate_ = 0;  // in the last interval
  Clock::time_point interval_began_;
  std::size_t completed_bytes_ = 0;
};

}  // namespace kv::rpc
