// Renews a lease at any endpoint that responds.
#pragma once

#include <chrono>
#include <cstdint>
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
  struct Route {
    std::optional<StreamConnection> connection;  // kept while the endpoint responds
    std::jthread request;                        // the only user of the connection
  };

  Client& client_;
  std::vector<Route> routes_;  // one for each endpoint
  std::size_t preferred_ = 0;
};

}  // namespace kv::client
