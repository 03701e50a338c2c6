// Parses the peer URLs of members that are added or updated.
#pragma once

#include <optional>
#include <string>
#include <vector>

namespace kv::api {

/// Returns the URLs in the given order, without surrounding whitespace. Returns nothing if there are none, or
/// if one is not of the form http://HOST:PORT or https://HOST:PORT (ETCD_API.md#cluster). Unlike etcd, kvd
/// does not support unix sockets between members.
std::optional<std::vector<std::string>> read_peer_urls(const std::vector<std::string>& texts);

}  // namespace kv::api
