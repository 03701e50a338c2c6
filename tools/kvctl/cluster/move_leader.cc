// move-leader: finds the leader first, because only the leader can transfer its leadership.
#include "libkv/api/proto/rpc.pb.h"
#include "tools/common/output/escape.h"
#include "tools/kvctl/cluster/endpoint_query.h"
#include "tools/kvctl/cluster/member_lookup.h"
#include "tools/kvctl/command.h"

namespace tools::kvctl {
namespace {

struct Leader {
  std::uint64_t id = 0;
  std::vector<Endpoint> endpoints;  ///< possible addresses, the most likely first
};

/// Asks an endpoint which member is the leader, and gets the client URLs of this member from the member list.
Outcome<Leader> find_leader(Context& context, const etcdserverpb::MemberListResponse& members) {
  TRY_ASSIGN(const auto status, context.client.call(etcdserverpb::StatusRequest()));
  if (status.leader() == 0) return refuse(kExitTemporary, "the cluster has no leader; try again later");
  Leader leader{.id = status.leader(), .endpoints = {}};
  for (const auto& member : members.members()) {
    if (member.id() != leader.id) continue;
    for (const std::string& url : member.clienturls()) {
      if (auto endpoint = parse_endpoint(url)) leader.endpoints.push_back(std::move(*endpoint));
    }
  }
  // The leader may have no client URLs, or none that can be reached from here. It may still be one of the
  // given endpoints.
  const auto& given = context.settings.endpoints;
  leader.endpoints.insert(leader.endpoints.end(), given.begin(), given.end());
  return leader;
}

Outcome<ExitCode> run_move_leader(Context& context) {
  TRY_ASSIGN(const auto members, context.client.call(etcdserverpb::MemberListRequest()));
  TRY_ASSIGN(const auto target, find_member(members, context.options.arguments()[0]));
  TRY_ASSIGN(const Leader leader, find_leader(context, members));
  for (const Endpoint& endpoint : leader.endpoints) {
    Client client = without_waiting(context.client).at(endpoint);
    const auto status = client.call(etcdserverpb::StatusRequest());
    if (!status || status->header().member_id() != leader.id) continue;
    etcdserverpb::MoveLeaderRequest request;
    request.set_targetid(target.id());
    TRY(client.call(request));
    context.io.out << "Leadership transferred from " << id_text(leader.id) << " to " << id_text(target.id())
                   << '\n';
    return kExitOk;
  }
  return refuse(kExitUnavailable,
                "the leader " + id_text(leader.id) + " could not be reached at any endpoint");
}

}  // namespace

Command move_leader_command() {
  return {.spec = {.name = "move-leader",
                   .arguments = "MEMBER",
                   .summary = "Transfer leadership to another member",
                   .details = "MEMBER is the name or the ID of a member, as printed by kvctl member list.\n"
                              "It must be a voting member.",
                   .examples = "kvctl move-leader n2"},
          .run = run_move_leader};
}

}  // namespace tools::kvctl
