#include "tools/kvd/settings.h"

#include <algorithm>
#include <array>
#include <string_view>

#include "tools/common/cli/help.h"
#include "tools/kvd/options.h"

namespace tools::kvd {
namespace {

using raft::ErrorCode;
using raft::fail;

constexpr auto kPrefixes = std::to_array<std::string_view>({"KVD_", "ETCD_"});

/// They are applied by reload() in main.cc.
constexpr auto kReloadable = std::to_array<std::string_view>({"log-level"});

constexpr auto kFirstStartOnly = std::to_array<std::string_view>(
    {"initial-cluster", "initial-cluster-state", "initial-cluster-token", "peer", "token"});

/// Names that Consul and other servers use for these options.
constexpr auto kOtherNames = std::to_array<std::array<std::string_view, 2>>({
    {"c", "config-file"},
    {"config-dir", "config-file"},
    {"node", "name"},
    {"bind", "listen-peer-urls"},
    {"advertise", "initial-advertise-peer-urls"},
    {"client", "listen-client-urls"},
    {"bootstrap-expect", "initial-cluster"},
    {"retry-join", "initial-cluster"},
});

/// Returns the option that the user probably meant, or an empty string if no name is similar.
std::string_view guess_option(std::string_view name) {
  for (const auto& [other, ours] : kOtherNames) {
    if (name == other) return ours;
  }
  return nearest(name, option_tables().names());
}

std::string_view value_of(const Settings& settings, const OptionSpec& option) {
  const auto set = settings.find(option.name);
  return set == settings.end() ? option.default_value : std::string_view(set->second.value);
}

}  // namespace

raft::Result<Settings> parse_arguments(std::span<const std::string> arguments) {
  if (!arguments.empty() && (arguments[0] == "gateway" || arguments[0] == "grpc-proxy")) {
    return fail(ErrorCode::kInvalidArgument, arguments[0],
                "is not a command of kvd; use etcd's own program, which works in front of kvd: etcd " +
                    arguments[0] + " start");
  }
  auto items = read_command_line({arguments.begin(), arguments.end()}, option_tables());
  if (!items) {
    std::string name = items.error().option.substr(0, items.error().option.find('='));
    if (!name.starts_with("--")) name.insert(0, "-");
    if (items.error().lacks_value) return fail(ErrorCode::kInvalidArgument, name, "requires a value");
    const std::string near(guess_option(std::string_view(name).substr(2)));
    return fail(
        ErrorCode::kInvalidArgument, name,
        "is not an option of kvd; " + (near.empty() ? "see kvd --help" : "did you mean --" + near + "?"));
  }
  Settings settings;
  for (auto& [option, name, value] : *items) {
    if (option == nullptr) {
      std::string near(nearest(value, kCommandWords));
      if (near == "config") near += " check";
      const std::string advice =
          near.empty() || near == value ? "see kvd --help" : "did you mean \"" + near + "\"?";
      return fail(ErrorCode::kInvalidArgument, value, "is not a command or an option of kvd; " + advice);
    }
    settings.insert_or_assign(setting_name(*option, name), Setting{std::move(value), "--" + name});
  }
  return settings;
}

std::string setting_name(const OptionSpec& option, std::string_view name) {
  return std::string(option.alias_of.empty() ? name : option.alias_of);
}

void add_environment(Settings& settings, const Environment& environment) {
  for (const OptionSpec& option : option_tables().common()) {
    if (option.only_on_command_line || option.name.ends_with('*')) continue;
    auto variable = find_variable(environment, kPrefixes, option.name);
    if (variable) settings.try_emplace(setting_name(option, option.name), std::move(*variable));
  }
}

bool is_from_environment(const Setting& setting) {
  const auto begins_with = [&](std::string_view prefix) { return setting.origin.starts_with(prefix); };
  return std::ranges::any_of(kPrefixes, begins_with) && !setting.origin.contains(' ');
}

void add_service_defaults(Settings& settings, const Environment& environment) {
  constexpr const char* kVariable = "STATE_DIRECTORY";
  const auto directories = environment(kVariable);
  if (!directories || directories->empty()) return;
  settings.try_emplace("data-dir", Setting{directories->substr(0, directories->find(':')), kVariable});
}

SettingChanges find_changes(const Settings& before, const Settings& after) {
  SettingChanges changes;
  for (const OptionSpec& option : option_tables().common()) {
    if (option.support != Support::kSupported || std::ranges::count(kFirstStartOnly, option.name) > 0)
      continue;
    if (value_of(before, option) == value_of(after, option)) continue;
    const bool reloadable = std::ranges::count(kReloadable, option.name) > 0;
    (reloadable ? changes.reloadable : changes.needs_restart).push_back(option.name);
  }
  std::ranges::sort(changes.reloadable);
  std::ranges::sort(changes.needs_restart);
  return changes;
}

}  // namespace tools::kvd
