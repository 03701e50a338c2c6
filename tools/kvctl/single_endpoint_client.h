// A client for a single endpoint, with connections of its own.
#pragma once

#include <memory>

#include "libkv/client/client.h"
#include "libkv/client/settings.h"

namespace tools::kvctl {

/// For requests that must be sent to a particular member. As thread-safe as Client.
class SingleEndpointClient {
 public:
  /// Uses the settings and the token of another client, but only this endpoint.
  SingleEndpointClient(const Client& other, const Endpoint& endpoint)
      : dialer_(make_dialer(other.settings())),
        client_(other, settings_for(other.settings(), endpoint), *dialer_) {}

  Client& operator*() { return client_; }
  Client* operator->() { return &client_; }

 private:
  static Settings settings_for(Settings settings, const Endpoint& endpoint) {
    settings.endpoints = {endpoint};
    return settings;
  }

  std::unique_ptr<Dialer> dialer_;
  Client client_;
};

}  // namespace tools::kvctl
