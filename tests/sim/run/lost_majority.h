// Follows MAJORITY LOST and ADDING THE OTHER MEMBERS in kvd-recovery(7).
#pragma once

#include "tests/sim/cluster/cluster.h"

namespace sim {

/// Stops all members, recovers the one with the newest log, and adds the other servers with empty disks.
/// Reports a failure if a step does not succeed, or if more is lost than the manual says.
void recover_lost_majority(Cluster& cluster);

}  // namespace sim
