// Describes why a connection could not be established, for calls and streams alike.
#pragma once

#include <string>

#include "libkv/client/settings.h"
#include "libraft/base/result.h"

namespace kv::client {

/// Returns "could not connect: ", the reason and, if that suggests a remedy, the advice of this library and
/// that of Settings::advice. The text does not name the endpoint.
KV_EXPORT std::string describe_connect_error(const Settings& settings, const Endpoint& endpoint,
                                             const raft::Error& error);

}  // namespace kv::client
