// alarm list, alarm disarm, compaction, defrag.
#include <array>
#include <chrono>
#include <cstdint>
#include <optional>
#include <vector>

#include "libkv/api/proto/rpc.pb.h"
#include "tools/common/output/layout.h"
#include "tools/common/output/text.h"
#include "tools/kvctl/cluster/identity.h"
#include "tools/kvctl/cluster/member_lookup.h"
#include "tools/kvctl/command.h"
#include "tools/kvctl/output/output.h"

namespace tools::kvctl {
namespace {

using etcdserverpb::AlarmResponse;

constexpr std::array kCompactionOptions = {
    OptionSpec{.name = "physical", .help = "wait until the server has removed the data from disk"},
};

constexpr std::array kDefragOptions = {
    kClusterOption,
    OptionSpec{.name = "strict", .help = "fail, instead of warning, if deleted data has to remain for now"},
};

void print_alarms(const Context& context, const AlarmResponse& response) {
  if (context.settings.format == Format::kSimple && is_for_people(context.io.out)) {
    std::vector<std::vector<std::string>> rows;
    for (const auto& alarm : response.alarms())
      rows.push_back({id_text(alarm.memberid()), AlarmType_Name(alarm.alarm())});
    context.io.out << (rows.empty() ? "no alarms\n" : draw_columns({"member", "alarm"}, rows));
    return;
  }
  const bool in_lines = context.settings.format == Format::kJsonl;
  std::string text;
  std::string fields;
  for (const auto& alarm : response.alarms()) {
    const std::string& type = AlarmType_Name(alarm.alarm());
    text += "memberID:" + std::to_string(alarm.memberid()) + " alarm:" + type +
            (context.io.follows_etcd ? "\n" : " \n");
    fields += id_field(style_of(context.settings), "MemberID", alarm.memberid()) + "\"AlarmType\" : " + type +
              "\n\n";
    if (in_lines) context.io.out << to_json(alarm, context.settings.hex) << '\n';
  }
  if (!in_lines) show_response(context, response, text, fields);
}

Outcome<ExitCode> run_alarm_list(Context& context) {
  etcdserverpb::AlarmRequest request;  // by default GET, for all members
  TRY_ASSIGN(const auto response, context.client.call(request));
  print_alarms(context, response);
  return kExitOk;
}

/// Disarms each active alarm separately, like etcdctl.
Outcome<ExitCode> run_alarm_disarm(Context& context) {
  TRY_ASSIGN(const auto raised, context.client.call(etcdserverpb::AlarmRequest()));
  AlarmResponse disarmed;
  *disarmed.mutable_header() = raised.header();
  for (const auto& alarm : raised.alarms()) {
    etcdserverpb::AlarmRequest request;
    request.set_action(etcdserverpb::AlarmRequest::DEACTIVATE);
    request.set_memberid(alarm.memberid());
    request.set_alarm(alarm.alarm());
    TRY_ASSIGN(const auto response, context.client.call(request));
    *disarmed.mutable_header() = response.header();
    disarmed.mutable_alarms()->MergeFrom(response.alarms());
  }
  print_alarms(context, disarmed);
  return kExitOk;
}

/// The ID of the member that `client` is connected to, or 0. etcd's response to Defragment has no header.
std::uint64_t responder_of(Client& client) {
  const auto status = client.call(etcdserverpb::StatusRequest());
  return status ? status->header().member_id() : 0;
}

/// Each member has its own database files, so the request is sent to each endpoint.
Outcome<ExitCode> run_defrag(Context& context) {
  TRY_ASSIGN(const Targets targets, endpoints_to_query(context));
  std::optional<Failure> first;
  const auto report = [&](const Endpoint& endpoint, const Failure& failure) {
    context.io.err << "Failed to defragment etcd member[" << printable(endpoint.text) << "] ("
                   << printable(failure.text) << ")\n";
    if (!first) first = failure;
  };
  std::vector<std::uint64_t> responders;
  for (const Endpoint& endpoint : targets.endpoints) {
    Client client = context.client.at(endpoint);
    // From this machine, the client URL of a member may lead to another cluster.
    const std::uint64_t expected = context.settings.expected_cluster;
    if (const auto same = expected == 0 ? Outcome<void>() : require_cluster(client, expected); !same) {
      report(endpoint, same.error());
      responders.push_back(0);
      continue;
    }
    const auto began = std::chrono::steady_clock::now();
    const auto answer = client.call(etcdserverpb::DefragmentRequest());
    const std::string took = ". took " + format_duration(std::chrono::steady_clock::now() - began);
    responders.push_back(answer && !targets.owners.empty() ? responder_of(client) : 0);
    if (answer && !answer->warning().empty()) {
      if (!first && context.options.is_on("strict"))
        first = Failure{kExitTemporary, "deleted data remains; try again later"};
      context.io.err << "Warning: etcd member[" << printable(endpoint.text)
                     << "] is only partly defragmented: " << answer->warning() << '\n';
    } else if (answer) {
      context.io.out << "Finished defragmenting etcd member[" << printable(endpoint.text) << "]"
                     << (context.io.follows_etcd ? took : "") << '\n';
    } else {
      report(endpoint, failure_of(answer.error()));
    }
  }
  for (std::size_t i = 0; i < responders.size(); ++i) {
    if (const auto missed = targets.missed_owner(i, responders)) report(targets.endpoints[i], *missed);
  }
  if (first) return refuse(std::move(*first));
  return kExitOk;
}

Outcome<ExitCode> run_compaction(Context& context) {
  const std::string& text = context.options.arguments()[0];
  const auto revision = parse_number<std::int64_t>(text);
  if (!revision) return refuse(kExitUsage, "invalid REVISION \"" + text + "\": must be an integer");
  etcdserverpb::CompactionRequest request;
  request.set_revision(*revision);
  request.set_physical(context.options.is_on("physical"));
  TRY(context.client.call(request));
  context.io.out << "compacted revision " << *revision << '\n';
  return kExitOk;
}

}  // namespace

extern const CommandList kCompactionCommand = {Command(
    run_compaction, kAnyFormat,
    {.name = "compaction",
     .arguments = "REVISION",
     .summary = "Compact the history: discard old revisions of all keys",
     .details = "Compacts the history: data that is needed only to read revisions before REVISION is\n"
                "discarded, and reading these revisions fails from then on. Current values are not\n"
                "affected.",
     .options = kCompactionOptions,
     .examples = "kvctl compaction 12345"})};

extern const CommandList kSpaceCommands = {
    Command(run_alarm_list, kChangeFormats,
            {.name = "alarm list", .summary = "List the active alarms", .examples = "kvctl alarm list"}),
    Command(run_alarm_disarm, kChangeFormats,
            {.name = "alarm disarm",
             .summary = "Disarm all alarms",
             .details = "Prints the alarms that were active. kvd disarms the alarms NOSPACE and CORRUPT\n"
                        "automatically once their cause is gone.",
             .examples = "kvctl alarm disarm"}),
    Command(
        run_defrag, kAnyFormat,
        {.name = "defrag",
         .summary = "Defragment: release unused disk space",
         .details = "Returns the space of deleted data to the file system, on each endpoint. kvd also\n"
                    "does this automatically, and serves requests in the meantime. If --timeout expires,\n"
                    "the server continues in the background. If a backup that is being read keeps old\n"
                    "files, a warning says so, and the server removes them when the backup has ended.",
         .options = kDefragOptions,
         .examples = "kvctl defrag --cluster"})};

}  // namespace tools::kvctl
