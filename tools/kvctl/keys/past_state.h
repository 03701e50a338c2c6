// Selects a past state of the keys, by its revision or by a time.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>

#include "libkv/client/client.h"
#include "tools/common/cli/options.h"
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

}  // namespace tools::kvctl
