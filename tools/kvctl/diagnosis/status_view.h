// The content of kvctl status: health, leader, storage, backups and upgrade on one screen.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "tools/kvctl/diagnosis/cluster_report.h"

namespace tools::kvctl {

struct ClusterStatus {
  ClusterReport earlier;  ///< see find_problems()
  ClusterReport now;
  /// The results of linearizable reads, by member ID: an error, or empty if the read has succeeded.
  std::map<std::uint64_t, std::string> reads;
  std::chrono::sys_seconds time;
  std::vector<std::string> failed_endpoints;  ///< of the user, other than those of members that are down
};

/// Lays out what to do next. A command of kvctl gets Context::invocation, and stays on one line: half of it,
/// pasted, could act on another cluster.
std::string next_step(std::string_view label, std::string_view next, std::string_view invocation,
                      std::size_t columns);

/// Calls a cluster healthy only if all voting members have served a read and doctor has nothing to warn of.
std::string status_screen(const ClusterStatus& status, std::size_t columns, bool has_colours = false,
                          std::string_view invocation = "kvctl ");

/// Returns the same answers as one object.
std::string status_json(const ClusterStatus& status);

}  // namespace tools::kvctl
