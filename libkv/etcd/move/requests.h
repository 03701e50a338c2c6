// Translates the requests in a log of etcd to commands of the state machine.
#pragma once

#include <optional>
#include <string_view>

#include "libkv/machine/command.h"

namespace kv::move {

/// The term of the log entries in which the commands must be applied.
inline constexpr raft::Term kConvertedTerm{1};

/// `request` is an etcdserverpb.InternalRaftRequest. Returns nothing if it cannot change keys, leases,
/// alarms, users or roles. The command has a principal if etcd checks the permissions when it applies the
/// request. Errors: kCorruption.
raft::Result<std::optional<Command>> command_of(std::string_view request);

}  // namespace kv::move
