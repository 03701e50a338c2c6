// Decides how many bytes a member may have proposed and not yet applied (proposal_queue.h).
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <utility>

namespace raft {

/// The bound is twice the bandwidth-delay product, as in TCP's BBR. That keeps the disks and links busy. More
/// would only form a queue in the log, where no other write can pass. Uses no clock. Not thread-safe.
class ProposalWindow {
 public:
  using Time = std::chrono::steady_clock::time_point;
  using Seconds = std::chrono::duration<double>;

  static constexpr std::size_t kBytesMin = 1536U << 10U;
  static constexpr std::size_t kBytesMax = 12U << 20U;
  /// A write that follows less than this meets no queue worth mentioning, so it shows the delay.
  static constexpr std::size_t kProbeBytes = 512U << 10U;

  /// Returns the bound for a write of `next_bytes`. Even very large ones overlap with the one before them.
  /// While writes fill the window, it shrinks from time to time, until one of them has become a probe.
  [[nodiscard]] std::size_t bytes(std::size_t next_bytes, Time now) const {
    if (was_full_ && wants_probe(now)) return kProbeBytes;
    const double product = std::max(rate_, kRateMin) * delay_.count();
    const double wanted = std::max(2 * product, 1.5 * static_cast<double>(next_bytes));
    return static_cast<std::size_t>(std::clamp<double>(wanted, kBytesMin, kBytesMax));
  }
  [[nodiscard]] bool wants_probe(Time now) const { return now - probed_ >= 10 * interval(); }

  void on_full() { was_full_ = true; }
  void on_probe_proposed(Time now) {
    probed_ = now;
    was_full_ = false;
  }
  /// A write has taken this long. The time for `own_bytes` is no delay: those of the write, and for a probe
  /// also those before it. Only a probe shows that the delay has risen, and only if no write since the
  /// previous one was faster, so that a slow moment lets in no flood.
  void on_latency(Seconds took, std::size_t own_bytes, bool is_probe) {
    const Seconds delay = took - Seconds(static_cast<double>(own_bytes) / std::max(rate_, kRateMin));
    lowest_delay_ = std::min(lowest_delay_, delay);
    delay_ = is_probe ? std::exchange(lowest_delay_, delay) : std::min(delay_, delay);
  }
  void on_applied(std::size_t bytes, Time now) {
    applied_bytes_ += bytes;
    const Seconds elapsed = now - counted_since_;
    if (elapsed < 2 * interval()) return;
    rate_ = static_cast<double>(applied_bytes_) / elapsed.count();
    applied_bytes_ = 0;
    counted_since_ = now;
  }

 private:
  static constexpr double kRateMin = 20e6;  // bytes per second; a burst begins with it
  static constexpr Seconds kIntervalMin{0.05};
  static constexpr Seconds kIntervalMax{0.5};  // so that one stalled write is soon forgotten

  [[nodiscard]] Seconds interval() const { return std::clamp(delay_, kIntervalMin, kIntervalMax); }

  Seconds delay_{0};                       // what every write waits for: the disks and the other members
  Seconds lowest_delay_ = Seconds::max();  // since the previous probe
  Time probed_;
  bool was_full_ = false;  // since then
  double rate_ = 0;        // bytes per second, up to counted_since_
  Time counted_since_;
  std::size_t applied_bytes_ = 0;
};

}  // namespace raft
