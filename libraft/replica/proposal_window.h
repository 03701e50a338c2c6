// Decides how many bytes a member may have proposed and not yet applied, in each lane of proposal_queue.h.
//
// If the window is too small, the disks and links are idle while the member waits for a commit. If it is too
// large, the surplus forms a queue in the log, where a small or urgent write cannot overtake it. So the
// window is twice the bandwidth-delay product, as in TCP's BBR. The rate is that at which writes were
// recently applied, but at least kRateMin. The delay is the latency of a write that meets no queue, without
// the time for its own bytes. The window is also at least kOverlapFactor times the next write, so that large
// writes overlap.
//
// A full window makes writes wait for each other. If their latency counted as delay, the window would grow,
// and with it the latency, again and again. So any write can lower the delay, but only a probe can raise it.
// A probe is a write that is proposed while every lane has less than kProbeBytes under way. One is due every
// 0.5 to 5 seconds, depending on the delay. When one is due and the window has been full since the last one,
// the window shrinks to kProbeBytes until the probe is proposed.
//
// Two invariants hold. Except while it waits for a probe, the window is between kBytesMin and kBytesMax. And
// the delay never rises above the lowest latency that was measured from the previous probe through the latest
// one, so a single slow moment does not enlarge the window.
//
// For example, at 100 MB/s and a delay of 30 ms, the window is 6 MB. With a delay of 1 ms, it is kBytesMin.
// If the delay rises from 30 to 50 ms for good, the window becomes 10 MB after the second probe.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <utility>

namespace raft {

/// Uses no clock: the caller passes the time. Not thread-safe.
class ProposalWindow {
 public:
  using Time = std::chrono::steady_clock::time_point;
  using Seconds = std::chrono::duration<double>;

  static constexpr std::size_t kBytesMin = 1536U << 10U;
  static constexpr std::size_t kBytesMax = 12U << 20U;
  /// A write with fewer bytes than this ahead of it hardly waits for them, so its latency shows the delay.
  static constexpr std::size_t kProbeBytes = 512U << 10U;

  /// Returns the window. The next write, of `next_bytes`, may be proposed while its lane has less under way.
  [[nodiscard]] std::size_t bytes(std::size_t next_bytes, Time now) const {
    if (was_full_ && wants_probe(now)) return kProbeBytes;
    const double product = std::max(rate_, kRateMin) * delay_.count();
    const double wanted =
        std::max(kProductFactor * product, kOverlapFactor * static_cast<double>(next_bytes));
    return static_cast<std::size_t>(std::clamp<double>(wanted, kBytesMin, kBytesMax));
  }
  [[nodiscard]] bool wants_probe(Time now) const { return now - probed_ >= kIntervalsPerProbe * interval(); }

  void on_full() { was_full_ = true; }
  void on_probe_proposed(Time now) {
    probed_ = now;
    was_full_ = false;
  }
  /// A write was applied `took` after it was proposed. The time for transferring `own_bytes` does not count
  /// as delay. They are the bytes of the write and, for a probe, also those that were ahead of it in its
  /// lane.
  void on_latency(Seconds took, std::size_t own_bytes, bool is_probe) {
    const Seconds delay = took - Seconds(static_cast<double>(own_bytes) / std::max(rate_, kRateMin));
    lowest_delay_ = std::min(lowest_delay_, delay);
    delay_ = is_probe ? std::exchange(lowest_delay_, delay) : std::min(delay_, delay);
  }
  void on_applied(std::size_t bytes, Time now) {
    applied_bytes_ += bytes;
    const Seconds elapsed = now - counted_since_;
    if (elapsed < kIntervalsPerRate * interval()) return;
    rate_ = static_cast<double>(applied_bytes_) / elapsed.count();
    applied_bytes_ = 0;
    counted_since_ = now;
  }

 private:
  /// In bytes per second. An idle member has measured a low rate, which must not slow down the next burst.
  static constexpr double kRateMin = 20e6;
  /// The window is larger than the measured product, so that the rate can rise.
  static constexpr double kProductFactor = 2;
  /// The window is at least this multiple of the next write, up to kBytesMax. Of several large writes, the
  /// second is then proposed while the first is under way, but not the third.
  static constexpr double kOverlapFactor = 1.5;
  static constexpr int kIntervalsPerProbe = 10;
  static constexpr int kIntervalsPerRate = 2;  // each measurement of the rate takes at least so long
  static constexpr Seconds kIntervalMin{0.05};
  static constexpr Seconds kIntervalMax{0.5};  // so that one stalled write is soon forgotten

  /// The unit of time for probes and for measuring the rate.
  [[nodiscard]] Seconds interval() const { return std::clamp(delay_, kIntervalMin, kIntervalMax); }

  Seconds delay_{0};                       // what every write waits for: the disks and the other members
  Seconds lowest_delay_ = Seconds::max();  // since the previous probe
  Time probed_;
  bool was_full_ = false;  // since probed_
  double rate_ = 0;        // bytes per second, up to counted_since_
  Time counted_since_;
  std::size_t applied_bytes_ = 0;
};

}  // namespace raft
