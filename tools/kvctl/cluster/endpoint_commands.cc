// status, endpoint status, endpoint health, endpoint hashkv: the request is sent to each endpoint separately.
#include <algorithm>
#include <cstdint>
#include <functional>
#include <future>
#include <map>
#include <thread>
#include <utility>

#include "libraft/base/text.h"
#include "tools/common/output/colour.h"
#include "tools/common/output/layout.h"
#include "tools/kvctl/advice.h"
#include "tools/kvctl/cluster/member_lookup.h"
#include "tools/kvctl/command.h"
#include "tools/kvctl/diagnosis/cluster_report.h"
#include "tools/kvctl/diagnosis/status.h"
#include "tools/kvctl/output/endpoint_output.h"

namespace tools::kvctl {
namespace {

template <class Value>
struct MemberResponse {
  Value value;
  std::uint64_t responder = 0;  ///< the member ID in the header of the response
  std::uint64_t cluster = 0;    ///< the cluster ID there
};
using ItemResponse = MemberResponse<ListItem>;
using EndpointQuery = std::function<Outcome<ItemResponse>(Client&, const Endpoint&)>;
using EndpointResults = std::vector<Outcome<ItemResponse>>;

/// `clusters` has an ID for each of `endpoints`, which is 0 if it has not responded.
void warn_of_several_clusters(const Context& context, const std::vector<Endpoint>& endpoints,
                              const std::vector<std::uint64_t>& clusters) {
  std::map<std::uint64_t, std::vector<std::string>> members;
  for (std::size_t i = 0; i < clusters.size(); ++i) {
    if (clusters[i] != 0) members[clusters[i]].push_back(printable(endpoints[i].text));
  }
  if (members.size() < 2) return;
  const auto describe = [](const auto& one) {
    return id_text(one.first) + " (" + raft::joined(one.second, ", ") + ")";
  };
  context.io.out.flush();
  context.io.err << "warning: the endpoints belong to " << members.size()
                 << " clusters: " << raft::joined(members, ", ", describe)
                 << "; see TWO CLUSTERS in kvd-recovery(7)\n";
}

EndpointResults query_targets(const Client& client, const Targets& targets, const EndpointQuery& query) {
  EndpointResults results = query_all(client, targets.endpoints, query);
  std::vector<std::uint64_t> responders;
  for (const auto& result : results) responders.push_back(result ? result->responder : 0);
  for (std::size_t i = 0; i < results.size(); ++i) {
    if (const auto missed = targets.missed_owner(i, responders)) results[i] = refuse(*missed);
  }
  return results;
}

/// Returns kExitNo if some of the endpoints have failed, and the exit code of the first one if all have.
ExitCode exit_code_of(const EndpointResults& results) {
  const auto failures = std::ranges::count_if(results, [](const auto& result) { return !result; });
  if (failures == 0) return kExitOk;
  return failures == std::ssize(results) ? results.front().error().exit : kExitNo;
}

ExitCode print_results(Context& context, std::string_view what, const std::vector<std::string>& heading,
                       const std::vector<Endpoint>& endpoints, const EndpointResults& results) {
  std::vector<ListItem> successful;
  std::vector<std::uint64_t> clusters;
  for (std::size_t i = 0; i < results.size(); ++i) {
    clusters.push_back(results[i] ? results[i]->cluster : 0);
    if (results[i]) {
      successful.push_back(results[i]->value);
    } else {
      context.io.err << "Failed to get the " << what << " of endpoint " << printable(endpoints[i].text)
                     << " (" << printable(results[i].error().text)
                     << login_advice(context.settings, results[i].error().text) << ")\n";
    }
  }
  print_list(context.io.out, context.settings.format, heading, successful);
  warn_of_several_clusters(context, endpoints, clusters);
  return exit_code_of(results);
}

/// Sends the request to all endpoints and prints the responses.
Outcome<ExitCode> query_and_print(Context& context, std::string_view what,
                                  const std::vector<std::string>& heading, const EndpointQuery& query) {
  TRY_ASSIGN(const Targets targets, endpoints_to_query(context));
  return print_results(context, what, heading, targets.endpoints,
                       query_targets(context.client, targets, query));
}

/// Prints the status of the whole cluster, or that of the endpoints if they do not tell its members. The
/// endpoints alone decide the exit code, so that it does not depend on where the output goes.
Outcome<ExitCode> print_status_screen(Context& context, const std::vector<std::string>& heading,
                                      const EndpointQuery& query) {
  TRY_ASSIGN(const Targets targets, endpoints_to_query(context));
  const std::vector<Endpoint>& endpoints = targets.endpoints;
  const Client client(context.client, context.client.settings());
  auto pending = std::async(std::launch::async, [&] { return query_targets(client, targets, query); });
  const auto status = read_status(context.client);
  const EndpointResults results = pending.get();
  const ExitCode exit = exit_code_of(results);
  if (exit != kExitOk && exit != kExitNo) {
    if (context.options.is_set("watch") || status)
      return print_results(context, "status", heading, endpoints, results);
    std::string text = status.error().text;
    if ((exit == kExitTimeout || exit == kExitTemporary) && !context.settings.user.empty())
      text += advice_message({"; a login needs a quorum. To see what the members tell without one, run",
                              {kvctl_command({"doctor"})}},
                             {context.cluster_options});
    return refuse(exit, std::move(text), status.error().cause);
  }
  if (!status) {
    context.notify("the cluster as a whole cannot be checked: " + status.error().text +
                   login_advice(context.settings, status.error().text));
    return print_results(context, "status", heading, endpoints, results);
  }
  context.io.out << status_screen(*status, layout_columns(context.io.out), colours_reports(context.io.out),
                                  context.cluster_options)
                 << std::flush;
  return exit;
}

/// Returns why the endpoint is not healthy, or an empty string if it is. As for etcdctl, an endpoint is
/// healthy if it serves a linearizable read and no alarm is active.
MemberResponse<std::string> find_health_problem(Client& client, bool follows_etcd) {
  const auto response = client.get("health");
  if (!response && response.error().text != "etcdserver: permission denied") return {response.error().text};
  const auto alarms = client.call(etcdserverpb::AlarmRequest());
  if (!alarms) return {"unable to fetch the alarm list: " + alarms.error().text};
  std::string text;
  for (const auto& alarm : alarms->alarms()) text += " " + etcdserverpb::AlarmType_Name(alarm.alarm());
  if (!text.empty()) text = follows_etcd ? "Active Alarm(s):" + text + " " : "active alarms:" + text;
  return {text, alarms->header().member_id(), alarms->header().cluster_id()};
}

MemberResponse<EndpointHealth> query_health(bool follows_etcd, Client& client, const Endpoint& endpoint) {
  const auto began = std::chrono::steady_clock::now();
  const auto [problem, responder, cluster] = find_health_problem(client, follows_etcd);
  EndpointHealth health{.endpoint = endpoint.text, .error = problem};
  health.took = std::chrono::steady_clock::now() - began;
  return {health, responder, cluster};
}

/// Appends the version and the commit of kvd. They are empty if the endpoint's metrics do not tell them.
void add_build(ListItem& item, const MetricValues& metrics) {
  const auto& builds = metrics.series("kvd_build_info");
  const MetricSeries build = builds.empty() ? MetricSeries() : builds.front();
  const std::string version = build.label("version");
  const std::string commit = build.label("commit");
  item.cells.insert(item.cells.end(), {version, commit});
  item.fields.insert(item.fields.size() - 1,
                     field_line("KvdVersion", version) + field_line("KvdCommit", commit));
  JsonWriter json;
  json.begin_object().key("version").string(version).key("commit").string(commit).end_object();
  item.json.insert(item.json.size() - 1, ",\"Kvd\":" + json.text());
}

Outcome<ExitCode> print_endpoint_status(Context& context, bool with_build) {
  const auto query = [&](Client& client, const Endpoint& endpoint) -> Outcome<ItemResponse> {
    TRY_ASSIGN(const auto status, client.call(etcdserverpb::StatusRequest()));
    ListItem item = status_item(endpoint.text, status, style_of(context.settings));
    if (with_build) add_build(item, read_metrics(client, endpoint).metrics);
    return ItemResponse{item, status.header().member_id(), status.header().cluster_id()};
  };
  std::vector<std::string> heading = kStatusHeading;
  if (with_build) heading.insert(heading.end(), {"kvd version", "kvd commit"});
  const Format format = context.settings.format;
  if (is_for_people(context.io.out) &&
      (format == Format::kSimple || (with_build && format == Format::kTable)))
    return print_status_screen(context, heading, query);
  return query_and_print(context, "status", heading, query);
}

/// Prints the status once, or repeatedly with --watch. The last status then determines the exit code.
template <bool kWithBuild>
Outcome<ExitCode> run_endpoint_status(Context& context) {
  if (context.options.is_set("times") && !context.options.is_set("watch"))
    return refuse_usage("--times needs --watch");
  hint_at_status_screen(context);
  if (!context.options.is_set("watch")) return print_endpoint_status(context, kWithBuild);
  const std::int64_t times = context.options.number("times");
  for (std::int64_t printed = 1;; ++printed) {
    TRY_ASSIGN(const ExitCode exit, print_endpoint_status(context, kWithBuild));
    context.io.out << std::flush;
    if (printed == times) return exit;
    std::this_thread::sleep_for(context.options.duration("watch"));
    if (context.settings.format != Format::kJsonl) context.io.out << '\n';
  }
}

Outcome<ExitCode> run_health(Context& context) {
  TRY_ASSIGN(const Targets targets, endpoints_to_query(context));
  std::vector<EndpointHealth> results;
  std::vector<std::uint64_t> responders;
  std::vector<std::uint64_t> clusters;
  for (const auto& [health, responder, cluster] : query_all<MemberResponse<EndpointHealth>>(
           context.client, targets.endpoints, std::bind_front(query_health, context.io.follows_etcd))) {
    results.push_back(health);
    responders.push_back(responder);
    clusters.push_back(cluster);
  }
  for (std::size_t i = 0; i < results.size(); ++i) {
    if (const auto missed = targets.missed_owner(i, responders)) results[i].error = missed->text;
    results[i].healthy = results[i].error.empty();
  }
  print(context.io.out, context.io.err, style_of(context.settings), results);
  warn_of_several_clusters(context, targets.endpoints, clusters);
  for (const EndpointHealth& health : results) {
    if (!health.healthy)
      return refuse(kExitNo, "unhealthy cluster" + login_advice(context.settings, health.error));
  }
  return kExitOk;
}

Outcome<ExitCode> run_hashkv(Context& context) {
  etcdserverpb::HashKVRequest request;
  request.set_revision(context.options.number("rev"));
  const auto query = [&](Client& client, const Endpoint& endpoint) -> Outcome<ItemResponse> {
    TRY_ASSIGN(const auto hash, client.call(request));
    return ItemResponse{hash_item(endpoint.text, hash, style_of(context.settings)), hash.header().member_id(),
                        hash.header().cluster_id()};
  };
  return query_and_print(context, "hash", {"endpoint", "hash", "hash revision"}, query);
}

constexpr std::array kHealthOptions = {kClusterOption};
constexpr std::array kHashOptions = {
    kClusterOption,
    OptionSpec{.name = "rev",
               .kind = ValueKind::kNumber,
               .placeholder = "N",
               .help = "hash the history up to revision N (0: latest)",
               .default_value = "0"},
};

constexpr std::array kStatusOptions = {
    kClusterOption,
    duration_option("watch", "print the status again every TIME"),
    count_option("times", "N", "with --watch: exit after N times (0: never)"),
};

constexpr CommandSpec status_spec(std::string_view name, std::string_view examples) {
  return {.name = name,
          .summary = name == "status" ? "Show health, leader, storage, backups and upgrades"
                                      : "Like status; for scripts, the columns of etcdctl",
          .details =
              "On a terminal, checks the whole cluster, and prints the result on one screen.\n"
              "\n"
              "Into a pipe, prints version, database size, leader, Raft term and index of each endpoint.\n"
              "The version is that of etcd's API; kvctl status adds the version and commit of kvd.\n"
              "\n"
              "Exits with code 1 if some endpoints do not respond. If none does, the exit code is\n"
              "that of the failed request, such as 69.",
          .options = kStatusOptions,
          .examples = examples};
}

}  // namespace

extern const CommandList kEndpointCommands = {
    Command(run_endpoint_status<true>, kListFormats,
            status_spec("status", "kvctl status\nkvctl status --watch 5s")),
    Command(run_endpoint_status<false>, kListFormats,
            status_spec("endpoint status", "kvctl endpoint status --endpoints a:2379,b:2379 -w table")),
    Command(run_health, kListFormats,
            {.name = "endpoint health",
             .summary = "Check the health of each endpoint",
             .details = "An endpoint is healthy if it serves a linearizable read and no alarm is active.\n"
                        "Exits with code 1 if an endpoint is not healthy.\n\n"
                        "Full disks raise no alarm; kvctl doctor reports them.",
             .options = kHealthOptions,
             .examples = "kvctl endpoint health --cluster"}),
    Command(run_hashkv, kListFormats,
            {.name = "endpoint hashkv",
             .summary = "Print a hash of the data of each endpoint",
             .details = "Members that have the same data print the same hash for the same revision.\n"
                        "\n"
                        "Exits with code 1 if some endpoints do not respond. If none does, the exit code is\n"
                        "that of the failed request, such as 69.",
             .options = kHashOptions,
             .examples = "kvctl endpoint hashkv --cluster --rev 1000"})};

}  // namespace tools::kvctl
