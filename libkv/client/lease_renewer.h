// Renews a lease at any endpoint that responds.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>

#include "libkv/api/proto/rpc.pb.h"
#include "libkv/client/client.h"
#include "libkv/client/stream_connection.h"
#include "tools/common/outcome.h"

namespace tools::kvctl {

/// Not thread-safe.
class LeaseRenewer {
 public:
  /// `client` provides the settings and the token, and must outlive this object.
  explicit LeaseRenewer(Client& client) : settings_(client.settings()), connection_(client) {}

  /// Renews the lease once. In the response, the TTL is 0 if the lease does not exist. Fails if no endpoint
  /// responds within `timeout`.
  Outcome<etcdserverpb::LeaseKeepAliveResponse> renew(std::int64_t lease, std::chrono::milliseconds timeout);

 private:
  Outcome<etcdserverpb::LeaseKeepAliveResponse> send_request(std::int64_t lease,
                                                             std::chrono::milliseconds timeout);

  const Settings& settings_;
  StreamConnection connection_;
  bool token_refused_ = false;  // the last request failed because of its token
};

/// Formats a lease ID like etcd, with 16 hexadecimal digits.
std::string lease_text(std::int64_t lease);

}  // namespace tools::kvctl
