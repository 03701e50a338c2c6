// Checks whether this member can start, without changing anything.
#pragma once

#include <optional>
#include <string>

#include "tools/kvd/config.h"

namespace tools::kvd {

struct StartError {
  std::string text;  ///< what is wrong, where, and what to do
  int exit_code = 0;
};

/// Returns the first problem found: the process may open too few files; a file that an option names is
/// missing, cannot be read or used; the data directory is not a directory, cannot be written, or belongs to
/// etcd, unless this member `moves` from etcd.
std::optional<StartError> find_start_error(const Config& config, bool moves = false);

}  // namespace tools::kvd
