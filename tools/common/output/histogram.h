// A histogram with log-linear buckets: quantiles have a bounded relative error, and memory usage is constant.
// Metrics use libkv/api/monitoring/metrics_page.h instead: it has the few, exact buckets that Prometheus
// expects from etcd, and is updated by many threads.
#pragma once

#include <array>
#include <cstdint>

namespace tools {

/// Counts values from 0 to 2^64-1. A quantile is at most 1/128 (0.8 %) above the exact one; mean and
/// maximum are exact. Uses 58 KiB. Not thread-safe.
class Histogram {
 public:
  void record(std::uint64_t value);
  void merge(const Histogram& other);

  [[nodiscard]] std::uint64_t count() const { return count_; }
  [[nodiscard]] std::uint64_t maximum() const { return maximum_; }
  /// Returns 0 if no value was recorded.
  [[nodiscard]] double mean() const;
  /// Returns the value that `fraction` (0 to 1) of all recorded values do not exceed, e.g. the median for
  /// 0.5. Returns 0 if no value was recorded.
  [[nodiscard]] std::uint64_t quantile(double fraction) const;

 private:
  static constexpr int kSubBits = 7;
  static constexpr std::size_t kSubBuckets = std::size_t{1} << kSubBits;
  static constexpr std::size_t kBuckets = (64 - kSubBits + 1) * kSubBuckets;

  static std::size_t bucket_of(std::uint64_t value);
  static std::uint64_t upper_bound(std::size_t bucket);

  std::array<std::uint64_t, kBuckets> buckets_{};
  std::uint64_t count_ = 0;
  std::uint64_t maximum_ = 0;
  double sum_ = 0;
};

}  // namespace tools
