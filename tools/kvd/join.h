// `kvd join`: derives the settings of a new member from its token.
#pragma once

#include <optional>
#include <string>

#include "tools/kvd/config.h"

namespace tools::kvd {

/// Adds the settings that follow from --token and were not set explicitly, and adds the identity in the token
/// and the errors to `checked`. --token requires --peer, and cannot be combined with options for other ways
/// to create or join a cluster.
void add_join_settings(Settings& settings, CheckedConfig& checked);

/// Returns an error message if `kvd join` lacks --peer or --token.
std::optional<std::string> missing_for_join(const Settings& settings);

}  // namespace tools::kvd
