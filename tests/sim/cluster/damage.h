// Damages the files of a server that is not running. Both functions return false if they have changed
// nothing.
#pragma once

#include <string>

#include "tests/sim/cluster/server.h"

namespace sim {

/// Changes a byte of a file, shortens it, removes it or makes it unreadable. Damage that looks like a torn
/// write is left out.
bool damage_log(Server::Disk& disk, const std::string& log, Random& random);
/// Changes a byte in the MANIFEST of every database, or makes it unreadable, so that the start reads it.
bool damage_state(Server::Disk& disk, const std::string& states, Random& random);

}  // namespace sim
