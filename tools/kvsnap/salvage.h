// Saves what is readable of a damaged snapshot or data directory.
#pragma once

#include <ostream>
#include <string>

#include "tools/common/cli/outcome.h"

namespace tools::kvsnap {

/// Writes everything that can be read from the snapshot or data directory `path` to the new snapshot
/// `new_path`, which is valid, and writes to `report` what is missing. Fails with kExitData if nothing can be
/// read, and with kExitCantCreate if `new_path` exists.
Outcome<void> salvage_to(const std::string& path, const std::string& new_path, std::ostream& report);

}  // namespace tools::kvsnap
