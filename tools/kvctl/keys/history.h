// Reads the history that has not been compacted: its changes, and when they were made.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "libkv/client/watcher.h"
#include "tools/common/cli/outcome.h"

namespace tools::kvctl {

/// Returns the oldest revision at which `key` can be read. `latest` is one at which it can.
Outcome<std::int64_t> oldest_revision(kv::client::Client& client, const std::string& key,
                                      std::int64_t latest);

/// Calls `visit` for the events of a watch from its revision up to `last`, or until the deadline.
Outcome<void> replay_history(kv::client::Client& client, const kv::client::WatchOptions& watch,
                             std::int64_t last, const std::function<void(const mvccpb::Event&)>& visit,
                             kv::client::SteadyTime deadline = kv::client::SteadyTime::max());

/// Returns when a revision was created, in milliseconds since 1970; 0 if the server cannot tell.
std::uint64_t time_of_revision(kv::client::Client& client, std::int64_t revision);

}  // namespace tools::kvctl
