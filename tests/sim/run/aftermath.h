// What must hold after the faults of a careless operator, which can cost the majority or committed entries.
#pragma once

#include "tests/sim/cluster/cluster.h"

namespace sim {

/// Cleans up until there is one leader, and all its members have its state: those of another history must
/// have stopped and said so. Returns false if the cluster cannot recover by itself. That is no failure if a
/// majority is lost and all members say that they wait, or if states differ and the alarm CORRUPT is raised.
bool await_one_history(Cluster& cluster);

/// Brings the cluster back to one history with a majority, as kvd-recovery(7) says, and resumes all checks.
/// Returns whether it had forked or lost its majority.
bool repair_cluster(Cluster& cluster);

}  // namespace sim
