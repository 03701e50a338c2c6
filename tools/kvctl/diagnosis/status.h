// Asks the members for what kvctl status and kvctl doctor show.
#pragma once

#include "tools/common/cli/outcome.h"
#include "tools/kvctl/cluster/member_lookup.h"
#include "tools/kvctl/command.h"
#include "tools/kvctl/diagnosis/status_view.h"

namespace tools::kvctl {

/// Also tries a linearizable read at each voting member. Reads the report again after a second if members
/// have not applied all committed entries; it is then certain that they are behind. Fails like
/// read_cluster().
Outcome<ClusterStatus> read_status(Client& client);

inline constexpr std::array kStatusOptions = {
    kClusterOption,
    duration_option("watch", "print the status again every TIME"),
    count_option("times", "N", "with --watch: exit after N times (0: never)"),
};

/// Calls `report` once, or as often as kStatusOptions say. The last call determines the exit code.
Outcome<ExitCode> repeat_status(Context& context, Command::Run report);

/// Returns settings with which members that do not respond hardly delay a further report.
kv::client::Settings settings_for_updates(kv::client::Settings settings);

}  // namespace tools::kvctl
