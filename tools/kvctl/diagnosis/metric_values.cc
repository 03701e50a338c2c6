#include "tools/kvctl/diagnosis/metric_values.h"

#include <limits>

#include "tools/common/output/text.h"

namespace tools::kvctl {
namespace {

/// Takes everything up to one of `ends` from the beginning of `line`. The end itself remains.
std::string_view take_until(std::string_view& line, std::string_view ends) {
  const std::string_view taken = line.substr(0, line.find_first_of(ends));
  line.remove_prefix(taken.size());
  return taken;
}

bool take(std::string_view& line, char expected) {
  if (!line.starts_with(expected)) return false;
  line.remove_prefix(1);
  return true;
}

bool take_labels(std::string_view& line, MetricSeries& series) {
  while (!take(line, '}')) {
    const std::string name(take_until(line, "=,}"));
    if (!take(line, '=')) return false;
    auto value = unquote(line);  // the escapes of Prometheus are among those of Go
    if (!value) return false;
    series.labels.emplace(name, std::move(*value));
    static_cast<void>(take(line, ','));
  }
  return true;
}

std::optional<double> parse_value(std::string_view text) {
  if (text == "+Inf") return std::numeric_limits<double>::infinity();
  return parse_number<double>(text);
}

}  // namespace

std::string MetricSeries::label(std::string_view name) const {
  const auto found = labels.find(name);
  return found == labels.end() ? "" : found->second;
}

DurationCounts DurationCounts::since(const DurationCounts& before) const {
  if (count < before.count) return *this;
  DurationCounts difference = *this;
  for (const auto& [bound, counted] : before.buckets) difference.buckets[bound] -= counted;
  difference.count -= before.count;
  difference.sum -= before.sum;
  return difference;
}

void DurationCounts::add(const DurationCounts& other) {
  for (const auto& [bound, counted] : other.buckets) buckets[bound] += counted;
  count += other.count;
  sum += other.sum;
}

std::optional<double> DurationCounts::quantile(double fraction) const {
  if (count <= 0) return std::nullopt;
  for (const auto& [bound, counted] : buckets) {
    if (counted >= fraction * count) return bound;
  }
  return std::numeric_limits<double>::infinity();
}

MetricValues::MetricValues(std::string_view page) {
  while (!page.empty()) {
    std::string_view line = take_until(page, "\n");
    take(page, '\n');
    if (line.empty() || line.starts_with('#')) continue;
    const std::string_view name = take_until(line, "{ ");
    MetricSeries series;
    if (take(line, '{') && !take_labels(line, series)) continue;
    if (!take(line, ' ')) continue;
    const auto value = parse_value(take_until(line, " "));  // a timestamp may follow
    if (!value) continue;
    series.value = *value;
    series_[std::string(name)].push_back(std::move(series));
  }
}

const std::vector<MetricSeries>& MetricValues::series(std::string_view name) const {
  static const std::vector<MetricSeries> kNone;
  const auto found = series_.find(name);
  return found == series_.end() ? kNone : found->second;
}

std::optional<double> MetricValues::sum(std::string_view name, const SeriesFilter& filter) const {
  std::optional<double> total;
  for (const MetricSeries& one : series(name)) {
    if (!filter || filter(one)) total = total.value_or(0) + one.value;
  }
  return total;
}

DurationCounts MetricValues::durations(const std::string& name, const SeriesFilter& filter) const {
  DurationCounts counts{.buckets = {},
                        .count = sum(name + "_count", filter).value_or(0),
                        .sum = sum(name + "_sum", filter).value_or(0)};
  for (const MetricSeries& one : series(name + "_bucket")) {
    if (filter && !filter(one)) continue;
    if (const auto bound = parse_value(one.label("le"))) counts.buckets[*bound] += one.value;
  }
  return counts;
}

}  // namespace tools::kvctl
