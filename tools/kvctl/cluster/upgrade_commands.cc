// upgrade status, upgrade confirm, and etcdctl's spelling of the latter: downgrade cancel.
#include <algorithm>
#include <chrono>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "libkv/api/proto/rpc.pb.h"
#include "tools/common/output/layout.h"
#include "tools/common/output/text.h"
#include "tools/kvctl/advice.h"
#include "tools/kvctl/command.h"
#include "tools/kvctl/diagnosis/upgrade_state.h"
#include "tools/kvctl/output/output.h"

namespace tools::kvctl {
namespace {

using etcdserverpb::DowngradeRequest;

/// Members tell each other their versions once a second, so one that has just started may not know them.
constexpr std::chrono::milliseconds kConfirmRetryInterval{200};

std::string upgrade_json(const ClusterReport& cluster, const UpgradeState& state,
                         const AdvisedCluster& advised) {
  JsonWriter json;
  json.begin_object().key("state").string(state.name()).key("text").string(state.text);
  write_advice(json, state.next, advised);
  json.key("members").begin_array();
  for (const MemberReport& member : cluster.members) {
    json.begin_object().key("name").string(member.name()).key("id").string(id_text(member.member.id()));
    json.key("version").string(build_of(member));
    json.key("migration_postponed").boolean(has_postponed_migration(member)).end_object();
  }
  return json.end_array().end_object().take();
}

Outcome<ExitCode> run_upgrade_status(Context& context) {
  TRY_ASSIGN(ClusterReport cluster, read_cluster(context.client));
  if (cluster.leader() != nullptr && upgrade_state(cluster).stage == UpgradeState::Stage::kUnconfirmed)
    cluster.lacks_root = is_refused_as_root(context.client);
  const UpgradeState state = upgrade_state(cluster);
  const AdvisedCluster advised{context.cluster_options, cluster.id};
  std::ostream& out = context.io.out;
  if (context.settings.format != Format::kSimple) {
    out << upgrade_json(cluster, state, advised) << '\n';
    return kExitOk;
  }
  out << wrapped("Upgrade  ", printable(state.text), layout_columns(out));
  if (!state.next.text.empty()) out << advice_lines("Next     ", state.next, advised, layout_columns(out));
  std::vector<std::vector<std::string>> rows;
  for (const MemberReport& member : cluster.members) {
    const std::string build = build_of(member);
    rows.push_back({member.name(), member.role(), build.empty() ? "unknown" : build});
  }
  std::ranges::sort(rows);
  out << '\n' << draw_columns({"member", "role", "version"}, rows);
  return kExitOk;
}

/// Returns false if there was nothing to confirm. Looks at the members again afterwards, because the request
/// has no effect if a member is added meanwhile.
Outcome<bool> confirm_upgrade(Context& context) {
  using Stage = UpgradeState::Stage;
  const SteadyTime began = SteadyTime::clock::now();
  DowngradeRequest request;
  request.set_action(DowngradeRequest::CANCEL);
  for (bool is_sent = false;; std::this_thread::sleep_for(kConfirmRetryInterval)) {
    const auto cluster = read_cluster(context.client);
    if (!cluster)
      return refuse(is_sent ? Failure{kExitUnknown, cluster.error().text}
                            : mark_not_applied(cluster.error()));
    const UpgradeState state = upgrade_state(*cluster);
    if (state.stage == Stage::kNone || state.stage == Stage::kMigrationPostponed) return is_sent;
    if (is_sent && state.stage != Stage::kUnconfirmed && !has_unused_commands(*cluster)) return true;
    if (state.stage != Stage::kUnconfirmed)
      return refuse(
          kExitNo,
          (state.stage == Stage::kEtcdDowngrade ? state.text : "not all members report the same version") +
              advice_message({"; run", {kvctl_command({"upgrade", "status"})}}, {context.cluster_options}));
    const auto response = context.client.call(request);
    if (response && !std::exchange(is_sent, true)) continue;
    if (!response && response.error().reason != Reason::kNoDowngrade) return refuse(response.error());
    const auto timeout = context.settings.timeout;
    if (timeout.count() != 0 && SteadyTime::clock::now() - began > timeout)
      return refuse(kExitTemporary,
                    "the members have not heard each other's versions" +
                        advice_message({"; run", {kvctl_command({"doctor"})}}, {context.cluster_options}));
  }
}

Outcome<ExitCode> run_upgrade_confirm(Context& context) {
  TRY_ASSIGN(const bool confirmed, confirm_upgrade(context));
  if (context.settings.format != Format::kSimple) {
    context.io.out << R"({"confirmed":)" << bool_text(confirmed) << "}\n";
  } else if (confirmed) {
    context.io.out << "The upgrade is confirmed; the features of the new release are enabled.\n";
  } else {
    context.io.out << "No upgrade needs a confirmation.\n";
  }
  return kExitOk;
}

Outcome<ExitCode> run_downgrade_cancel(Context& context) {
  DowngradeRequest request;
  request.set_action(DowngradeRequest::CANCEL);
  TRY_ASSIGN(const auto response, context.client.call(request));
  show_response(context, response, "Downgrade cancel success, cluster version " + response.version() + "\n",
                field_line("Version", response.version()));
  return kExitOk;
}

}  // namespace

extern const CommandList kUpgradeCommands = {
    Command(run_upgrade_status, kJsonFormats,
            {.name = "upgrade status",
             .summary = "Show how far an upgrade has come, and the next step",
             .details = "The exit code is 0 in every state. In JSON, \"state\" is one of these:\n\n"
                        "  none                  no upgrade is pending\n"
                        "  in-progress           only some members are known to run the new version\n"
                        "  unconfirmed           all run it, but the new features are not enabled yet\n"
                        "  migration-postponed   a member has yet to convert its data directory\n"
                        "  unknown               a member does not respond, or serves no metrics\n"
                        "  etcd-downgrade        the members are etcd, and are being downgraded",
             .examples = "kvctl upgrade status\n"
                         "kvctl upgrade status -w json | jq -r .state"}),
    Command(run_upgrade_confirm, kJsonFormats,
            {.name = "upgrade confirm",
             .summary = "Confirm an upgrade, to enable the features of the new release",
             .details = "Until then, the cluster still uses the commands of an older release. Without this\n"
                        "command, an upgrade is confirmed after 24 hours without a restart of a member.\n"
                        "\n"
                        "Exits with code 1 unless all members are known to run the same version. Succeeds\n"
                        "if there is nothing to confirm.",
             .examples = "kvctl upgrade confirm"}),
    Command(run_downgrade_cancel, kAnyFormat,
            {.name = "downgrade cancel",
             .summary = "Like upgrade confirm, as etcdctl spells it",
             .details = "Fails if there is nothing to confirm. With etcd, it cancels a downgrade."})};

}  // namespace tools::kvctl
