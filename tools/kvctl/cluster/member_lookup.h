// Finds the members and the endpoints that a command line names, and sends a request to each of them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <future>
#include <optional>
#include <string>
#include <vector>

#include "libkv/api/proto/rpc.pb.h"
#include "libkv/client/client.h"
#include "tools/kvctl/command.h"
#include "tools/kvctl/settings.h"

namespace tools::kvctl {

/// Returns the member with the name or the ID `text`. An ID can be hexadecimal, or decimal as in JSON output;
/// a decimal ID may have been rounded to a double, for example by jq. Fails with kExitNo if there is no such
/// member, and with kExitUsage if there are several. The text of the failure lists the members that come into
/// question.
Outcome<etcdserverpb::Member> find_member(const etcdserverpb::MemberListResponse& members,
                                          const std::string& text);

/// Reads the list of members with a linearizable request.
Result<etcdserverpb::MemberListResponse> current_members(Client& client);

/// Whether a URL works only on the machine of its member.
bool is_loopback(const std::string& url);

inline constexpr OptionSpec kClusterOption{.name = "cluster",
                                           .help = "use all members of the cluster instead of --endpoints"};

/// The failure if the member `responder` has answered at a client URL of `wanted`.
Failure wrong_member(const etcdserverpb::Member& wanted, std::uint64_t responder);

/// The endpoints to each of which a command sends its request.
struct Targets {
  std::vector<Endpoint> endpoints;
  /// For each endpoint, the member that advertises it. Empty if any member may respond.
  std::vector<etcdserverpb::Member> owners;

  /// `responders` has the ID in the response of each endpoint, or 0. Returns a failure if the response at
  /// `index` hides that its owner has responded nowhere. So members may share a URL, such as that of a load
  /// balancer, if each also has one of its own.
  [[nodiscard]] std::optional<Failure> missed_owner(std::size_t index,
                                                    const std::vector<std::uint64_t>& responders) const;
};

/// Returns the endpoints of --endpoints or, with --cluster, the client URLs of all members.
Outcome<Targets> endpoints_to_query(Context& context);

/// Returns a client that does not wait for servers that are restarting, to find out which ones respond now.
Client without_waiting(const Client& client);

/// Sends the request to all endpoints at the same time, so that the timeouts of unresponsive endpoints do not
/// add up.
template <class Result>
std::vector<Result> query_all(const Client& cluster, const std::vector<Endpoint>& endpoints,
                              std::function<Result(Client&, const Endpoint&)> query) {
  std::vector<std::future<Result>> pending;
  pending.reserve(endpoints.size());
  for (const Endpoint& endpoint : endpoints) {
    pending.push_back(std::async(std::launch::async, [&cluster, &endpoint, query] {
      Client client = cluster.at(endpoint);
      return query(client, endpoint);
    }));
  }
  std::vector<Result> results;
  results.reserve(endpoints.size());
  for (auto& result : pending) results.push_back(result.get());
  return results;
}

}  // namespace tools::kvctl
