// Finds environment variables that contradict the configuration file. They take precedence in kvd, whereas
// etcd ignores them if there is a file, so a unit that was written for etcd may mean something else here.
#pragma once

#include "tools/kvd/config.h"

namespace tools::kvd {

/// Adds a warning for each of them, and an error of the first start if a new cluster could be founded because
/// of one. `checked` is the result for `settings`, and `of_file` has the settings of the file alone.
void report_contradictions(const Settings& settings, const Settings& of_file, CheckedConfig& checked);

}  // namespace tools::kvd
