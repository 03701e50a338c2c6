// wait quorum, wait leader, wait member: wait for a condition, or until --timeout has passed.
#include <algorithm>
#include <optional>

#include "libkv/api/proto/rpc.pb.h"
#include "tools/common/output/escape.h"
#include "tools/kvctl/cluster/member_lookup.h"
#include "tools/kvctl/cluster/wait_loop.h"
#include "tools/kvctl/command.h"

namespace tools::kvctl {
namespace {

constexpr std::array kTimeoutOption = {kWaitTimeout};

Outcome<etcdserverpb::MemberListResponse> members(Client& client) {
  etcdserverpb::MemberListRequest request;
  request.set_linearizable(true);
  return outcome_of(client.call(request));
}

Outcome<etcdserverpb::StatusResponse> status(Client& client) {
  return outcome_of(client.call(etcdserverpb::StatusRequest()));
}

/// A linearizable request succeeds only if there is a quorum.
Outcome<ExitCode> run_quorum(Context& context) {
  return wait_until(context, [](Client& client) -> Outcome<std::optional<std::string>> {
    TRY(members(client));
    return std::nullopt;
  });
}

Outcome<ExitCode> run_leader(Context& context) {
  return wait_until(context, [](Client& client) -> Outcome<std::optional<std::string>> {
    TRY_ASSIGN(const auto answer, status(client));
    if (answer.leader() == 0) return "the cluster has no leader";
    return std::nullopt;
  });
}

/// Checks whether the member has applied all entries that were committed when the check started.
Outcome<std::optional<std::string>> check_synced(Client& client, const etcdserverpb::Member& member) {
  if (member.clienturls().empty()) return "the member has not started";
  TRY_ASSIGN(const auto cluster_status, status(client));
  TRY_ASSIGN(const Endpoint endpoint, parse_endpoint(member.clienturls(0)));
  Client member_client = client.at(endpoint);
  TRY_ASSIGN(const auto member_status, status(member_client));
  if (member_status.leader() == 0) return "the member has no leader";
  if (member_status.raftappliedindex() < cluster_status.raftindex()) {
    return "the member has applied " + std::to_string(member_status.raftappliedindex()) + " of " +
           std::to_string(cluster_status.raftindex()) + " entries";
  }
  return std::nullopt;
}

/// A member publishes its name when it starts. Until then, the name may be that of a member that was added
/// but has not started.
bool may_be_named_later(const etcdserverpb::MemberListResponse& members) {
  return std::ranges::any_of(members.members(), [](const auto& member) { return member.name().empty(); });
}

/// `wanted` is a name or an ID, as for find_member. It is replaced with the ID once the member has been
/// found, because another member may have the same name later.
Outcome<std::optional<std::string>> check_member(Client& client, std::string& wanted,
                                                 const std::string& condition) {
  TRY_ASSIGN(const auto all, members(client));
  const auto found = find_member(all, wanted);
  if (!found) {
    const bool missing = found.error().exit == kExitNo;
    if (missing && condition == "gone") return std::nullopt;
    if (missing && may_be_named_later(all)) return found.error().text;
    return refuse(found.error());
  }
  wanted = id_text(found->id());
  if (condition == "gone") return "the member has not been removed";
  if (condition == "synced") return check_synced(client, *found);
  if (found->islearner()) return "the member is a learner";
  if (found->name().empty()) return "the member has not started";
  return std::nullopt;
}

Outcome<ExitCode> run_member(Context& context) {
  const auto& arguments = context.options.arguments();
  const std::string condition = arguments.size() > 1 ? arguments[1] : "synced";
  if (condition != "synced" && condition != "voter" && condition != "gone") {
    return refuse_usage("invalid condition \"" + condition + "\": must be synced, voter or gone");
  }
  return wait_until(context, [&condition, wanted = arguments[0]](Client& client) mutable {
    return check_member(client, wanted, condition);
  });
}

}  // namespace

Command wait_quorum_command() {
  return {.spec = {.name = "wait quorum",
                   .summary = "Wait until the cluster has a quorum",
                   .options = kTimeoutOption,
                   .examples = "kvctl wait quorum --timeout 60s"},
          .run = run_quorum};
}

Command wait_leader_command() {
  return {.spec = {.name = "wait leader",
                   .summary = "Wait until the cluster has a leader",
                   .options = kTimeoutOption,
                   .examples = "kvctl wait leader --timeout 60s"},
          .run = run_leader};
}

Command wait_member_command() {
  return {.spec = {.name = "wait member",
                   .arguments = "MEMBER [synced|voter|gone]",
                   .summary = "Wait until a member has caught up, votes, or is removed",
                   .details = "MEMBER is the name or the ID of a member, as printed by kvctl member list.\n"
                              "\n"
                              "  synced   wait until it has applied all committed entries (default)\n"
                              "  voter    wait until it is a voting member\n"
                              "  gone     wait until it is no longer a member\n"
                              "\n"
                              "Exits with code 1 if there is no such member.",
                   .options = kTimeoutOption,
                   .examples = "kvctl wait member n4 synced --timeout 10m"},
          .run = run_member};
}

}  // namespace tools::kvctl
