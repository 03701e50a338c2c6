// The content of kvctl status: health, leader, storage, backups and upgrade on one screen.
#pragma once

#include <chrono>
#include <cstddef>
#include <string>

#include "tools/kvctl/advice.h"
#include "tools/kvctl/diagnosis/cluster_report.h"

namespace tools::kvctl {

struct ClusterStatus {
  ClusterReport earlier;  ///< see find_problems()
  ClusterReport now;
  std::chrono::sys_seconds time;
};

/// Calls a cluster healthy only if all voting members have served a read and doctor has nothing to warn of.
std::string status_screen(const ClusterStatus& status, std::size_t columns, bool has_colours = false,
                          const CommandWords& cluster_options = {});

/// Whether status succeeds: all members and endpoints respond, reads are served, and there is neither an
/// alarm nor an error.
bool is_well(const ClusterStatus& status);

/// Returns the same answers as one object.
std::string status_json(const ClusterStatus& status);

}  // namespace tools::kvctl
