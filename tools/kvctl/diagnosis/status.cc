#include "tools/kvctl/diagnosis/status.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <thread>
#include <vector>

#include "tools/common/output/colour.h"
#include "tools/common/output/layout.h"
#include "tools/common/output/text.h"
#include "tools/kvctl/diagnosis/findings.h"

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

Outcome<ExitCode> print_summary(Context& context) {
  auto status = read_status(context.client);
  if (!status) {
    Failure& failure = status.error();
    if ((failure.exit == kExitTimeout || failure.exit == kExitTemporary) && !context.settings.user.empty())
      failure.text +=
          advice_message({"; a login needs a quorum. To see what the members tell without one, run",
                          {kvctl_command({"doctor"})}},
                         {context.cluster_options});
    return refuse(failure);
  }
  std::ostream& out = context.io.out;
  const Format format = context.settings.format;
  out << (format == Format::kJson || format == Format::kJsonl
              ? status_json(*status) + '\n'
              : status_screen(*status, layout_columns(out), colours_reports(out), context.cluster_options));
  return is_well(*status) ? kExitOk : kExitNo;
}

Outcome<ExitCode> run_status(Context& context) {
  return repeat_status(context, print_summary);
}

}  // namespace

Outcome<ExitCode> repeat_status(Context& context, Command::Run report) {
  const bool repeats = context.options.is_set("watch");
  if (context.options.is_set("times") && !repeats) return refuse_usage("--times needs --watch");
  for (std::int64_t printed = 1;; ++printed) {
    Outcome<ExitCode> outcome = report(context);
    if (!repeats || printed == context.options.number("times")) return outcome;
    TRY(context.flush());
    if (!outcome) context.io.err << "Error: " << printable_text(outcome.error().text) << std::endl;
    std::this_thread::sleep_for(context.options.duration("watch"));
    if (context.settings.format != Format::kJsonl) context.io.out << '\n';
  }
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
  if (std::ranges::any_of(status.now.members, is_behind) || status.now.leaders().size() > 1) {
    std::this_thread::sleep_for(kTimeToCatchUp);
    TRY_ASSIGN(status.now, read_cluster(client));
  }
  status.time = std::chrono::floor<std::chrono::seconds>(std::chrono::system_clock::now());
  try_reads(without_waiting(client), status);
  std::ranges::sort(status.now.members, {}, &MemberReport::name);
  return status;
}

extern const CommandList kStatusCommand = {Command(
    run_status, kTableFormats,
    {.name = "status",
     .summary = "Show health, leader, storage, backups and upgrades",
     .details = "Checks the whole cluster, also without --cluster. Exits with code 1 if it is unhealthy\n"
                "or has no quorum, or if a member or an endpoint does not respond.\n\n"
                "In JSON, \"health\" is healthy, unknown, warning, unhealthy or unavailable, and\n"
                "\"backups\" is current, failing, unknown or none.",
     .options = kStatusOptions,
     .examples = "kvctl status --watch 5s\n"
                 "kvctl status -w json | jq -r .health"})};

}  // namespace tools::kvctl
