// How a client connects to a cluster, and how long it waits.
#pragma once

#include <chrono>
#include <functional>
#include <stop_token>

#include "libkv/client/endpoint.h"
#include "libkv/rpc/client.h"

namespace kv::client {

using SteadyTime = std::chrono::steady_clock::time_point;

/// Ends an operation at a deadline, or when any thread requests a stop.
struct Until {
  SteadyTime deadline = SteadyTime::max();
  std::stop_token stop = {};

  [[nodiscard]] bool is_over() const {
    return stop.stop_requested() || std::chrono::steady_clock::now() >= deadline;
  }
};

struct Settings {
  std::vector<Endpoint> endpoints = {};          ///< see parse_endpoints()
  std::chrono::milliseconds dial_timeout{2000};  ///< for connecting to one endpoint; 0: no limit
  std::chrono::milliseconds timeout{5000};       ///< for each request, including retries; 0: no limit
  rpc::ClientTlsOptions tls = {};  ///< if any of these is set, endpoints without a scheme use TLS
  std::string user = {};           ///< empty: none, or the user that the client certificate names
  std::string password = {};
  std::string token = {};  ///< sent if there is no user; the client cannot replace it when it expires
  /// Optional. Returns a text to append to the description of a fault, such as the option that helps.
  std::function<std::string_view(std::string_view fault)> advice = {};
  /// See rpc::ChannelOptions. With several endpoints, a silent server is left sooner, unless one of these two
  /// is raised. 0: no limit.
  std::chrono::milliseconds keepalive_interval = rpc::ChannelOptions().keepalive_interval;
  std::chrono::milliseconds keepalive_timeout = rpc::ChannelOptions().keepalive_timeout;
  std::size_t request_bytes_max = 0;   ///< larger requests fail with kLimit, and are not sent; 0: no limit
  std::size_t response_bytes_max = 0;  ///< larger responses fail with kLimit; 0: 2 GiB
  /// If no endpoint can be reached, try again until `timeout` instead of `dial_timeout`, because a server may
  /// be restarting.
  bool waits_for_servers = false;
  /// Set by member::embed(). Connects within this process to the endpoint that has neither a port nor a path.
  decltype(rpc::ChannelOptions::connect_locally) connect_locally = nullptr;
};

/// Returns the options for a connection to `endpoint`, which must be established within `timeout`.
KV_EXPORT rpc::ChannelOptions channel_options(const Settings& settings, const Endpoint& endpoint,
                                              std::chrono::milliseconds timeout);

}  // namespace kv::client
