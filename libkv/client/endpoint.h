// The address at which a member serves clients.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "libkv/client/error.h"
#include "libkv/export.h"

namespace kv::client {

struct Endpoint {
  std::string text;  ///< as given by the user; used in messages and tables
  std::string host;  ///< an IPv6 address has no brackets here
  std::uint16_t port = 0;
  std::optional<bool> tls;  ///< according to the scheme; nothing if there is none
  std::string unix_path;    ///< path of a Unix socket, instead of host and port

  bool operator==(const Endpoint&) const = default;
};

/// Parses host:port, http://host:port or https://host:port, where the default port is 2379, or unix://path or
/// unixs://path. Fails with kInvalidArgument.
KV_EXPORT Result<Endpoint> parse_endpoint(std::string_view text);

/// Parses a comma-separated list of at least one endpoint. Whitespace around the endpoints is ignored.
/// `name` is what an error calls the list.
KV_EXPORT Result<std::vector<Endpoint>> parse_endpoints(std::string_view list,
                                                        std::string_view name = "endpoints");

}  // namespace kv::client
