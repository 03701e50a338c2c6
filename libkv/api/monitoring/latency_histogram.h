// A histogram of durations.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

namespace kv::api {

/// Counts durations in buckets. The bounds are upper limits in seconds, in ascending order; one more bucket
/// counts what exceeds the last bound. Thread-safe and lock-free.
class LatencyHistogram {
 public:
  explicit LatencyHistogram(std::vector<double> bounds);
  /// Returns `count` bounds: start, 2 * start, 4 * start, ...
  static std::vector<double> doubling(double start, std::size_t count);
  /// Returns the default bounds of Prometheus' Go client, which the metrics of gRPC use.
  static std::vector<double> go_default();

  void observe(std::chrono::nanoseconds took);

  /// A snapshot of the counters. Observations that are made meanwhile may be included in part.
  struct Reading {
    std::vector<std::uint64_t> counts;  ///< one for each bound, not cumulative, and one for larger values
    std::chrono::nanoseconds sum{0};
  };
  [[nodiscard]] Reading read() const;
  [[nodiscard]] const std::vector<double>& bounds() const { return bounds_; }

 private:
  const std::vector<double> bounds_;
  std::vector<std::atomic<std::uint64_t>> counts_;
  std::atomic<std::int64_t> sum_ns_ = 0;
};

}  // namespace kv::api
