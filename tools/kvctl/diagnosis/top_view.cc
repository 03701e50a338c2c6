#include "tools/kvctl/diagnosis/top_view.h"

#include <algorithm>
#include <cmath>
#include <cstdio>
#include <map>
#include <utility>

#include "tools/common/output/text.h"
#include "tools/kvctl/diagnosis/findings.h"

namespace tools::kvctl {
namespace {

using Row = std::vector<std::string>;

constexpr std::size_t kRequestsShown = 8;
constexpr std::string_view kNoValue = "-";

std::string rate_text(double rate) {
  return format_fixed(rate, rate > 0 && rate < 10 ? 1 : 0);
}

std::string duration_text(double seconds) {
  if (seconds >= 1) return format_fixed(seconds, 1) + "s";
  return format_fixed(seconds * 1000, seconds < 0.01 ? 2 : 0) + "ms";
}

/// Formats the bound of a bucket, which has few digits.
std::string bound_text(double seconds) {
  char text[64];
  const int size = std::snprintf(text, sizeof(text), "%.4g%s", seconds < 1 ? seconds * 1000 : seconds,
                                 seconds < 1 ? "ms" : "s");
  return {text, static_cast<std::size_t>(size)};
}

std::string mean_text(const DurationCounts& durations) {
  return durations.count > 0 ? duration_text(durations.mean()) : std::string(kNoValue);
}

/// Histograms only tell between which bounds a quantile is.
std::string quantile_text(const DurationCounts& durations, double fraction) {
  const auto bound = durations.quantile(fraction);
  if (!bound) return std::string(kNoValue);
  if (std::isfinite(*bound)) return "<" + bound_text(*bound);
  const auto finite = std::ranges::find_if(durations.buckets.rbegin(), durations.buckets.rend(),
                                           [](const auto& bucket) { return std::isfinite(bucket.first); });
  return finite == durations.buckets.rend() ? std::string(kNoValue) : ">" + bound_text(finite->first);
}

/// Aligns the first `left` columns to the left and the others to the right. Short rows end early.
/// Returns `lines`, followed by an empty line and the table.
std::vector<std::string> with_table(std::vector<std::string> lines, const std::vector<Row>& rows,
                                    std::size_t left) {
  lines.emplace_back();
  std::vector<std::size_t> widths;
  for (const Row& row : rows) {
    widths.resize(std::max(widths.size(), row.size()));
    // The last cell of a short row does not determine the width of its column.
    const std::size_t cells = row.size() == rows.front().size() ? row.size() : row.size() - 1;
    for (std::size_t i = 0; i < cells; ++i) widths[i] = std::max(widths[i], row[i].size());
  }
  for (const Row& row : rows) {
    std::string& line = lines.emplace_back();
    for (std::size_t i = 0; i < row.size(); ++i) {
      const std::string padding(widths[i] - std::min(widths[i], row[i].size()), ' ');
      line += (i == 0 ? "" : "  ") + (i < left ? row[i] + padding : padding + row[i]);
    }
    line.erase(line.find_last_not_of(' ') + 1);
  }
  return lines;
}

/// The values of one member in both reports.
class MemberActivity {
 public:
  MemberActivity(const ClusterReport& before, const MemberReport& now, double seconds)
      : now_(now.metrics), seconds_(seconds) {
    const auto same = std::ranges::find(before.members, now.member.id(),
                                        [](const MemberReport& member) { return member.member.id(); });
    if (same != before.members.end()) before_ = &same->metrics;
  }

  /// Whether there is anything to compare.
  [[nodiscard]] bool is_known() const {
    return seconds_ > 0 && before_ != nullptr && !before_->empty() && !now_.empty();
  }

  /// The increase of a counter per second. A counter that has decreased was reset by a restart.
  [[nodiscard]] double rate(std::string_view name, const SeriesFilter& filter = {}) const {
    if (!is_known()) return 0;
    const double now = now_.sum(name, filter).value_or(0);
    const double before = before_->sum(name, filter).value_or(0);
    return (now < before ? now : now - before) / seconds_;
  }
  [[nodiscard]] DurationCounts durations(const std::string& name, const SeriesFilter& filter = {}) const {
    if (!is_known()) return {};
    return now_.durations(name, filter).since(before_->durations(name, filter));
  }

 private:
  const MetricValues& now_;
  const MetricValues* before_ = nullptr;
  const double seconds_;
};

bool is_unary(const MetricSeries& series) {
  return series.label("grpc_type") == "unary";
}

Row member_row(const ClusterReport& before, const MemberReport& member, double seconds) {
  if (!member.status) return {printable(member.name()), "does not respond: " + printable(member.problem)};
  const MemberActivity change(before, member, seconds);
  const auto number = [&](std::string_view name) {
    const auto value = member.metrics.sum(name);
    return value ? format_fixed(*value, 0) : std::string(kNoValue);
  };
  const DurationCounts requests = change.durations("grpc_server_handling_seconds", is_unary);
  return {printable(member.name()),
          member.role(),
          std::to_string(missing_entries(before, member)),
          change.is_known() ? rate_text(change.rate("grpc_server_handled_total", is_unary))
                            : std::string(kNoValue),
          mean_text(requests),
          quantile_text(requests, 0.99),
          quantile_text(change.durations("etcd_disk_wal_fsync_duration_seconds"), 0.99),
          format_bytes(static_cast<std::uint64_t>(std::max<std::int64_t>(0, member.status->dbsize()))),
          number("kvd_client_connections"),
          number("etcd_debugging_mvcc_watcher_total")};
}

/// A method of a service, and how often it was called at all members, per second.
struct MethodRate {
  std::string service;
  std::string method;
  double calls = 0;
  double failures = 0;

  [[nodiscard]] bool counts(const MetricSeries& series) const {
    return series.label("grpc_service") == service && series.label("grpc_method") == method;
  }
};

/// Returns the methods that were called, the most frequent first.
std::vector<MethodRate> method_rates(const ClusterReport& before, const ClusterReport& now, double seconds) {
  std::vector<MethodRate> rates;
  for (const MemberReport& member : now.members) {
    const MemberActivity change(before, member, seconds);
    for (const MetricSeries& series : member.metrics.series("grpc_server_handled_total")) {
      if (series.value == 0 || !is_unary(series)) continue;
      const double rate = change.rate("grpc_server_handled_total", [&](const MetricSeries& other) {
        return other.labels == series.labels;
      });
      if (rate <= 0) continue;
      auto method = std::ranges::find_if(rates, [&](const MethodRate& one) { return one.counts(series); });
      if (method == rates.end())
        method = rates.insert(rates.end(), {series.label("grpc_service"), series.label("grpc_method")});
      method->calls += rate;
      if (series.label("grpc_code") != "OK") method->failures += rate;
    }
  }
  std::ranges::stable_sort(rates, std::ranges::greater(), &MethodRate::calls);
  return rates;
}

Row method_row(const ClusterReport& before, const ClusterReport& now, double seconds,
               const MethodRate& method) {
  DurationCounts durations;
  for (const MemberReport& member : now.members) {
    durations.add(MemberActivity(before, member, seconds)
                      .durations("grpc_server_handling_seconds",
                                 [&](const MetricSeries& series) { return method.counts(series); }));
  }
  return {method.service.substr(method.service.rfind('.') + 1) + "/" + method.method, rate_text(method.calls),
          rate_text(method.failures), mean_text(durations), quantile_text(durations, 0.99)};
}

/// Keeps the lines of the overview within 100 columns.
std::string shortened(const std::string& text, std::size_t size) {
  const std::string shown = printable(text);
  return shown.size() <= size ? shown : printable(shown.substr(0, size - 3)) + "...";
}

}  // namespace

std::vector<PrefixShare> busiest_prefixes(std::span<const std::string> keys, std::size_t count_max) {
  std::map<std::string, std::size_t> counts;
  for (const std::string& key : keys) ++counts[key.substr(0, key.rfind('/') + 1)];
  std::vector<PrefixShare> shares;
  shares.reserve(counts.size());
  for (const auto& [prefix, count] : counts)
    shares.push_back({prefix, static_cast<double>(count) / static_cast<double>(keys.size())});
  std::ranges::stable_sort(shares, std::ranges::greater(), &PrefixShare::share);
  shares.resize(std::min(shares.size(), count_max));
  return shares;
}

std::vector<std::string> top_lines(const ClusterReport& before, const ClusterReport& now) {
  const double seconds = std::chrono::duration<double>(now.time - before.time).count();
  const MemberReport* leader = now.leader();
  std::string summary = std::to_string(now.members.size()) +
                        (now.members.size() == 1 ? " member" : " members") +
                        (leader == nullptr ? ", no leader" : ", leader " + shortened(leader->name(), 26)) +
                        ", revision " + std::to_string(now.revision());
  if (seconds > 0) {
    const auto revisions = static_cast<double>(std::max<std::int64_t>(0, now.revision() - before.revision()));
    summary += ", " + rate_text(revisions / seconds) + " writes/s";
  }
  for (const auto& alarm : now.alarms) {
    const std::string text = ", alarm " + etcdserverpb::AlarmType_Name(alarm.alarm());
    if (!summary.contains(text)) summary += text;
  }
  std::vector<Row> members{
      {"MEMBER", "ROLE", "LAG", "REQ/S", "MEAN", "P99", "FSYNC", "SIZE", "CLIENTS", "WATCHES"}};
  for (const MemberReport& member : now.members) members.push_back(member_row(before, member, seconds));
  const auto lines = with_table({summary}, members, 2);
  std::vector<Row> requests{{"REQUEST", "REQ/S", "ERRORS/S", "MEAN", "P99"}};
  for (const MethodRate& method : method_rates(before, now, seconds)) {
    if (requests.size() <= kRequestsShown) requests.push_back(method_row(before, now, seconds, method));
  }
  return requests.size() == 1 ? lines : with_table(lines, requests, 1);
}

std::vector<std::string> overview_lines(const ClusterReport& before, const ClusterReport& now) {
  std::vector<Row> rows{{"MEMBER", "ID", "ROLE", "VERSION", "LAG", "SIZE"}};
  for (const MemberReport& member : now.members) {
    Row& row = rows.emplace_back(Row{shortened(member.name(), 23), id_text(member.member.id())});
    if (!member.status) {
      row.push_back(member.role());
      continue;
    }
    const auto& builds = member.metrics.series("kvd_build_info");
    const std::string version =
        builds.empty() ? "etcd " + member.status->version()
                       : "kvd " + builds.front().label("version") + " " + builds.front().label("commit");
    row.insert(
        row.end(),
        {member.role(), shortened(version, 18), std::to_string(missing_entries(before, member)),
         format_bytes(static_cast<std::uint64_t>(std::max<std::int64_t>(0, member.status->dbsize())))});
  }
  return with_table({top_lines(now, now).front()}, rows, 4);
}

std::vector<std::string> client_lines(const std::vector<kvd::RecentLoadResponse>& members) {
  struct Rates {
    double requests = 0;
    double bytes = 0;
    double busy = 0;  // seconds per second
  };
  std::map<Row, Rates> sums;
  for (const kvd::RecentLoadResponse& member : members) {
    const double seconds = static_cast<double>(std::max<std::uint64_t>(member.microseconds(), 1)) / 1e6;
    for (const kvd::LoadShare& share : member.shares()) {
      Rates& sum = sums[share.method().empty() ? Row{"(others)", "", "", ""}
                                               : Row{printable(share.client()),
                                                     share.user().empty() ? "-" : printable(share.user()),
                                                     printable(share.method()), quote(share.prefix())}];
      sum.requests += static_cast<double>(share.requests()) / seconds;
      sum.bytes += static_cast<double>(share.bytes()) / seconds;
      sum.busy += static_cast<double>(share.microseconds()) / 1e6 / seconds;
    }
  }
  std::vector<std::pair<Row, Rates>> sorted(sums.begin(), sums.end());
  std::ranges::stable_sort(sorted, std::ranges::greater(), [](const auto& one) { return one.second.busy; });
  sorted.resize(std::min(sorted.size(), kRequestsShown));
  std::vector<Row> rows{{"CLIENT", "USER", "REQUEST", "KEYS", "REQ/S", "BYTES/S", "MEAN"}};
  for (auto& [row, rates] : sorted) {
    row.insert(row.end(), {rate_text(rates.requests), format_bytes(static_cast<std::uint64_t>(rates.bytes)),
                           duration_text(rates.busy / rates.requests)});
    rows.push_back(std::move(row));
  }
  return with_table({}, rows, 4);
}

std::vector<std::string> prefix_lines(const Outcome<std::vector<PrefixShare>>& prefixes) {
  if (!prefixes) return {"", "PREFIX: " + prefixes.error().text};
  std::vector<Row> rows{{"PREFIX", "WRITES"}};
  for (const auto& [prefix, share] : *prefixes)
    rows.push_back({quote(prefix), format_fixed(share * 100, 0) + "%"});
  return with_table({}, rows, 1);
}

}  // namespace tools::kvctl
