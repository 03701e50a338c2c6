// Histograms of durations, and pages in Prometheus' text format.
#pragma once

#include <prometheus/metric_family.h>
#include <prometheus/text_serializer.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace kv::api {

/// Counts durations in buckets. The bounds are upper limits in seconds, in ascending order; one more bucket
/// counts what exceeds the last bound. Thread-safe and lock-free.
class LatencyHistogram {
 public:
  explicit LatencyHistogram(std::vector<double> bounds)
      : bounds_(std::move(bounds)), counts_(bounds_.size() + 1) {}

  /// Returns `count` bounds: start, 2 * start, 4 * start, ...
  static std::vector<double> doubling(double start, std::size_t count) {
    std::vector<double> bounds;
    for (std::size_t i = 0; i < count; ++i, start *= 2) bounds.push_back(start);
    return bounds;
  }

  /// Returns the default bounds of Prometheus' Go client, which the metrics of gRPC use.
  static std::vector<double> go_default() { return {.005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10}; }

  void observe(std::chrono::nanoseconds took) {
    const double seconds = std::chrono::duration<double>(took).count();
    const auto bucket = std::lower_bound(bounds_.begin(), bounds_.end(), seconds) - bounds_.begin();
    counts_[static_cast<std::size_t>(bucket)].fetch_add(1, std::memory_order_relaxed);
    sum_ns_.fetch_add(took.count(), std::memory_order_relaxed);
  }

  /// A snapshot of the counters. Observations that are made meanwhile may be included in part.
  struct Reading {
    std::vector<std::uint64_t> counts;  ///< one for each bound, not cumulative, and one for larger values
    std::chrono::nanoseconds sum{0};
  };

  [[nodiscard]] Reading read() const {
    Reading reading;
    for (const auto& count : counts_) reading.counts.push_back(count.load(std::memory_order_relaxed));
    reading.sum = std::chrono::nanoseconds(sum_ns_.load(std::memory_order_relaxed));
    return reading;
  }

  [[nodiscard]] const std::vector<double>& bounds() const { return bounds_; }

 private:
  const std::vector<double> bounds_;
  std::vector<std::atomic<std::uint64_t>> counts_;
  std::atomic<std::int64_t> sum_ns_ = 0;
};

/// Series of the same name must be added consecutively. Labels must be sorted by name.
class MetricsPage {
 public:
  using Labels = std::vector<std::pair<std::string, std::string>>;

  void gauge(std::string_view name, std::string_view help, auto value, Labels labels = {}) {
    series(name, help, prometheus::MetricType::Gauge, std::move(labels)).gauge.value =
        static_cast<double>(value);
  }
  void counter(std::string_view name, std::string_view help, auto value, Labels labels = {}) {
    series(name, help, prometheus::MetricType::Counter, std::move(labels)).counter.value =
        static_cast<double>(value);
  }

  void histogram(std::string_view name, std::string_view help, const LatencyHistogram& latency,
                 Labels labels = {}) {
    const LatencyHistogram::Reading reading = latency.read();
    auto& histogram = series(name, help, prometheus::MetricType::Histogram, std::move(labels)).histogram;
    std::uint64_t count = 0;
    for (std::size_t i = 0; i < reading.counts.size(); ++i) {
      count += reading.counts[i];
      if (i < latency.bounds().size())
        histogram.bucket.push_back({.cumulative_count = count, .upper_bound = latency.bounds()[i]});
    }
    histogram.sample_count = count;
    histogram.sample_sum = std::chrono::duration<double>(reading.sum).count();
  }

  [[nodiscard]] std::string text() const { return prometheus::TextSerializer().Serialize(families_); }

 private:
  prometheus::ClientMetric& series(std::string_view name, std::string_view help, prometheus::MetricType type,
                                   Labels labels) {
    if (families_.empty() || families_.back().name != name) {
      families_.push_back({.name = std::string(name), .help = std::string(help), .type = type, .metric = {}});
    }
    auto& metric = families_.back().metric.emplace_back();
    for (auto& [label, value] : labels) metric.label.push_back({std::move(label), std::move(value)});
    return metric;
  }

  std::vector<prometheus::MetricFamily> families_;
};

}  // namespace kv::api
