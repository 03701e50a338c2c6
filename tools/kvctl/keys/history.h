// Reads the history that has not been compacted: past states, changes, and when they were made.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "libkv/client/client.h"
#include "libkv/client/watcher.h"
#include "tools/common/cli/options.h"
#include "tools/common/cli/outcome.h"
#include "tools/kvctl/settings.h"

namespace tools::kvctl {

inline constexpr std::array kRevisionOption = {
    count_option("rev", "N", "read the data as of revision N (0: latest)"),
};
inline constexpr std::array kTimeOption = {
    text_option("at", "TIME", "read the data as of TIME, e.g. \"5 minutes ago\""),
};
inline constexpr auto kPastStateOptions = concat(kRevisionOption, kTimeOption);

struct PastState {
  std::int64_t revision = 0;  ///< 0: the latest
  std::uint64_t time = 0;     ///< when the revision was created, in milliseconds since 1970; 0: unknown
};

/// Returns the state that the options `revision` or `time` select, or the latest one if neither is set. All
/// reads at its revision see the same state. Asks a server if `time` is set. Fails with kExitLimit if the
/// state of that time is not available any more, and with kExitProtocol if the server is not kvd.
Outcome<PastState> past_state(Client& client, const ParsedOptions& options, std::string_view revision = "rev",
                              std::string_view time = "at");

/// Returns the oldest revision at which `key` can be read. `latest` is one at which it can.
Outcome<std::int64_t> oldest_revision(Client& client, const std::string& key, std::int64_t latest);

/// Calls `visit` for the events of a watch from its revision up to `last`, or until the deadline.
Outcome<void> replay_history(Client& client, const WatchOptions& watch, std::int64_t last,
                             const std::function<void(const mvccpb::Event&)>& visit,
                             SteadyTime deadline = SteadyTime::max());

/// Returns when each revision was created, in milliseconds since 1970; 0 if the server cannot tell. Ascending
/// order is fastest.
std::vector<std::uint64_t> times_of_revisions(Client& client, std::span<const std::int64_t> revisions);

}  // namespace tools::kvctl
