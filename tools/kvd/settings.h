// Collects the settings. The command line takes precedence over the environment, and the environment over the
// configuration file.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "libraft/base/result.h"
#include "tools/common/cli/options.h"

namespace tools::kvd {

/// Parses `--name value` and `--name=value`, with one or two dashes. Returns an error that names the word if
/// it is not an option.
raft::Result<Settings> parse_arguments(std::span<const std::string> arguments);

/// Returns the name under which the value of an option is kept. `name` is the option as it was written.
std::string setting_name(const OptionSpec& option, std::string_view name);

/// Adds settings from the environment that are not in `settings` yet. KVD_NAME takes precedence over
/// ETCD_NAME. An empty variable counts as not set, as in etcd.
void add_environment(Settings& settings, const Environment& environment);

/// Returns whether a setting was added by add_environment().
bool is_from_environment(const Setting& setting);

/// Adds the defaults of the service manager: --data-dir is the first directory that StateDirectory= created
/// for the service (systemd.exec(5)). Must be called last, as the configuration file takes precedence.
void add_service_defaults(Settings& settings, const Environment& environment);

/// Returns the names of variables that begin like options but are none, so that misspelled ones are noticed.
/// `environment` has all variables, each as NAME=value.
std::vector<std::string> unknown_variables(std::span<const std::string> environment);

}  // namespace tools::kvd
