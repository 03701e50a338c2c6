// member list, add, remove, update, promote and replace.
#include <array>

#include "libkv/api/proto/rpc.pb.h"
#include "tools/common/output/escape.h"
#include "tools/kvctl/cluster/member_lookup.h"
#include "tools/kvctl/command.h"
#include "tools/kvctl/output/member_output.h"

namespace tools::kvctl {
namespace {

using etcdserverpb::MemberAddRequest;
using etcdserverpb::MemberAddResponse;

constexpr OptionSpec kPeerUrls =
    text_option("peer-urls", "URLS", "peer URLs of the member, separated by commas");
/// The default is higher than for other requests. After a start, a member counts as healthy only when it has
/// been connected for 5 seconds, and until then the cluster refuses changes of its voting members.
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

Outcome<std::string> peer_urls(const Context& context) {
  std::string urls = context.options.text("peer-urls");
  if (urls.empty())
    return refuse_usage(
        "--peer-urls is missing: specify the URLs at which the other members reach this member");
  return urls;
}

/// Returns the ID of the member that the first argument names, for a request that changes this member.
Outcome<std::uint64_t> member_to_change(Context& context) {
  const auto member = find_member(context.client, context.options.arguments()[0]);
  if (!member) return refuse(mark_not_applied(member.error()));
  return member->id();
}

template <class Request>
void add_urls(const std::string& list, Request& request) {
  std::size_t begin = 0;
  for (;;) {
    const std::size_t comma = list.find(',', begin);
    request.add_peerurls(list.substr(begin, comma - begin));
    if (comma == std::string::npos) return;
    begin = comma + 1;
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
    context.io.out << '\n'
                   << start_settings(response, name, context.options.text("peer-urls")) << '\n'
                   << join_command(response, name);
  }
}

/// etcd does not promote learners automatically. The member was added, but remains a learner there.
Outcome<ExitCode> check_promotion(const MemberAddResponse& response) {
  if (response.member().promotewhencaughtup()) return kExitOk;
  return refuse(kExitProtocol,
                "the member was added as a learner, but this server does not promote learners automatically; "
                "once it has caught up, run: kvctl member promote " +
                    id_text(response.member().id()));
}

Outcome<ExitCode> run_list(Context& context) {
  etcdserverpb::MemberListRequest request;
  request.set_linearizable(!context.settings.serializable);
  TRY_ASSIGN(const auto response, context.client.call(request));
  print_members(context, response);
  return kExitOk;
}

Outcome<ExitCode> run_add(Context& context) {
  TRY_ASSIGN(const std::string urls, peer_urls(context));
  const bool promote = context.options.is_on("promote");
  MemberAddRequest request;
  add_urls(urls, request);
  request.set_islearner(promote || context.options.is_on("learner"));
  request.set_promotewhencaughtup(promote);
  TRY_ASSIGN(const auto response, context.client.call(request));
  print_added(context, response, context.options.arguments()[0]);
  return promote ? check_promotion(response) : kExitOk;
}

/// Whether the server will remove the member `outgoing` when the new member becomes a voting member, or has
/// already done so.
bool is_replaced(const MemberAddResponse& response, std::uint64_t outgoing) {
  if (response.member().replaces() == outgoing) return true;
  for (const auto& member : response.members()) {
    if (member.id() == outgoing) return false;
  }
  return true;
}

Outcome<ExitCode> run_replace(Context& context) {
  TRY_ASSIGN(const std::string urls, peer_urls(context));
  TRY_ASSIGN(const std::uint64_t outgoing, member_to_change(context));
  MemberAddRequest request;
  add_urls(urls, request);
  request.set_islearner(true);
  request.set_promotewhencaughtup(true);
  request.set_replaces(outgoing);
  TRY_ASSIGN(const auto response, context.client.call(request));
  print_added(context, response, context.options.arguments()[1]);
  if (is_replaced(response, outgoing)) return kExitOk;
  return refuse(kExitProtocol,
                "the member was added as a learner, but this server cannot replace members automatically; "
                "once it has caught up, run: kvctl member promote " +
                    id_text(response.member().id()) + " && kvctl member remove " + id_text(outgoing));
}

/// Sends a request that changes one member, and prints the response.
template <class Request>
Outcome<ExitCode> change(Context& context, const Request& request, const std::string& what) {
  TRY_ASSIGN(const auto response, context.client.call(request));
  show_response(context, response, change_text(response.header(), request.id(), what),
                field_line("ID", request.id()));
  return kExitOk;
}

Outcome<ExitCode> run_remove(Context& context) {
  etcdserverpb::MemberRemoveRequest request;
  TRY_ASSIGN(const std::uint64_t id, member_to_change(context));
  request.set_id(id);
  return change(context, request, "removed from");
}

Outcome<ExitCode> run_update(Context& context) {
  etcdserverpb::MemberUpdateRequest request;
  TRY_ASSIGN(const std::string urls, peer_urls(context));
  TRY_ASSIGN(const std::uint64_t id, member_to_change(context));
  request.set_id(id);
  add_urls(urls, request);
  return change(context, request, "updated in");
}

Outcome<ExitCode> run_promote(Context& context) {
  etcdserverpb::MemberPromoteRequest request;
  TRY_ASSIGN(const std::uint64_t id, member_to_change(context));
  request.set_id(id);
  return change(context, request, "promoted in");
}

}  // namespace

Command member_list_command() {
  return {.spec = {.name = "member list",
                   .summary = "List the members of the cluster",
                   .examples = "kvctl member list -w table"},
          .run = run_list};
}

Command member_add_command() {
  return {
      .spec = {.name = "member add",
               .arguments = "NAME",
               .summary = "Add a member to the cluster",
               .details = "Prints the settings to start the new member with: as environment variables, like\n"
                          "etcdctl, and as a kvd join command.",
               .options = kAddOptions,
               .examples = "kvctl member add n4 --peer-urls http://10.0.0.4:2380 --promote"},
      .run = run_add};
}

Command member_remove_command() {
  return {
      .spec = {.name = "member remove",
               .arguments = "MEMBER",
               .summary = "Remove a member from the cluster",
               .details = "MEMBER is the name or the ID of a member, as printed by kvctl member list.\n"
                          "The ID of a removed member is never used again. To bring the server back, delete\n"
                          "its data and add it as a new member.",
               .options = kRemoveOptions,
               .examples = "kvctl member remove n3"},
      .run = run_remove};
}

Command member_update_command() {
  return {.spec = {.name = "member update",
                   .arguments = "MEMBER",
                   .summary = "Change the peer URLs of a member",
                   .details = kMemberHelp,
                   .options = kUrlOptions,
                   .examples = "kvctl member update n3 --peer-urls http://10.0.0.9:2380"},
          .run = run_update};
}

Command member_promote_command() {
  return {.spec = {.name = "member promote",
                   .arguments = "MEMBER",
                   .summary = "Make a learner a voting member",
                   .details = "MEMBER is the name or the ID of a member, as printed by kvctl member list.\n"
                              "The learner must have caught up with the leader.",
                   .examples = "kvctl member promote n4"},
          .run = run_promote};
}

Command member_replace_command() {
  return {
      .spec = {.name = "member replace",
               .arguments = "MEMBER NAME",
               .summary = "Replace a member with a new one",
               .details = "Adds the member NAME as a learner. Once it has caught up, it becomes a voting\n"
                          "member and MEMBER is removed, in a single change. NAME may have the peer URLs of\n"
                          "MEMBER, which is the name or the ID of a current member.",
               .options = kReplaceOptions,
               .examples = "kvctl member replace n3 n4 --peer-urls http://10.0.0.4:2380"},
      .run = run_replace};
}

}  // namespace tools::kvctl
