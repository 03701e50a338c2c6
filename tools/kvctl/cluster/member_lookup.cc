#include "tools/kvctl/cluster/member_lookup.h"

#include <algorithm>
#include <vector>

#include "libraft/base/text.h"
#include "tools/common/cluster/id.h"
#include "tools/common/output/text.h"

namespace tools::kvctl {
namespace {

using etcdserverpb::Member;

std::string describe_member(const Member& member) {
  if (member.name().empty()) return id_text(member.id()) + " (not started)";
  return member.name() + " (" + id_text(member.id()) + ")";
}

}  // namespace

Outcome<Member> find_member(const etcdserverpb::MemberListResponse& members, const std::string& text) {
  const auto id = parse_id(text);
  const auto decimal = parse_number<double>(text, std::chars_format::fixed);
  std::vector<Member> matches;
  for (const Member& member : members.members()) {
    const bool named = !text.empty() && member.name() == text;
    if (named || member.id() == id || static_cast<double>(member.id()) == decimal) {
      matches.push_back(member);
    }
  }
  if (matches.empty()) {
    return refuse(kExitNo, "there is no member \"" + text + "\"; the members are " +
                               raft::joined(members.members(), ", ", describe_member));
  }
  if (matches.size() > 1) {
    return refuse_usage("\"" + text + "\" matches " + std::to_string(matches.size()) + " members: " +
                        raft::joined(matches, ", ", describe_member) + "; use a complete ID or another name");
  }
  return std::move(matches.front());
}

Result<etcdserverpb::MemberListResponse> current_members(Client& client) {
  etcdserverpb::MemberListRequest request;
  request.set_linearizable(true);
  return client.call(request);
}

bool is_loopback(const std::string& url) {
  const auto endpoint = parse_endpoint(url);
  return endpoint && (!endpoint->unix_path.empty() || endpoint->host == "localhost" ||
                      endpoint->host == "::1" || endpoint->host.starts_with("127."));
}

Failure wrong_member(const Member& wanted, std::uint64_t responder) {
  return {kExitUnavailable, "another member responds at this address: " + id_text(responder) +
                                " instead of " + describe_member(wanted) +
                                "; give each member its own --advertise-client-urls"};
}

std::optional<Failure> Targets::missed_owner(std::size_t index,
                                             const std::vector<std::uint64_t>& responders) const {
  // etcd's gRPC proxy lists itself as a member without an ID.
  if (owners.empty() || owners[index].id() == 0 || responders[index] == 0) return std::nullopt;
  if (std::ranges::count(responders, owners[index].id()) > 0) return std::nullopt;
  return wrong_member(owners[index], responders[index]);
}

Outcome<Targets> endpoints_to_query(Context& context) {
  if (!context.options.is_on("cluster")) {
    Targets given{.endpoints = context.settings.endpoints};
    for (const Endpoint& endpoint : context.settings.unconfirmed_endpoints)
      given.endpoints.push_back(endpoint);
    return given;
  }
  TRY_ASSIGN(const auto members, context.client.call(etcdserverpb::MemberListRequest()));
  Targets targets;
  for (const auto& member : members.members()) {
    for (const std::string& url : member.clienturls()) {
      TRY_ASSIGN(targets.endpoints.emplace_back(), parse_endpoint(url));
      // Probes written for etcdctl pass where all members advertise 0.0.0.0 or a load balancer.
      if (!context.io.follows_etcd) targets.owners.push_back(member);
    }
  }
  if (targets.endpoints.empty()) return refuse(kExitUnavailable, "no member has published its client URLs");
  return targets;
}

Client without_waiting(const Client& client) {
  kv::client::Settings settings = client.settings();
  settings.waits_for_servers = false;
  return {client, std::move(settings)};
}

}  // namespace tools::kvctl
