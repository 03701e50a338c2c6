#include "tools/kvctl/cluster/identity.h"

#include <cstddef>
#include <string>
#include <utility>
#include <vector>

#include "libkv/api/proto/rpc.pb.h"
#include "libraft/base/text.h"
#include "tools/common/output/text.h"
#include "tools/kvctl/cluster/member_lookup.h"
#include "tools/kvctl/command.h"

namespace tools::kvctl {
namespace {

std::unexpected<Failure> refuse_other_cluster(const std::string& address, std::uint64_t found,
                                              std::uint64_t expected) {
  return refuse(kExitConfig, "this command is for the cluster " + id_text(expected) + ", but the cluster " +
                                 id_text(found) + " responds at " + address +
                                 "; choose the right one with --endpoints or --context");
}

}  // namespace

Result<std::uint64_t> cluster_id_of(Client& client) {
  // A learner tells only its status, and etcd may tell that only to root.
  const auto status = client.call(etcdserverpb::StatusRequest());
  if (status) return status->header().cluster_id();
  if (status.error().code != ErrorCode::kNoPermission) return std::unexpected(status.error());
  const auto members = client.call(etcdserverpb::MemberListRequest());
  if (!members) return std::unexpected(members.error());
  return members->header().cluster_id();
}

Outcome<void> require_cluster(Client& client, std::uint64_t expected) {
  const auto found = cluster_id_of(client);
  if (!found) return refuse(mark_not_applied(failure_of(found.error())));
  if (*found == expected) return {};
  const auto text_of = [](const Endpoint& endpoint) { return endpoint.text; };
  return refuse_other_cluster(raft::joined(client.settings().endpoints, " or ", text_of), *found, expected);
}

Outcome<void> confirm_endpoints(Settings& settings) {
  const kv::client::Settings& connection = settings;
  Client client(connection);
  TRY(require_cluster(client, settings.expected_cluster));
  if (settings.endpoints.size() == 1) return {};
  const auto ids = query_all<Result<std::uint64_t>>(
      without_waiting(client), settings.endpoints,
      [](Client& one, const Endpoint& /*endpoint*/) { return cluster_id_of(one); });
  std::vector<Endpoint> confirmed;
  for (std::size_t i = 0; i < ids.size(); ++i) {
    if (ids[i] && *ids[i] != settings.expected_cluster)
      return refuse_other_cluster(settings.endpoints[i].text, *ids[i], settings.expected_cluster);
    (ids[i] ? confirmed : settings.unconfirmed_endpoints).push_back(settings.endpoints[i]);
  }
  if (confirmed.empty()) return refuse(mark_not_applied(failure_of(ids.front().error())));
  settings.endpoints = std::move(confirmed);
  return {};
}

}  // namespace tools::kvctl
