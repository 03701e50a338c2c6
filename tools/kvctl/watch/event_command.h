// Runs a command for each event of a watch.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "libkv/api/proto/kv.pb.h"
#include "tools/common/outcome.h"
#include "tools/common/process/child.h"

namespace tools::kvctl {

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
