// Reads the page /metrics of a member.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace tools::kvctl {

/// One value on the page.
struct MetricSeries {
  std::map<std::string, std::string, std::less<>> labels;
  double value = 0;

  /// Returns an empty string if there is no such label.
  [[nodiscard]] std::string label(std::string_view name) const;
};

using SeriesFilter = std::function<bool(const MetricSeries&)>;

/// The durations that a histogram has counted.
struct DurationCounts {
  std::map<double, double> buckets;  ///< by upper bound in seconds: how many durations were at most as long
  double count = 0;
  double sum = 0;  ///< in seconds

  /// Returns what was counted after `before`. If the member has restarted since, this is everything.
  [[nodiscard]] DurationCounts since(const DurationCounts& before) const;
  /// Adds what another member has counted.
  void add(const DurationCounts& other);
  /// Returns 0 if nothing was counted.
  [[nodiscard]] double mean() const { return count > 0 ? sum / count : 0; }
  /// Returns the lowest bound that `fraction` (0 to 1) of the durations do not exceed, in seconds; infinity
  /// if they exceed all bounds, and nothing if nothing was counted.
  [[nodiscard]] std::optional<double> quantile(double fraction) const;
};

/// The values of a page in Prometheus' text format.
class MetricValues {
 public:
  MetricValues() = default;
  /// Lines that do not have this format are ignored.
  explicit MetricValues(std::string_view page);

  [[nodiscard]] bool empty() const { return series_.empty(); }
  /// Returns all series with this name, in the order of the page.
  [[nodiscard]] const std::vector<MetricSeries>& series(std::string_view name) const;
  /// Returns the sum of the series with this name that pass the filter; nothing if there are none.
  [[nodiscard]] std::optional<double> sum(std::string_view name, const SeriesFilter& filter = {}) const;
  /// The same for a histogram.
  [[nodiscard]] DurationCounts durations(const std::string& name, const SeriesFilter& filter = {}) const;

 private:
  std::map<std::string, std::vector<MetricSeries>, std::less<>> series_;
};

}  // namespace tools::kvctl
