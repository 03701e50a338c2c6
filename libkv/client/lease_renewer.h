// Renews a lease at any endpoint that responds.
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
