// Sends the same request to several endpoints.
#pragma once

#include <array>
#include <functional>
#include <future>
#include <string_view>
#include <utility>
#include <vector>

#include "tools/kvctl/command.h"
#include "tools/kvctl/output/endpoint_output.h"

namespace tools::kvctl {

inline constexpr std::array kEndpointOptions = {
    OptionSpec{.name = "cluster", .help = "use all members of the cluster instead of --endpoints"},
};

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

/// Sends the request to all endpoints and prints the responses. For each endpoint that fails, prints "Failed
/// to get the `what` of endpoint ..." to standard error. Returns kExitNo if some of the endpoints fail, and
/// the exit code of the first failure if all of them do.
template <class Item, class Response>
Outcome<ExitCode> query_and_print(Context& context, std::string_view what,
                                  std::function<Outcome<Response>(Client&, const Endpoint&)> query) {
  TRY_ASSIGN(const std::vector<Endpoint> endpoints, endpoints_to_query(context));
  const auto results = query_all<Outcome<Response>>(context.client, endpoints, std::move(query));
  std::vector<Item> successful;
  ExitCode first_failure = kExitOk;
  for (std::size_t i = 0; i < results.size(); ++i) {
    if (results[i]) {
      successful.push_back({endpoints[i].text, *results[i]});
      continue;
    }
    if (first_failure == kExitOk) first_failure = results[i].error().exit;
    context.io.err << "Failed to get the " << what << " of endpoint " << endpoints[i].text << " ("
                   << results[i].error().text << ")\n";
  }
  print(context.io.out, style_of(context.settings), successful);
  if (successful.size() == endpoints.size()) return kExitOk;
  return successful.empty() ? first_failure : kExitNo;
}

}  // namespace tools::kvctl
