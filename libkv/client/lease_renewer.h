// Renews a lease at any endpoint that responds.
//
// A renewal that waits for a dead member loses the lease, but one that is made twice does no harm. So the
// endpoints are asked in turn, beginning with the one that renewed last, and each gets an equal share of the
// timeout. The next one is asked as soon as this one has failed, or has been silent for its share. The
// request to a silent one stays open, and the first response counts, even if it says that the lease has
// expired. The endpoints that have failed are asked again, with a pause between the rounds, while another one
// is silent, or a member has answered that it cannot serve.
//
// Two invariants hold: each endpoint has at most one open request, and no request outlasts renew().
//
// For example, the timeout is 3 s, and the first of three endpoints hangs. The second one is asked after 1 s,
// and renews the lease. The request to the first is cancelled, and the next renewal begins at the second.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "libkv/client/client.h"
#include "libkv/client/stream_connection.h"

namespace kv::client {

/// Not thread-safe.
class LeaseRenewer {
 public:
  /// `client` provides the settings and the token, and must outlive this object.
  explicit LeaseRenewer(Client& client) : client_(client), routes_(client.settings().endpoints.size()) {}

  /// Renews the lease once. In the response, the TTL is 0 if the lease does not exist. Fails if no endpoint
  /// responds within `timeout`. If one is silent for its share of that time, the next one is asked as well.
  KV_EXPORT Result<etcdserverpb::LeaseKeepAliveResponse> renew(std::int64_t lease,
                                                               std::chrono::milliseconds timeout,
                                                               const Until& until);

 private:
  struct Renewal;
  struct Route {
    std::optional<StreamConnection> connection;  // kept while the endpoint responds
    std::jthread request;                        // the only user of the connection while it is awaited
  };

  /// Asks each endpoint once, except those that have not answered yet, until one renews the lease.
  void ask_endpoints(Renewal& renewal, Dialer& dialer, std::size_t first);
  /// Sends the request, over `channel` unless it is null, and waits for the endpoint's share of the time.
  void ask(Renewal& renewal, std::size_t index, std::shared_ptr<rpc::Channel> channel);

  Client& client_;
  const std::unique_ptr<rpc::ClientLoop> loop_ = rpc::ClientLoop::create();
  std::vector<Route> routes_;  // one for each endpoint
  std::optional<std::size_t> preferred_;
};

}  // namespace kv::client
