// Collects the settings, brings their values into one form, and compares them. The command line takes
// precedence over the environment, and the environment over the configuration file.
#pragma once

#include <array>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "libraft/base/result.h"
#include "tools/common/cli/options.h"

namespace tools::kvd {

/// This variable gives a server that is called kvd the behaviour that it has under the name etcd.
inline constexpr const char* kEtcdSwitch = "KVD_AS_ETCD";

/// The first words of the commands that take the options of the server.
inline constexpr auto kCommandWords =
    std::to_array<std::string_view>({"config", "join", "move", "recover", "help"});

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

enum class UnknownKeys : std::uint8_t { kRefuse, kWarn };

struct FileRemarks {
  std::vector<std::string> warnings;                      ///< about parts of the file that are ignored
  std::vector<std::pair<std::string, Setting>> replaced;  ///< options that a later line sets again
  std::vector<std::pair<std::string, Setting>> unknown;   ///< keys that are no options, and are ignored
};

/// Adds the settings of --config-file that are not in `settings` yet. `path` is used in error messages.
///
/// The file is YAML: `name: value` for each option, or etcd's sections such as client-transport-security. If
/// the first setting has the form `name = value`, every line must be one setting. An option
/// without a value counts as not set. Errors: kInvalidArgument, with the number of the line.
raft::Result<void> add_file(Settings& settings, std::string_view bytes, const std::string& path,
                            FileRemarks* remarks = nullptr, UnknownKeys unknown = UnknownKeys::kRefuse);

/// Adds the defaults of the service manager: --data-dir is the first directory that StateDirectory= created
/// for the service (systemd.exec(5)). Must be called last, as the configuration file takes precedence.
void add_service_defaults(Settings& settings, const Environment& environment);

/// Options whose values differ between two sets of settings, sorted by name.
struct SettingChanges {
  std::vector<std::string_view> reloadable;     ///< take effect at once
  std::vector<std::string_view> needs_restart;  ///< take effect at the next start
};

/// Compares the settings before and after a reload (SIGHUP). An option that is not set has its default value.
/// Options that have no effect, or none after the first start of a member, are ignored.
SettingChanges find_changes(const Settings& before, const Settings& after);

}  // namespace tools::kvd
