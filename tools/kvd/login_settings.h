// Settings that ask for a login, such as ETCD_ROOT_PASSWORD of Bitnami's image. Only `auth enable` makes a
// store require a login, so a member with such a setting runs only if its store has that already.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "tools/kvd/config.h"

namespace tools::kvd {

/// Returns the names of the settings that ask for a login. `environment` has all variables, each as
/// NAME=value.
std::vector<std::string> find_login_settings(std::span<const std::string> environment,
                                             const FileRemarks& of_file);

/// If there are such settings, adds an error if this member's files show that the store needs no login, or if
/// it bootstraps a cluster alone. If only its peers can tell, sets Config::error_without_login instead.
void check_login(const std::vector<std::string>& settings, CheckedConfig& checked);

}  // namespace tools::kvd
