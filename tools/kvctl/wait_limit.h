// How long a command waits for a lock, a slot, a job, an event or a condition.
#pragma once

#include <chrono>
#include <optional>

#include "libkv/client/settings.h"
#include "tools/common/cli/options.h"

namespace tools::kvctl {

/// Returns the limit from --no-wait, --wait or --timeout on the command line, if there is one. A timeout from
/// a context or a variable, and --command-timeout, limit only the single requests.
inline std::optional<std::chrono::milliseconds> wait_limit(const ParsedOptions& options) {
  using std::chrono::milliseconds;
  if (options.exists("no-wait") && options.is_on("no-wait")) return milliseconds(0);
  if (options.exists("wait") && options.is_set("wait")) return options.milliseconds("wait");
  if (options.origin("timeout") != "--timeout" || options.duration("timeout").count() == 0)
    return std::nullopt;
  return std::chrono::ceil<milliseconds>(options.duration("timeout"));
}

/// The end of a wait that begins now.
inline kv::client::SteadyTime wait_deadline(const ParsedOptions& options) {
  const auto limit = wait_limit(options);
  return limit ? std::chrono::steady_clock::now() + *limit : kv::client::SteadyTime::max();
}

}  // namespace tools::kvctl
