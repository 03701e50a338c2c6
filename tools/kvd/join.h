// `kvd join`: derives the settings of a new member from its token.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "tools/common/cluster/join_token.h"
#include "tools/kvd/settings.h"

namespace tools::kvd {

/// The settings, including those that follow from --token and were not set explicitly, and the errors in
/// them.
struct JoinSettings {
  Settings settings;
  std::optional<JoinToken> token;
  std::vector<std::string> errors;
  std::vector<std::string> first_start_errors;  ///< see CheckedConfig
};

/// Without --token and --peer, returns the settings unchanged. --token requires --peer, and cannot be
/// combined with options for other ways to create or join a cluster.
JoinSettings read_join_settings(const Settings& settings);

/// Returns an error message if `kvd join` lacks --peer or --token.
std::optional<std::string> missing_for_join(const Settings& settings);

}  // namespace tools::kvd
