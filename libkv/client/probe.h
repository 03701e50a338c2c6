// Tells a server that has vanished from one that has nothing to say, or is busy with a request.
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <memory>

#include "libkv/api/proto/methods.pb.h"
#include "libkv/client/settings.h"

namespace kv::client {

/// A server that has been silent for kProbeInterval is probed, and has kProbeTimeout to respond.
inline constexpr std::chrono::milliseconds kProbeInterval{2000};
inline constexpr std::chrono::milliseconds kProbeTimeout{1500};

/// Probes are of use only if there is another endpoint. And whoever has raised the limits of keepalive wants
/// more patience with a silent server, not less.
inline bool uses_probes(const Settings& settings) {
  const rpc::ChannelOptions defaults;
  return settings.endpoints.size() > 1 && settings.keepalive_interval <= defaults.keepalive_interval &&
         settings.keepalive_timeout <= defaults.keepalive_timeout;
}

/// Asks a server for a sign of life. Keepalive pings are too slow for that, because etcd disconnects a client
/// that sends them more often than every 5 seconds. So a probe is a call, gRPC's health check, which needs
/// neither a login nor a quorum. Any response counts, even an error. Used by one thread.
class Probe {
 public:
  void send(rpc::Channel& channel) {
    state_->is_open = true;
    channel.unary(grpc::health::v1::Health::Check, {}, {}, [state = state_](const rpc::UnaryResult&) {
      state->heard = SteadyTime::clock::now();
      state->is_open = false;
    });
  }
  /// Whether the response is still missing.
  [[nodiscard]] bool is_open() const { return state_->is_open; }

  /// When the server has last responded, or listener() was called.
  [[nodiscard]] SteadyTime heard() const { return state_->heard; }
  /// For rpc::CallOptions::on_received.
  [[nodiscard]] std::function<void()> listener() const {
    return [state = state_] { state->heard = SteadyTime::clock::now(); };
  }

 private:
  struct State {
    std::atomic<SteadyTime> heard = SteadyTime::clock::now();
    std::atomic<bool> is_open = false;
  };

  std::shared_ptr<State> state_ = std::make_shared<State>();  // shared with callbacks
};

}  // namespace kv::client
