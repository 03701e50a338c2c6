#include "tools/kvctl/cluster/endpoint_query.h"

namespace tools::kvctl {

Outcome<std::vector<Endpoint>> endpoints_to_query(Context& context) {
  if (!context.options.is_on("cluster")) return context.settings.endpoints;
  etcdserverpb::MemberListRequest request;
  TRY_ASSIGN(const auto members, context.client.call(request));
  std::vector<Endpoint> endpoints;
  for (const auto& member : members.members()) {
    for (const std::string& url : member.clienturls()) {
      TRY_ASSIGN(Endpoint endpoint, parse_endpoint(url));
      endpoints.push_back(std::move(endpoint));
    }
  }
  if (endpoints.empty()) return refuse(kExitUnavailable, "no member has published its client URLs");
  return endpoints;
}

Client without_waiting(const Client& client) {
  kv::client::Settings settings = client.settings();
  settings.waits_for_servers = false;
  return {client, std::move(settings)};
}

}  // namespace tools::kvctl
