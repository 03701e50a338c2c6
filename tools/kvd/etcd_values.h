// The values that etcd accepts for its options: Go's spellings, and what 0 and the empty string mean.
#pragma once

#include <string>
#include <vector>

#include "tools/common/cli/options.h"

namespace tools::kvd {

/// Rewrites each value that etcd accepts to the plain one with the same meaning. Where kvd has no such value,
/// it takes the nearest one, and adds a warning. Invalid values stay as they are.
Settings with_plain_values(Settings settings, std::vector<std::string>& warnings);

}  // namespace tools::kvd
