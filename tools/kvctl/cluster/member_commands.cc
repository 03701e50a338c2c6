// The commands that list and change the members: member ... and move-leader.
#include <algorithm>
#include <array>
#include <cstdint>
#include <ranges>
#include <set>
#include <string>
#include <vector>

#include "libkv/api/proto/rpc.pb.h"
#include "libraft/base/text.h"
#include "tools/common/cli/outcome.h"
#include "tools/common/cluster/join_token.h"
#include "tools/common/output/format.h"
#include "tools/common/output/layout.h"
#include "tools/common/output/text.h"
#include "tools/kvctl/advice.h"
#include "tools/kvctl/cluster/member_lookup.h"
#include "tools/kvctl/command.h"
#include "tools/kvctl/output/output.h"

namespace tools::kvctl {
namespace {

using etcdserverpb::Member;
using etcdserverpb::MemberAddRequest;
using etcdserverpb::MemberAddResponse;

/// Formats an ID like Go's %16x, with leading spaces.
std::string padded(std::uint64_t id) {
  const std::string text = id_text(id);
  return std::string(16 - text.size(), ' ') + text;
}

ListItem member_item(const Member& member, const Style& style) {
  std::string fields = id_field(style, "ID", member.id()) + field_line("Name", member.name());
  for (const std::string& url : member.peerurls()) fields += field_line("PeerURL", url);
  for (const std::string& url : member.clienturls()) fields += field_line("ClientURL", url);
  return {.cells = {id_text(member.id()), member.name().empty() ? "unstarted" : "started", member.name(),
                    raft::joined(member.peerurls(), ","), raft::joined(member.clienturls(), ","),
                    bool_text(member.islearner())},
          .json = to_json(member, style.hex),
          .fields = fields + field_line("IsLearner", member.islearner()) + '\n'};
}

/// In double quotes, as etcdctl prints it, unless a shell would read that as something else.
std::string variable_value(const std::string& text) {
  const bool is_literal = text.find_first_of("$`!\"\\") == std::string::npos && printable(text) == text;
  return is_literal ? '"' + text + '"' : shell_word(text);
}

/// Returns "Member … `what` … cluster …", where `what` is for example "removed from".
std::string change_text(const etcdserverpb::ResponseHeader& header, std::uint64_t member,
                        const std::string& what) {
  return "Member " + padded(member) + ' ' + what + " cluster " + padded(header.cluster_id()) + '\n';
}

/// Returns the settings for starting the new member, as lines for a shell or an environment file. `peer_urls`
/// is the value that the user gave.
std::string start_settings(const etcdserverpb::MemberAddResponse& response, const std::string& name,
                           const std::string& peer_urls) {
  const Member& added = response.member();
  std::string cluster;
  std::set<std::string> names = {name};
  for (const Member& member : response.members()) {
    const bool is_other = member.id() != added.id();
    // The new member may have the address of the one that it replaces.
    if (is_other && std::ranges::equal(member.peerurls(), added.peerurls())) continue;
    std::string its_name = is_other ? member.name() : name;
    // Members may share a name, but in this list, all URLs with one name belong to one member.
    if (is_other && !its_name.empty() && !names.insert(its_name).second)
      its_name += '-' + id_text(member.id());
    for (const std::string& url : member.peerurls()) {
      cluster += (cluster.empty() ? "" : ",") + its_name + "=" + url;
    }
  }
  return "ETCD_NAME=" + variable_value(name) + "\nETCD_INITIAL_CLUSTER=" + variable_value(cluster) +
         "\nETCD_INITIAL_ADVERTISE_PEER_URLS=" + variable_value(peer_urls) +
         "\nETCD_INITIAL_CLUSTER_STATE=\"existing\"\n";
}

/// Returns the kvd join command for the new member, as a comment that can follow these lines.
std::string join_command(const etcdserverpb::MemberAddResponse& response, const std::string& name) {
  JoinToken token{.cluster = response.header().cluster_id(),
                  .member = response.member().id(),
                  .name = name,
                  .peer_urls = {response.member().peerurls().begin(), response.member().peerurls().end()}};
  std::string peers;
  for (const Member& member : response.members()) {
    if (member.id() == token.member || member.name().empty()) continue;
    peers += (peers.empty() ? "" : ",") + raft::joined(member.peerurls(), ",");
  }
  return "# kvd join --peer " + shell_word(peers) + " --token " + encode_join_token(token) + '\n';
}

constexpr OptionSpec kPeerUrls =
    text_option("peer-urls", "URLS", "peer URLs of the member, separated by commas");
/// The default is higher than for other requests. After a start, a member counts as healthy only when it has
/// been connected for some seconds, and until then the cluster refuses changes of its voting members.
constexpr OptionSpec kTimeout =
    duration_option("timeout", "time limit for a request, including retries; 0 disables it", "10s");
constexpr std::array kUrlOptions = {kPeerUrls};
constexpr std::array kReplaceOptions = {kPeerUrls, kTimeout};
constexpr std::array kRemoveOptions = {kTimeout};
constexpr std::array kAddOptions = {
    kPeerUrls,
    kTimeout,
    OptionSpec{.name = "learner", .help = "add it as a learner, which has no vote until it is promoted"},
    OptionSpec{.name = "promote", .help = "add it as a learner, and promote it once it has caught up"},
};

template <class Request>
Outcome<Request> request_with_peer_urls(const Context& context) {
  const std::string urls = context.options.text("peer-urls");
  if (urls.empty())
    return refuse_usage(
        "--peer-urls is missing: specify the URLs at which the other members reach this member");
  // A variable that is not set would add a member that cannot start.
  if (!context.io.follows_etcd && context.options.arguments().back().empty())
    return refuse_usage("the name of the member is empty");
  Request request;
  for (const auto url : std::views::split(urls, ','))
    request.add_peerurls(std::string(url.begin(), url.end()));
  return request;
}

/// Returns the ID of the member that the first argument names, for a request that changes this member.
Outcome<std::uint64_t> member_to_change(Context& context) {
  const auto members = current_members(context.client);
  if (!members) return refuse(mark_not_applied(failure_of(members.error())));
  const auto member = find_member(*members, context.options.arguments()[0]);
  if (member) return member->id();
  // Scripts that repeat a removal look for these words.
  if (context.io.follows_etcd && member.error().exit == kExitNo)
    return refuse(kExitNo, "etcdserver: member not found: " + member.error().text);
  return refuse(member.error());
}

void warn_of_loopback_peers(const Context& context, const MemberAddResponse& response) {
  if (std::ranges::any_of(response.member().peerurls(), is_loopback)) return;
  for (const Member& member : response.members()) {
    if (member.peerurls().empty() || !std::ranges::all_of(member.peerurls(), is_loopback)) continue;
    context.io.err << "warning: another machine cannot reach member " << id_text(member.id()) << " at "
                   << printable(member.peerurls(0))
                   << ". Restart it with an address of its machine in --listen-peer-urls and "
                      "--initial-advertise-peer-urls, and use that address to start the new member\n";
  }
}

/// Prints the response and, in the simple format, the settings for starting the new member.
void print_added(Context& context, const MemberAddResponse& response, const std::string& name) {
  const bool learner = response.member().islearner();
  const std::uint64_t id = response.member().id();
  show_response(context, response,
                change_text(response.header(), id, learner ? "added as learner to" : "added to"),
                field_line("ID", id));
  if (context.settings.format == Format::kSimple) {
    context.io.out << '\n' << start_settings(response, name, context.options.text("peer-urls"));
    if (!context.io.follows_etcd) context.io.out << '\n' << join_command(response, name);
  }
  if (context.io.follows_etcd) return;
  warn_of_loopback_peers(context, response);
  if (name.empty()) return;
  for (const Member& member : response.members()) {
    if (member.name() != name || member.id() == id || member.id() == response.member().replaces()) continue;
    context.notify("note: member " + id_text(member.id()) + " is also named " + quote(name) +
                   "; while both exist, refer to them by their IDs");
  }
}

std::string members_for_people(const etcdserverpb::MemberListResponse& response, std::size_t columns) {
  std::vector<std::vector<std::string>> rows;
  for (const Member& member : response.members()) {
    rows.push_back({id_text(member.id()), member.name().empty() ? "(unstarted)" : member.name(),
                    member.islearner() ? "learner" : "voter", raft::joined(member.peerurls(), ","),
                    raft::joined(member.clienturls(), ",")});
  }
  return draw_fitted({"ID", "name", "role", "peer URLs", "client URLs"}, rows, columns);
}

Outcome<ExitCode> run_list(Context& context) {
  etcdserverpb::MemberListRequest request;
  request.set_linearizable(!context.settings.serializable);
  TRY_ASSIGN(const auto response, context.client.call(request));
  const Format format = context.settings.format;
  const bool is_one_message = format == Format::kJson || format == Format::kProtobuf;
  if (is_one_message || format == Format::kFields) show_response(context, response, "");
  if (is_one_message) return kExitOk;
  if (format == Format::kSimple && is_for_people(context.io.out)) {
    context.io.out << members_for_people(response, layout_columns(context.io.out));
    return kExitOk;
  }
  std::vector<ListItem> items;
  for (const Member& member : response.members())
    items.push_back(member_item(member, style_of(context.settings)));
  print_list(context.io.out, format, {"ID", "status", "name", "peer addrs", "client addrs", "is learner"},
             items);
  return kExitOk;
}

Outcome<ExitCode> run_add(Context& context) {
  TRY_ASSIGN(auto request, request_with_peer_urls<MemberAddRequest>(context));
  const bool promote = context.options.is_on("promote");
  request.set_islearner(promote || context.options.is_on("learner"));
  request.set_promotewhencaughtup(promote);
  TRY_ASSIGN(const auto response, context.client.call(request));
  print_added(context, response, context.options.arguments()[0]);
  if (!promote || response.member().promotewhencaughtup()) return kExitOk;
  // etcd does not promote learners automatically. The member was added, but remains a learner there.
  const Advice advice{"once it has caught up, run",
                      {guarded_command({"member", "promote"}, {id_text(response.member().id())})}};
  return refuse(
      kExitProtocol,
      "the member was added as a learner, but this server does not promote learners automatically; " +
          advice_message(advice, {context.cluster_options, response.header().cluster_id()}));
}

/// Whether the server will remove the member `outgoing` when the new member becomes a voting member, or has
/// already done so.
bool is_replaced(const MemberAddResponse& response, std::uint64_t outgoing) {
  return response.member().replaces() == outgoing ||
         std::ranges::count(response.members(), outgoing, &Member::id) == 0;
}

Outcome<ExitCode> run_replace(Context& context) {
  TRY_ASSIGN(auto request, request_with_peer_urls<MemberAddRequest>(context));
  TRY_ASSIGN(const std::uint64_t outgoing, member_to_change(context));
  request.set_islearner(true);
  request.set_promotewhencaughtup(true);
  request.set_replaces(outgoing);
  TRY_ASSIGN(const auto response, context.client.call(request));
  print_added(context, response, context.options.arguments()[1]);
  if (is_replaced(response, outgoing)) return kExitOk;
  const Advice advice{"once it has caught up, promote it, and only after that remove the old member",
                      {guarded_command({"member", "promote"}, {id_text(response.member().id())}),
                       guarded_command({"member", "remove"}, {id_text(outgoing)})}};
  return refuse(kExitProtocol,
                "the member was added as a learner, but this server cannot replace members automatically; " +
                    advice_message(advice, {context.cluster_options, response.header().cluster_id()}));
}

/// Sends a request for the member that the first argument names, and prints the response.
Outcome<ExitCode> change_member(Context& context, auto request, const std::string& what) {
  TRY_ASSIGN(const std::uint64_t id, member_to_change(context));
  request.set_id(id);
  TRY_ASSIGN(const auto response, context.client.call(request));
  show_response(context, response, change_text(response.header(), id, what), field_line("ID", id));
  return kExitOk;
}

Outcome<ExitCode> run_remove(Context& context) {
  return change_member(context, etcdserverpb::MemberRemoveRequest(), "removed from");
}

Outcome<ExitCode> run_update(Context& context) {
  TRY_ASSIGN(const auto request, request_with_peer_urls<etcdserverpb::MemberUpdateRequest>(context));
  return change_member(context, request, "updated in");
}

Outcome<ExitCode> run_promote(Context& context) {
  return change_member(context, etcdserverpb::MemberPromoteRequest(), "promoted in");
}

/// Returns the possible addresses of the leader, the most likely first.
std::vector<Endpoint> leader_endpoints(const Context& context,
                                       const etcdserverpb::MemberListResponse& members,
                                       std::uint64_t leader) {
  std::vector<Endpoint> endpoints;
  for (const auto& member : members.members()) {
    if (member.id() != leader) continue;
    for (const std::string& url : member.clienturls()) {
      if (auto endpoint = parse_endpoint(url)) endpoints.push_back(std::move(*endpoint));
    }
  }
  // The leader may have no client URLs, or none that can be reached from here. It may still be one of the
  // given endpoints.
  endpoints.insert(endpoints.end(), context.settings.endpoints.begin(), context.settings.endpoints.end());
  return endpoints;
}

/// Finds the leader first, because only the leader can transfer its leadership.
Outcome<ExitCode> run_move_leader(Context& context) {
  TRY_ASSIGN(const auto members, context.client.call(etcdserverpb::MemberListRequest()));
  TRY_ASSIGN(const auto target, find_member(members, context.options.arguments()[0]));
  TRY_ASSIGN(const auto cluster, context.client.call(etcdserverpb::StatusRequest()));
  const std::uint64_t leader = cluster.leader();
  if (leader == 0) return refuse(kExitTemporary, "the cluster has no leader; try again later");
  for (const Endpoint& endpoint : leader_endpoints(context, members, leader)) {
    Client client = without_waiting(context.client).at(endpoint);
    const auto status = client.call(etcdserverpb::StatusRequest());
    if (!status || status->header().member_id() != leader) continue;
    etcdserverpb::MoveLeaderRequest request;
    request.set_targetid(target.id());
    TRY_ASSIGN(const auto moved, client.call(request));
    if (context.settings.format == Format::kProtobuf) {
      context.io.out << moved.SerializeAsString();
      return kExitOk;
    }
    if (context.settings.format == Format::kJson && context.io.follows_etcd) {
      context.io.out << to_json(moved, false) << '\n';
      return kExitOk;
    }
    context.io.out << "Leadership transferred from " << id_text(leader) << " to " << id_text(target.id())
                   << '\n';
    return kExitOk;
  }
  return refuse(kExitUnavailable, "the leader " + id_text(leader) + " could not be reached at any endpoint");
}

}  // namespace

extern const CommandList kMemberCommands = {
    Command(run_list, kMemberListFormats,
            {.name = "member list",
             .summary = "List the members of the cluster",
             .examples = "kvctl member list"}),
    Command(
        run_add, kChangeFormats,
        {.name = "member add",
         .arguments = "NAME",
         .summary = "Add a member to the cluster",
         .details = "Prints the settings to start the new member with: as environment variables, like\n"
                    "etcdctl, and as a kvd join command.\n\n"
                    "By default, the member gets its vote once it has caught up. --promote does the same,\n"
                    "but member list shows a learner until then; it needs kvd.",
         .options = kAddOptions,
         .examples = "kvctl member add n4 --peer-urls http://10.0.0.4:2380 --promote"}),
    Command(run_remove, kChangeFormats,
            {.name = "member remove",
             .arguments = "MEMBER",
             .summary = "Remove a member from the cluster",
             .details = "MEMBER is the name or the ID of a member, as printed by kvctl member list.\n"
                        "The ID of a removed member is never used again. To bring the server back, delete\n"
                        "its data and add it as a new member.\n\n"
                        "Keep the member running until the command has succeeded.",
             .options = kRemoveOptions,
             .examples = "kvctl member remove n3"}),
    Command(run_update, kChangeFormats,
            {.name = "member update",
             .arguments = "MEMBER",
             .summary = "Change the peer URLs of a member",
             .details = "MEMBER is the name or the ID of a member, as printed by kvctl member list.",
             .options = kUrlOptions,
             .examples = "kvctl member update n3 --peer-urls http://10.0.0.9:2380"}),
    Command(run_promote, kChangeFormats,
            {.name = "member promote",
             .arguments = "MEMBER",
             .summary = "Make a learner a voting member",
             .details = "MEMBER is the name or the ID of a member, as printed by kvctl member list.\n"
                        "The learner must have caught up with the leader.",
             .examples = "kvctl member promote n4"}),
    Command(run_replace, kChangeFormats,
            {.name = "member replace",
             .arguments = "MEMBER NAME",
             .summary = "Replace a member with a new one",
             .details = "Adds the member NAME as a learner. Once it has caught up, it becomes a voting\n"
                        "member and MEMBER is removed, in a single change. NAME may have the peer URLs of\n"
                        "MEMBER, which is the name or the ID of a current member.",
             .options = kReplaceOptions,
             .examples = "kvctl member replace n3 n4 --peer-urls http://10.0.0.4:2380"}),
    Command(run_move_leader, kAnyFormat,
            {.name = "move-leader",
             .arguments = "MEMBER",
             .summary = "Transfer leadership to another member",
             .details = "MEMBER is the name or the ID of a member, as printed by kvctl member list.\n"
                        "It must be a voting member.",
             .examples = "kvctl move-leader n2"})};

}  // namespace tools::kvctl
