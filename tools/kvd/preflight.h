// Checks whether this member can start, without changing anything.
#pragma once

#include <optional>

#include "tools/common/cli/outcome.h"
#include "tools/kvd/config.h"

namespace tools::kvd {

/// Returns the first problem found: the process may open too few files; a file that an option names is
/// missing, cannot be read or used; the data directory is not a directory, cannot be written, or belongs to
/// etcd, unless this member `moves` from etcd.
std::optional<Failure> find_start_error(const Config& config, bool moves = false);

/// Finds environment variables that contradict the configuration file. They take precedence in kvd, whereas
/// etcd ignores them if there is a file, so a unit that was written for etcd may mean something else here.
/// Adds a warning for each of them, and an error of the first start if a new cluster could be founded because
/// of one. `checked` is the result for `settings`, and `of_file` has the settings of the file alone.
void report_contradictions(const Settings& settings, const Settings& of_file, CheckedConfig& checked);

}  // namespace tools::kvd
