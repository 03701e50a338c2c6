// endpoint status, endpoint health, endpoint hashkv: the request is sent to each endpoint separately.
#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <utility>

#include "libraft/base/text.h"
#include "tools/kvctl/cluster/member_lookup.h"
#include "tools/kvctl/command.h"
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
                     << login_advice(context.settings, results[i].error().reason) << ")\n";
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

/// Returns why the endpoint is not healthy, or an empty text if it is. As for etcdctl, an endpoint is
/// healthy if it serves a linearizable read and no alarm is active.
MemberResponse<Error> find_health_problem(Client& client, bool follows_etcd) {
  const auto response = client.get("health");
  if (!response && response.error().reason != Reason::kPermissionDenied) return {response.error()};
  auto alarms = client.call(etcdserverpb::AlarmRequest());
  if (!alarms) {
    alarms.error().text.insert(0, "unable to fetch the alarm list: ");
    return {alarms.error()};
  }
  std::string text;
  for (const auto& alarm : alarms->alarms()) text += " " + etcdserverpb::AlarmType_Name(alarm.alarm());
  if (!text.empty()) text = follows_etcd ? "Active Alarm(s):" + text + " " : "active alarms:" + text;
  return {Error{.text = text}, alarms->header().member_id(), alarms->header().cluster_id()};
}

MemberResponse<EndpointHealth> query_health(bool follows_etcd, Client& client, const Endpoint& endpoint) {
  const auto began = std::chrono::steady_clock::now();
  const auto [problem, responder, cluster] = find_health_problem(client, follows_etcd);
  EndpointHealth health{.endpoint = endpoint.text, .error = problem.text, .reason = problem.reason};
  health.took = std::chrono::steady_clock::now() - began;
  return {health, responder, cluster};
}

Outcome<ExitCode> print_endpoint_status(Context& context) {
  const auto query = [&](Client& client, const Endpoint& endpoint) -> Outcome<ItemResponse> {
    TRY_ASSIGN(const auto status, client.call(etcdserverpb::StatusRequest()));
    return ItemResponse{status_item(endpoint.text, status, style_of(context.settings)),
                        status.header().member_id(), status.header().cluster_id()};
  };
  return query_and_print(context, "status", kStatusHeading, query);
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
      return refuse(kExitNo, "unhealthy cluster" + login_advice(context.settings, health.reason));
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

}  // namespace

extern const CommandList kEndpointCommands = {
    Command([](Context& context) { return repeat_status(context, print_endpoint_status); }, kListFormats,
            {.name = "endpoint status",
             .summary = "Print the status of each endpoint, as etcdctl does",
             .details = "Prints the version of etcd's API, database size, leader, Raft term and index.\n"
                        "\n"
                        "Exits with code 1 if some endpoints do not respond. If none does, the exit code is\n"
                        "that of the failed request, such as 69.",
             .options = kStatusOptions,
             .examples = "kvctl endpoint status --endpoints a:2379,b:2379 -w table"}),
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
