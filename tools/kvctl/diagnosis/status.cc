#include "tools/kvctl/diagnosis/status.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <thread>
#include <vector>

#include "tools/common/output/hint.h"
#include "tools/common/output/layout.h"
#include "tools/kvctl/cluster/member_lookup.h"
#include "tools/kvctl/diagnosis/findings.h"
#include "tools/kvctl/diagnosis/top_view.h"

namespace tools::kvctl {
namespace {

constexpr std::chrono::milliseconds kDialTimeoutMax{1000};

/// Returns why a linearizable read fails, or an empty string. A refusal does not prove a quorum, so a user
/// who may not read the key asks for the members instead.
std::string try_linearizable_read(Client& client, const Endpoint& /*endpoint*/) {
  const auto key = client.get("health");
  if (key) return "";
  if (key.error().code != ErrorCode::kNoPermission) return key.error().text;
  const auto members = current_members(client);
  return members ? "" : members.error().text;
}

/// Tries all voting members that respond. If there are commands to advise, asks one that serves whether the
/// user has the role root.
void try_reads(const Client& client, ClusterStatus& status) {
  std::vector<Endpoint> endpoints;
  std::vector<std::uint64_t> ids;
  for (const MemberReport& member : status.now.members) {
    const auto endpoint = parse_endpoint(member.endpoint);
    if (!member.status || member.member.islearner() || !endpoint) continue;
    if (member.status->leader() == 0) {
      status.now.reads[member.member.id()] = "it knows no leader";
      continue;
    }
    // An endpoint of the user may have TLS without saying so in its text.
    const auto& given = client.settings().endpoints;
    const auto same = std::ranges::find(given, member.endpoint, &Endpoint::text);
    endpoints.push_back(same == given.end() ? *endpoint : *same);
    ids.push_back(member.member.id());
  }
  const auto results = query_all<std::string>(client, endpoints, try_linearizable_read);
  for (std::size_t i = 0; i < ids.size(); ++i) status.now.reads[ids[i]] = results[i];
  // The member logs a refusal, so it is only asked if the answer matters.
  const auto has_commands = [](const Finding& finding) { return !finding.next.commands.empty(); };
  if (std::ranges::none_of(find_problems(status.earlier, status.now, status.time), has_commands)) return;
  // At a member that has no quorum, this would take another timeout.
  if (const auto served = std::ranges::find(results, ""); served != results.end()) {
    Client member = client.at(endpoints[static_cast<std::size_t>(served - results.begin())]);
    status.now.lacks_root = is_refused_as_root(member);
  }
}

bool is_well(const ClusterReport& cluster) {
  const auto responds = [](const MemberReport& member) { return member.status.has_value(); };
  return cluster.leader() != nullptr && cluster.alarms.empty() &&
         std::ranges::all_of(cluster.members, responds);
}

Outcome<ExitCode> print_overview(Context& context) {
  // The lag is measured against what was committed at the first report.
  TRY_ASSIGN(const ClusterReport before, read_cluster(context.client));
  Client client(context.client, settings_for_updates(context.client.settings()));
  TRY_ASSIGN(const ClusterReport now, read_cluster(client));
  for (const std::string& line : overview_lines(before, now)) context.io.out << line << '\n';
  if (is_well(now)) return kExitOk;
  return refuse(kExitNo,
                advice_message({"the cluster is not well; for details, run", {kvctl_command({"doctor"})}},
                               {context.cluster_options}));
}

Outcome<ExitCode> run_cluster_status(Context& context) {
  std::ostream& out = context.io.out;
  const bool is_text = context.settings.format == Format::kSimple;
  hint_at_status_screen(context);
  if (is_text && !is_for_people(out)) return print_overview(context);
  TRY_ASSIGN(const ClusterStatus status, read_status(context.client));
  out << (is_text ? status_screen(status, layout_columns(out), colours_reports(out), context.cluster_options)
                  : status_json(status) + '\n');
  return is_well(status.now) ? kExitOk : kExitNo;
}

}  // namespace

void hint_at_status_screen(const Context& context) {
  if (!context.is_piped_by_default()) return;
  print_hint(context.io.err,
             advice_message({"a pipe gets the lines for scripts, and only a terminal, as with ssh "
                             "-t, gets the summary. For the health in a pipe, run",
                             {kvctl_command({"doctor"})}},
                            {context.cluster_options}));
}

kv::client::Settings settings_for_updates(kv::client::Settings settings) {
  settings.dial_timeout = std::min(settings.dial_timeout, kDialTimeoutMax);
  settings.waits_for_servers = false;
  return settings;
}

Outcome<ClusterStatus> read_status(Client& client) {
  ClusterStatus status;
  TRY_ASSIGN(status.earlier, read_cluster(client));
  status.now = status.earlier;
  const auto is_behind = [&](const MemberReport& member) {
    return missing_entries(status.earlier, member) > 0;
  };
  if (std::ranges::any_of(status.now.members, is_behind)) {
    std::this_thread::sleep_for(kTimeToCatchUp);
    TRY_ASSIGN(status.now, read_cluster(client));
  }
  status.time = std::chrono::floor<std::chrono::seconds>(std::chrono::system_clock::now());
  try_reads(without_waiting(client), status);
  std::ranges::sort(status.now.members, {}, &MemberReport::name);
  return status;
}

extern const CommandList kClusterStatusCommand = {Command(
    run_cluster_status, kJsonFormats,
    {.name = "cluster status",
     .summary = "Like status; for scripts, a line for each member",
     .details =
         "Exits with code 1 if a member does not respond, there is no leader, or an alarm is active.\n\n"
         "In JSON, \"health\" is healthy, unknown, warning, unhealthy or unavailable, and\n"
         "\"backups\" is current, failing, unknown or none.",
     .examples = "kvctl cluster status -w json | jq -r .health"})};

}  // namespace tools::kvctl
