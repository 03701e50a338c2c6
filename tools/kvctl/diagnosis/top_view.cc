#include "tools/kvctl/diagnosis/top_view.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <cstdio>
#include <map>
#include <optional>
#include <utility>

#include "tools/common/output/text.h"
#include "tools/kvctl/diagnosis/findings.h"

namespace tools::kvctl {
namespace {

/// A cell of a table. Its value in JSON is `number`, or else `name`; with neither, it is left out there. In a
/// heading, `name` is the name of the column in JSON.
struct Cell {
  std::string text = "-";
  std::optional<std::string> name = {};
  std::optional<double> number = {};
};
using Row = std::vector<Cell>;

constexpr std::size_t kRequestsShown = 8;

Cell name_cell(const std::string& name) {
  return {printable(name), name};
}

Cell count_cell(std::optional<double> count) {
  return count ? Cell{.text = format_fixed(*count, 0), .number = count} : Cell();
}

Cell bytes_cell(double bytes) {
  return {.text = format_bytes(static_cast<std::uint64_t>(std::max(0.0, bytes))), .number = bytes};
}

Cell rate_cell(double rate) {
  return {.text = format_fixed(rate, rate > 0 && rate < 10 ? 1 : 0), .number = rate};
}

Cell duration_cell(double seconds) {
  return {.text = seconds >= 1 ? format_fixed(seconds, 1) + "s"
                               : format_fixed(seconds * 1000, seconds < 0.01 ? 2 : 0) + "ms",
          .number = seconds};
}

/// Formats the bound of a bucket, which has few digits.
std::string bound_text(double seconds) {
  char text[64];
  const int size = std::snprintf(text, sizeof(text), "%.4g%s", seconds < 1 ? seconds * 1000 : seconds,
                                 seconds < 1 ? "ms" : "s");
  return {text, static_cast<std::size_t>(size)};
}

Cell mean_cell(const DurationCounts& durations) {
  return durations.count > 0 ? duration_cell(durations.mean()) : Cell();
}

/// Histograms only tell between which bounds a quantile is.
Cell quantile_cell(const DurationCounts& durations, double fraction) {
  const auto bound = durations.quantile(fraction);
  if (!bound) return {};
  if (std::isfinite(*bound)) return {.text = "<" + bound_text(*bound), .number = bound};
  const auto finite = std::ranges::find_if(durations.buckets.rbegin(), durations.buckets.rend(),
                                           [](const auto& bucket) { return std::isfinite(bucket.first); });
  if (finite == durations.buckets.rend()) return {};
  return {.text = ">" + bound_text(finite->first), .number = finite->first};
}

/// Writes the rows below the heading as an array of objects.
void write_table(JsonWriter& json, const std::vector<Row>& rows) {
  json.begin_array();
  for (auto row = rows.begin() + 1; row != rows.end(); ++row) {
    json.begin_object();
    for (std::size_t i = 0; i < row->size(); ++i) {
      const std::string column = rows.front()[i].name.value_or("");
      const auto& [text, name, number] = (*row)[i];
      if (name) json.member(column, *name);
      if (number && std::isfinite(*number))
        json.key(column).real(*number, std::floor(*number) < *number ? 6 : 0);
    }
    json.end_object();
  }
  json.end_array();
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
    for (std::size_t i = 0; i < cells; ++i) widths[i] = std::max(widths[i], row[i].text.size());
  }
  for (const Row& row : rows) {
    std::string& line = lines.emplace_back();
    for (std::size_t i = 0; i < row.size(); ++i) {
      const std::string padding(widths[i] - std::min(widths[i], row[i].text.size()), ' ');
      line += (i == 0 ? "" : "  ") + (i < left ? row[i].text + padding : padding + row[i].text);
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
  if (!member.status)
    return {name_cell(member.name()), {"does not respond: " + printable(member.problem), member.role()}};
  const MemberActivity change(before, member, seconds);
  const DurationCounts requests = change.durations("grpc_server_handling_seconds", is_unary);
  return {name_cell(member.name()),
          name_cell(member.role()),
          count_cell(static_cast<double>(missing_entries(before, member))),
          change.is_known() ? rate_cell(change.rate("grpc_server_handled_total", is_unary)) : Cell(),
          mean_cell(requests),
          quantile_cell(requests, 0.99),
          quantile_cell(change.durations("etcd_disk_wal_fsync_duration_seconds"), 0.99),
          bytes_cell(static_cast<double>(member.status->dbsize())),
          count_cell(member.metrics.sum("kvd_client_connections")),
          count_cell(member.metrics.sum("etcd_debugging_mvcc_watcher_total"))};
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
  return {name_cell(method.service.substr(method.service.rfind('.') + 1) + "/" + method.method),
          rate_cell(method.calls), rate_cell(method.failures), mean_cell(durations),
          quantile_cell(durations, 0.99)};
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

std::vector<std::string> top_lines(const ClusterReport& before, const ClusterReport& now, JsonWriter& json) {
  const double seconds = std::chrono::duration<double>(now.time - before.time).count();
  const MemberReport* leader = now.leader();
  std::string summary = std::to_string(now.members.size()) +
                        (now.members.size() == 1 ? " member" : " members") +
                        (leader == nullptr ? ", no leader" : ", leader " + printable(leader->name())) +
                        ", revision " + std::to_string(now.revision());
  if (leader != nullptr) json.member("leader", leader->name());
  json.key("revision").number(now.revision());
  if (seconds > 0) {
    const auto revisions = static_cast<double>(std::max<std::int64_t>(0, now.revision() - before.revision()));
    summary += ", " + rate_cell(revisions / seconds).text + " writes/s";
    json.key("writes_per_second").real(revisions / seconds, 1);
  }
  json.strings("alarms", now.alarms,
               [](const auto& one) { return etcdserverpb::AlarmType_Name(one.alarm()); });
  for (const auto& alarm : now.alarms) {
    const std::string text = ", alarm " + etcdserverpb::AlarmType_Name(alarm.alarm());
    if (!summary.contains(text)) summary += text;
  }
  std::vector<Row> members{{{"MEMBER", "name"},
                            {"ROLE", "role"},
                            {"LAG", "lag"},
                            {"REQ/S", "per_second"},
                            {"MEAN", "mean_seconds"},
                            {"P99", "p99_seconds"},
                            {"FSYNC", "fsync_seconds"},
                            {"SIZE", "bytes"},
                            {"CLIENTS", "clients"},
                            {"WATCHES", "watches"}}};
  for (const MemberReport& member : now.members) members.push_back(member_row(before, member, seconds));
  const auto lines = with_table({summary}, members, 2);
  std::vector<Row> requests{{{"REQUEST", "request"},
                             {"REQ/S", "per_second"},
                             {"ERRORS/S", "errors_per_second"},
                             {"MEAN", "mean_seconds"},
                             {"P99", "p99_seconds"}}};
  for (const MethodRate& method : method_rates(before, now, seconds)) {
    if (requests.size() <= kRequestsShown) requests.push_back(method_row(before, now, seconds, method));
  }
  write_table(json.key("members"), members);
  write_table(json.key("requests"), requests);
  return requests.size() == 1 ? lines : with_table(lines, requests, 1);
}

std::vector<std::string> client_lines(const std::vector<kvd::RecentLoadResponse>& members, JsonWriter& json) {
  struct Rates {
    double requests = 0;
    double bytes = 0;
    double busy = 0;  // seconds per second
  };
  using Source = std::array<std::string, 4>;  // client, user, method and prefix
  std::map<Source, Rates> sums;
  for (const kvd::RecentLoadResponse& member : members) {
    const double seconds = static_cast<double>(std::max<std::uint64_t>(member.microseconds(), 1)) / 1e6;
    for (const kvd::LoadShare& share : member.shares()) {
      Rates& sum =
          sums[share.method().empty() ? Source()
                                      : Source{share.client(), share.user(), share.method(), share.prefix()}];
      sum.requests += static_cast<double>(share.requests()) / seconds;
      sum.bytes += static_cast<double>(share.bytes()) / seconds;
      sum.busy += static_cast<double>(share.microseconds()) / 1e6 / seconds;
    }
  }
  std::vector<std::pair<Source, Rates>> sorted(sums.begin(), sums.end());
  std::ranges::stable_sort(sorted, std::ranges::greater(), [](const auto& one) { return one.second.busy; });
  sorted.resize(std::min(sorted.size(), kRequestsShown));
  std::vector<Row> rows{{{"CLIENT", "client"},
                         {"USER", "user"},
                         {"REQUEST", "request"},
                         {"KEYS", "prefix"},
                         {"REQ/S", "per_second"},
                         {"BYTES/S", "bytes_per_second"},
                         {"MEAN", "mean_seconds"}}};
  for (const auto& [source, rates] : sorted) {
    const auto& [client, user, method, prefix] = source;
    Row row{{"(others)"}, {""}, {""}, {""}};
    if (!method.empty())
      row = {name_cell(client),
             user.empty() ? Cell() : name_cell(user),
             name_cell(method),
             {quote(prefix), prefix}};
    row.insert(row.end(), {rate_cell(rates.requests), bytes_cell(rates.bytes),
                           duration_cell(rates.busy / rates.requests)});
    rows.push_back(std::move(row));
  }
  write_table(json.key("clients"), rows);
  return with_table({}, rows, 4);
}

std::vector<std::string> prefix_lines(const Outcome<std::vector<PrefixShare>>& prefixes, JsonWriter& json) {
  if (!prefixes) {
    json.member("prefixes_error", prefixes.error().text);
    return {"", "PREFIX: " + prefixes.error().text};
  }
  std::vector<Row> rows{{{"PREFIX", "prefix"}, {"WRITES", "share"}}};
  for (const auto& [prefix, share] : *prefixes)
    rows.push_back({{quote(prefix), prefix}, {.text = format_fixed(share * 100, 0) + "%", .number = share}});
  write_table(json.key("prefixes"), rows);
  return with_table({}, rows, 1);
}

}  // namespace tools::kvctl
