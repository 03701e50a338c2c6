// ETCD_ variables that name an option of kvd, but none of etcd. Scripts, images and installers use such names
// for their own purposes, and etcd starts with any value in them.
#pragma once

#include <string>
#include <vector>

#include "tools/common/cli/options.h"

namespace tools::kvd {

/// Removes from `settings` those of these variables that would stop the start, and returns a warning for
/// each. `fallback` has the settings that apply where `settings` has none. A variable stays if a member that
/// should join a cluster would bootstrap an empty one without it.
std::vector<std::string> drop_foreign_variables(Settings& settings, const Settings& fallback);

}  // namespace tools::kvd
