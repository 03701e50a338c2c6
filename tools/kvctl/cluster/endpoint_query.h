// Sends the same request to several endpoints.
#pragma once

#include <functional>
#include <future>
#include <vector>

#include "tools/kvctl/command.h"

namespace tools::kvctl {

inline constexpr OptionSpec kClusterOption{.name = "cluster",
                                           .help = "use all members of the cluster instead of --endpoints"};

/// Returns the endpoints of --endpoints or, with --cluster, the client URLs of all members.
Outcome<std::vector<Endpoint>> endpoints_to_query(Context& context);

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
