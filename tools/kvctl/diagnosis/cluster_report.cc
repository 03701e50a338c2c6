#include "tools/kvctl/diagnosis/cluster_report.h"

#include <algorithm>
#include <limits>
#include <map>
#include <set>
#include <utility>

#include "libkv/rpc/http/http_get.h"
#include "libraft/base/url.h"
#include "tools/common/cluster/id.h"
#include "tools/common/output/text.h"
#include "tools/kvctl/cluster/member_lookup.h"
#include "tools/kvctl/keys/history.h"

namespace tools::kvctl {
namespace {

using etcdserverpb::Member;

constexpr std::string_view kNoneReached = "no endpoint could be reached: ";

/// A member without data rejects all calls, and one that is cut off waits for a token that was issued
/// elsewhere. Both serve their metrics.
MemberReport explain_missing_status(const Client& client, const Endpoint& endpoint,
                                    const kv::client::Error& error) {
  MemberReport report{.problem = error.text};
  if (error.code == ErrorCode::kTemporary) {
    report.is_repairing =
        read_metrics(client, endpoint).metrics.sum("kvd_repair_in_progress").value_or(0) > 0;
  } else if (error.code == ErrorCode::kTimeout && !client.settings().user.empty()) {
    auto brief = client.settings();
    brief.timeout = brief.dial_timeout = std::chrono::seconds(1);
    const MetricValues metrics = read_metrics(Client(client, std::move(brief)), endpoint).metrics;
    for (const MetricSeries& one : metrics.series("kvd_condition_seconds")) {
      if (one.label("condition") == "cannot-serve") report.outage = one.label("reason");
    }
  }
  return report;
}

MemberReport read_endpoint(Client& client, const Endpoint& endpoint) {
  const auto status = client.call(etcdserverpb::StatusRequest());
  if (!status) return explain_missing_status(client, endpoint, status.error());
  MemberReport report = read_metrics(client, endpoint);
  report.status = *status;
  return report;
}

/// Returns `all` and the client URLs of all members, without duplicates. URLs that kvctl cannot use are
/// left out.
std::vector<Endpoint> all_endpoints(std::vector<Endpoint> all,
                                    const etcdserverpb::MemberListResponse& members) {
  for (const Member& member : members.members()) {
    for (const std::string& url : member.clienturls()) {
      const auto endpoint = parse_endpoint(url);
      const auto is_same = [&](const Endpoint& other) { return same_address(*endpoint, other); };
      if (endpoint && std::ranges::none_of(all, is_same)) all.push_back(*endpoint);
    }
  }
  return all;
}

/// Returns why a member was not reached at its client URLs. Each of them was tried on its own, so the error
/// need not say that no endpoint could be reached.
std::string describe_problem(const Member& member, const std::vector<Endpoint>& endpoints,
                             const std::vector<MemberReport>& reports) {
  for (const std::string& url : member.clienturls()) {
    const auto own = parse_endpoint(url);
    for (std::size_t i = 0; own && i < endpoints.size(); ++i) {
      if (!same_address(endpoints[i], *own)) continue;
      if (reports[i].status) return url + ": another member responds at this address";
      const std::string& text = reports[i].problem;
      return text.starts_with(kNoneReached) ? text.substr(kNoneReached.size()) : text;
    }
  }
  return "it has not published a client URL";
}

bool has_endpoint(const Member& member, const Endpoint& endpoint) {
  return std::ranges::any_of(member.clienturls(), [&endpoint](const std::string& url) {
    const auto own = parse_endpoint(url);
    return own && same_address(*own, endpoint);
  });
}

bool belongs_to_silent_member(const Endpoint& endpoint, const ClusterReport& cluster) {
  return std::ranges::any_of(cluster.members, [&endpoint](const MemberReport& member) {
    return !member.status && has_endpoint(member.member, endpoint);
  });
}

/// Reads the alarms from the errors in the status, "memberID:7 alarm:NOSPACE", because the request for their
/// list needs a quorum. If there is a leader, only its status counts: other members may be behind.
std::vector<etcdserverpb::AlarmMember> reported_alarms(const ClusterReport& cluster) {
  std::vector<etcdserverpb::AlarmMember> alarms;
  std::set<std::string> seen;
  for (const MemberReport& member : cluster.members) {
    if (!member.status || (cluster.leader() != nullptr && !member.leads())) continue;
    for (const std::string& error : member.status->errors()) {
      etcdserverpb::AlarmMember alarm;
      for (const std::string_view field : raft::split_list(error, ' ')) {
        const std::string value(field.substr(field.find(':') + 1));
        auto type = etcdserverpb::NONE;
        if (field.starts_with("memberID:"))
          alarm.set_memberid(parse_number<std::uint64_t>(value).value_or(0));
        if (field.starts_with("alarm:") && etcdserverpb::AlarmType_Parse(value, &type)) alarm.set_alarm(type);
      }
      if (alarm.alarm() != etcdserverpb::NONE && seen.insert(error).second) alarms.push_back(alarm);
    }
  }
  return alarms;
}

/// Like reported_alarms(), for members that give no status.
std::vector<etcdserverpb::AlarmMember> alarms_in_metrics(const ClusterReport& cluster) {
  const auto leads = [](const MemberReport& one) { return one.metrics.sum("etcd_server_is_leader") == 1; };
  const bool has_leader = std::ranges::any_of(cluster.members, leads);
  std::vector<etcdserverpb::AlarmMember> alarms;
  std::set<std::string> seen;
  for (const MemberReport& member : cluster.members) {
    if (has_leader && !leads(member)) continue;
    for (const MetricSeries& condition : member.metrics.series("kvd_condition_seconds")) {
      auto type = etcdserverpb::NONE;
      if (!etcdserverpb::AlarmType_Parse(condition.label("alarm"), &type) ||
          !seen.insert(condition.label("alarm") + condition.label("member")).second)
        continue;
      etcdserverpb::AlarmMember& alarm = alarms.emplace_back();
      alarm.set_memberid(parse_id(condition.label("member")).value_or(0));
      alarm.set_alarm(type);
    }
  }
  return alarms;
}

constexpr double kNoQuota = std::numeric_limits<double>::infinity();

std::optional<double> configured_quota(const MemberReport& member) {
  const auto quota = member.metrics.sum("etcd_server_quota_backend_bytes");
  if (!quota) return std::nullopt;
  return *quota > 0 ? *quota : kNoQuota;
}

/// Members of etcd know only their own quota.
bool shares_quota(const MemberReport& member) {
  return !member.metrics.series("kvd_build_info").empty();
}

}  // namespace

MemberReport read_metrics(const Client& client, const Endpoint& endpoint) {
  MemberReport report{.endpoint = endpoint.text};
  const auto now = [] {
    return std::chrono::duration<double>(std::chrono::system_clock::now().time_since_epoch());
  };
  const auto timeout = std::max(client.settings().dial_timeout, client.settings().timeout);
  const auto sent = now();
  const auto page = kv::rpc::http_get(channel_options(client.settings(), endpoint, timeout), "/metrics");
  const auto received = now();
  if (!page) {
    report.metrics_error = page.error().text();
    return report;
  }
  if (page->status == 200) report.metrics = MetricValues(page->body);
  if (page->date) {
    const std::chrono::duration<double> date = page->date->time_since_epoch();
    report.clock = ClockOffset{.min = (date - received).count(), .max = (date - sent).count() + 1};
  }
  return report;
}

std::string MemberReport::name() const {
  return member.name().empty() ? id_text(member.id()) : member.name();
}

std::string MemberReport::role() const {
  if (!status) return member.name().empty() ? "has not started" : "does not respond";
  if (leads()) return "leader";
  if (status->leader() == 0) return "no leader";
  return member.islearner() ? "learner" : "follower";
}

std::string ClusterReport::names_of(const std::function<bool(const MemberReport&)>& filter) const {
  std::string names;
  for (const MemberReport& member : members) {
    if (filter(member)) names += (names.empty() ? "" : ", ") + member.name();
  }
  return names;
}

Advice ClusterReport::for_root(Advice advice) const {
  if (!lacks_root) return advice;
  return {advice.text + ". This needs the role root; to see the commands, log in as a user who has it"};
}

bool is_refused_as_root(Client& client) {
  const auto users = client.call(etcdserverpb::AuthUserListRequest());
  return !users && users.error().code == ErrorCode::kNoPermission;
}

std::set<std::uint64_t> ClusterReport::leaders() const {
  std::set<std::uint64_t> ids;
  for (const MemberReport& member : members) {
    if (member.leads()) ids.insert(member.member.id());
  }
  for (const MemberReport& other : unlisted) {
    if (other.status && other.status->leader() != 0) ids.insert(other.status->leader());
  }
  return ids;
}

const MemberReport* ClusterReport::leader() const {
  const auto found = std::ranges::find_if(members, &MemberReport::leads);
  return found == members.end() ? nullptr : &*found;
}

std::int64_t ClusterReport::revision() const {
  std::int64_t latest = 0;
  for (const MemberReport& member : members) {
    if (member.status) latest = std::max(latest, member.status->header().revision());
  }
  return latest;
}

bool ClusterReport::awaits_first_quorum() const {
  return std::ranges::all_of(members, [](const MemberReport& one) { return one.member.name().empty(); });
}

std::optional<double> ClusterReport::quota_of(const MemberReport& member) const {
  const auto own = configured_quota(member);
  if (!own) return std::nullopt;
  std::vector<double> of_voters;
  for (const MemberReport& one : members) {
    if (shares_quota(member) && !one.member.islearner())
      of_voters.push_back(shares_quota(one) ? configured_quota(one).value_or(*own) : *own);
  }
  std::ranges::sort(of_voters);
  const double quota = of_voters.empty() ? *own : std::max(*own, of_voters[of_voters.size() / 2]);
  return quota < kNoQuota ? quota : 0;
}

Outcome<HistorySize> measure_history(Client& client, std::int64_t revision) {
  constexpr std::chrono::seconds kTimeMax{3};
  constexpr std::size_t kPrefixesMax = 10'000;
  constexpr std::size_t kPrefixBytesMax = 128;
  const KeyRange all = prefix_range("");
  TRY_ASSIGN(const std::int64_t oldest, oldest_revision(client, all.key, revision));
  HistorySize history;
  std::map<std::string, std::uint64_t> prefixes;
  const auto add = [&](const mvccpb::Event& event) {
    if (!event.has_prev_kv()) return;
    const std::string& key = event.kv().key();
    const std::size_t bytes = event.prev_kv().ByteSizeLong();
    history.bytes += bytes;
    for (auto slash = key.find('/', 1); slash < kPrefixBytesMax; slash = key.find('/', slash + 1)) {
      const std::string prefix = key.substr(0, slash + 1);
      if (prefixes.size() < kPrefixesMax || prefixes.contains(prefix)) prefixes[prefix] += bytes;
    }
  };
  const SteadyTime deadline = SteadyTime::clock::now() + kTimeMax;
  TRY(replay_history(client, {.range = all, .revision = oldest + 1, .prev_kv = true}, revision, add,
                     deadline));
  history.is_complete = SteadyTime::clock::now() < deadline;
  for (const auto& [prefix, bytes] : prefixes) {
    if (bytes > history.bytes / 2) history.prefix = prefix;
  }
  return history;
}

Outcome<ClusterReport> read_cluster(Client& client) {
  TRY_ASSIGN(const auto members, client.call(etcdserverpb::MemberListRequest()));
  const std::vector<Endpoint> endpoints = all_endpoints(client.settings().endpoints, members);
  const auto reports = query_all<MemberReport>(without_waiting(client), endpoints, read_endpoint);
  ClusterReport cluster{.time = std::chrono::steady_clock::now(), .id = members.header().cluster_id()};
  for (const Member& member : members.members()) {
    MemberReport& one = cluster.members.emplace_back();
    for (const MemberReport& report : reports) {
      const bool is_own = report.status && report.status->header().member_id() == member.id();
      // An endpoint may be a proxy that passes on only gRPC.
      if (is_own && (!one.status || !one.metrics_error.empty())) one = report;
    }
    one.member = member;
    if (one.status) continue;
    if (member.clienturls_size() > 0) one.endpoint = member.clienturls(0);
    one.problem = describe_problem(member, endpoints, reports);
    for (std::size_t i = 0; i < endpoints.size(); ++i) {
      if (!has_endpoint(member, endpoints[i])) continue;
      one.is_repairing = one.is_repairing || reports[i].is_repairing;
      if (one.outage.empty()) one.outage = reports[i].outage;
    }
  }
  for (std::size_t i = 0; i < endpoints.size(); ++i) {
    if (!reports[i].status) continue;
    const auto& header = reports[i].status->header();
    if (header.cluster_id() != members.header().cluster_id()) {
      cluster.foreign_endpoints.push_back(endpoints[i].text);
    } else if (std::ranges::count(members.members(), header.member_id(), &Member::id) == 0) {
      cluster.unlisted.push_back(reports[i]);
    }
  }
  for (std::size_t i = 0; i < client.settings().endpoints.size(); ++i) {
    if (!reports[i].status && !belongs_to_silent_member(endpoints[i], cluster))
      cluster.failed_endpoints.push_back(endpoints[i].text);
  }
  cluster.alarms = reported_alarms(cluster);
  return cluster;
}

ClusterReport read_without_login(const Client& client, std::string obstacle) {
  ClusterReport cluster{.members = query_all<MemberReport>(client, client.settings().endpoints, read_metrics),
                        .time = std::chrono::steady_clock::now(),
                        .obstacle = std::move(obstacle),
                        .lacks_root = true};
  for (MemberReport& member : cluster.members) {
    member.member.set_name(member.endpoint);
    for (const MetricSeries& series : member.metrics.series("etcd_server_id"))
      member.member.set_id(parse_id(series.label("server_id")).value_or(0));
  }
  cluster.alarms = alarms_in_metrics(cluster);
  return cluster;
}

}  // namespace tools::kvctl
