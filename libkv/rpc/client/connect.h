// Attempts to connect that their caller can follow and cancel.
#pragma once

#include <functional>
#include <memory>
#include <stop_token>

#include "libkv/rpc/client.h"

namespace kv::rpc {

struct ConnectControl {
  std::stop_token stop;  ///< ends the attempt with kUnavailable
  /// Optional. Called on the connecting thread each time the attempt begins to wait for the network: when the
  /// certificates are loaded, when the host name is resolved, and when the TCP connection is established.
  std::function<void()> on_step;

  void step() const {
    if (on_step) on_step();
  }
};

/// Like Channel::connect().
raft::Result<std::shared_ptr<Channel>> connect_channel(ClientLoop& loop, const ChannelOptions& options,
                                                       const ConnectControl& control);

}  // namespace kv::rpc
