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
  [[nodiscard]] prometheus::ClientMetric::Histogram read() const {
    prometheus::ClientMetric::Histogram histogram;
    for (std::size_t i = 0; i < counts_.size(); ++i) {
      histogram.sample_count += counts_[i].load(std::memory_order_relaxed);
      if (i < bounds_.size())
        histogram.bucket.push_back({.cumulative_count = histogram.sample_count, .upper_bound = bounds_[i]});
    }
    histogram.sample_sum = static_cast<double>(sum_ns_.load(std::memory_order_relaxed)) / 1e9;
    return histogram;
  }

  [[nodiscard]] const std::vector<double>& bounds() const { return bounds_; }

 private:
  const std::vector<double> bounds_;
  std::vector<std::atomic<std::uint64_t>> counts_;
  std::atomic<std::int64_t> sum_ns_ = 0;
};

/// Series are grouped by name, in any order of the calls. Labels must be sorted by name.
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
    series(name, help, prometheus::MetricType::Histogram, std::move(labels)).histogram = latency.read();
  }

  [[nodiscard]] std::string text() const { return prometheus::TextSerializer().Serialize(families_); }

 private:
  prometheus::ClientMetric& series(std::string_view name, std::string_view help, prometheus::MetricType type,
                                   Labels labels) {
    auto family = std::ranges::find(families_, name, &prometheus::MetricFamily::name);
    if (family == families_.end())
      family = families_.insert(family, {std::string(name), std::string(help), type, {}});
    auto& metric = family->metric.emplace_back();
    for (auto& [label, value] : labels) metric.label.push_back({std::move(label), std::move(value)});
    return metric;
  }

  std::vector<prometheus::MetricFamily> families_;
};

/// Adds the resource usage of this process (process_stats.cc).
void add_process(MetricsPage& page);

}  // namespace kv::api
