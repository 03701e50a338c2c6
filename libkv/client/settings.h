// Connections to endpoints.
#pragma once

#include <chrono>
#include <memory>

#include "libkv/client/endpoint.h"
#include "libkv/rpc/client.h"
#include "libraft/base/result.h"
#include "tools/kvctl/settings.h"

namespace tools::kvctl {

/// Returns the options for a connection to `endpoint`, which must be established within `timeout`.
kv::rpc::ChannelOptions channel_options(const Settings& settings, const Endpoint& endpoint,
                                        std::chrono::milliseconds timeout);

/// Opens connections. Tests replace it, so that the client can be tested without a network.
class Dialer {
 public:
  virtual ~Dialer() = default;
  /// Blocks for at most `timeout`.
  virtual raft::Result<std::shared_ptr<kv::rpc::Channel>> dial(const Endpoint& endpoint,
                                                               std::chrono::milliseconds timeout) = 0;
};

/// Returns a dialer for real connections, which share one thread. The thread starts with the first
/// connection. Thread-safe.
std::unique_ptr<Dialer> make_dialer(const Settings& settings);

}  // namespace tools::kvctl
