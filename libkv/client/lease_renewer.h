// Renews a lease at any endpoint that responds.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>

#include "libkv/client/client.h"
#include "libkv/client/stream_connection.h"

namespace kv::client {

/// Not thread-safe.
class LeaseRenewer {
 public:
  /// `client` provides the settings and the token, and must outlive this object.
  explicit LeaseRenewer(Client& client) : settings_(client.settings()), connection_(client) {}

  /// Renews the lease once. In the response, the TTL is 0 if the lease does not exist. Fails if no endpoint
  /// responds within `timeout`.
  KV_EXPORT Result<etcdserverpb::LeaseKeepAliveResponse> renew(std::int64_t lease,
                                                               std::chrono::milliseconds timeout,
                                                               const Until& until);

 private:
  /// With `may_repeat`, a request whose token is refused is sent once more, with a new one.
  Result<etcdserverpb::LeaseKeepAliveResponse> send_request(std::int64_t lease,
                                                            std::chrono::milliseconds timeout,
                                                            const Until& until, bool may_repeat = true);

  const Settings& settings_;
  StreamConnection connection_;
};

}  // namespace kv::client
