// Variables that look like settings, and may be none. Scripts, images, installers and Kubernetes use such
// names for their own purposes, and etcd starts with any value in them. But a member must not start without
// a protection, or without its data, because of a slip in a variable.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "tools/common/cli/options.h"
#include "tools/kvd/config.h"

namespace tools::kvd {

/// Removes from `settings` the ETCD_ variables of options that etcd lacks, if they would stop the start, and
/// returns a warning for each. `fallback` has the settings that apply where `settings` has none. A variable
/// stays if it is clearly meant for kvd, and says which cluster to join or asks for a protection.
std::vector<std::string> drop_foreign_variables(Settings& settings, const Settings& fallback);

/// Reports the variables that begin like options but are none: as an error if one seems to be a misspelling
/// of an option that matters, and otherwise as a warning. `environment` has all variables, each as
/// NAME=value.
void report_unknown_variables(std::span<const std::string> environment, const Settings& settings,
                              CheckedConfig& checked);

}  // namespace tools::kvd
