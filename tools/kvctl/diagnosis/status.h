// Asks the members for what kvctl status and kvctl doctor show.
#pragma once

#include "tools/common/cli/outcome.h"
#include "tools/kvctl/command.h"
#include "tools/kvctl/diagnosis/status_view.h"

namespace tools::kvctl {

/// Also tries a linearizable read at each voting member. Reads the report again after a second if members
/// have not applied all committed entries; it is then certain that they are behind. Fails like
/// read_cluster().
Outcome<ClusterStatus> read_status(Client& client);

/// Tells the user of a pipe how to get what a terminal shows.
void hint_at_status_screen(const Context& context);

/// Returns settings with which members that do not respond hardly delay a further report.
kv::client::Settings settings_for_updates(kv::client::Settings settings);

}  // namespace tools::kvctl
