// Processes the events of a watch: prints them, and runs a command for each of them.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "libkv/client/watcher.h"
#include "tools/common/process/child.h"
#include "tools/kvctl/command.h"

namespace tools::kvctl {

/// The result of a watch that ended without a failure.
struct WatchResult {
  std::int64_t event_count = 0;  ///< number of events received
  int exit = 0;                  ///< exit code of a command that failed; 0: none failed
};

/// Processes a response. Returns 0 to continue, or the exit code of a command that failed.
using ResponseHandler = std::function<Outcome<int>(const etcdserverpb::WatchResponse& response)>;

/// Passes the responses of a watch to `handler`, until `limit` events have been received (0: no limit),
/// `until` is over, or a command fails. Fails if the watch or `handler` fails.
Outcome<WatchResult> run_watch_loop(Watcher& watcher, std::int64_t limit, const Until& until,
                                    const ResponseHandler& handler);

/// Prints the response, and runs `command` for each event unless it is empty.
Outcome<int> handle_events(const Context& context, const std::vector<std::string>& command,
                           const etcdserverpb::WatchResponse& response);

/// Returns the environment variables for the command. ETCD_WATCH_REVISION, ETCD_WATCH_EVENT_TYPE,
/// ETCD_WATCH_KEY and ETCD_WATCH_VALUE are those of etcdctl, and the last three are quoted as in Go. KV_TYPE,
/// KV_KEY, KV_VALUE, KV_PREV_VALUE and KV_REV are not quoted. `revision` is the revision in the header of the
/// response.
EnvironmentVariables event_variables(const mvccpb::Event& event, std::int64_t revision);

/// Runs the command `words` to its end, with `input` as its standard input, and returns its exit code. A
/// signal is passed on to the command, and ends kvctl when the command has ended.
Outcome<int> run_handler(const std::vector<std::string>& words, EnvironmentVariables variables,
                         std::string_view input);

}  // namespace tools::kvctl
