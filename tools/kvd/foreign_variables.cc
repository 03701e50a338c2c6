#include "tools/kvd/foreign_variables.h"

#include <algorithm>
#include <array>
#include <set>
#include <string_view>

#include "libraft/base/edit_distance.h"
#include "libraft/base/text.h"
#include "tools/common/cli/help.h"
#include "tools/kvd/options.h"
#include "tools/kvd/settings.h"
#include "tools/kvd/values.h"

namespace tools::kvd {
namespace {

/// tests/conformance/variables_test.py tries all options that etcd lacks. No other program uses the names of
/// those for certificates.
constexpr auto kNotInEtcd = std::to_array<std::string_view>(
    {"audit-log", "bootstrap-expect", "convert-restored", "discovery", "election-priority", "io-threads",
     "lease-reads", "max-client-connections", "max-connections-per-address", "member-list-without-login",
     "peer", "replace-lost-members", "token", "trusted-network"});

bool is_foreign(std::string_view name, const Setting& setting) {
  if (!is_from_environment(setting) || !setting.origin.starts_with("ETCD_")) return false;
  return setting.origin.starts_with("ETCD_EXPERIMENTAL_") || std::ranges::count(kNotInEtcd, name) > 0;
}

Settings with_fallback(Settings settings, const Settings& fallback) {
  settings.insert(fallback.begin(), fallback.end());
  return settings;
}

/// Returns whether the value is clearly a scope of the audit log, or how this member finds its cluster: a
/// token from kvctl member add, or the URL of the discovery service that etcd had until 3.6.
bool is_meant(std::string_view name, const Setting& setting, const Settings& all) {
  constexpr auto kScopes = std::to_array<std::string_view>({"admin", "keys"});
  if (name == "audit-log") return !nearest(raft::lower_case(setting.value), kScopes).empty();
  if (name == "token") return setting.value.starts_with("kvd1.");
  if (name != "discovery" || !setting.value.starts_with("http") || all.contains("initial-cluster"))
    return false;
  return check_settings(all).config.directory().state() == kv::DataDirectory::State::kEmpty;
}

std::set<std::string> errors_of(const Settings& settings) {
  const CheckedConfig checked = check_settings(settings);
  std::set<std::string> errors(checked.errors.begin(), checked.errors.end());
  errors.insert(checked.first_start_errors.begin(), checked.first_start_errors.end());
  return errors;
}

/// Variables of kvd, of etcd, of its clients and of its images, which are not options.
constexpr auto kKnown = std::to_array<std::string_view>(
    {"KVD_AS_ETCD", "ETCD_CONF_FILE", "ETCD_HOST", "ETCD_UNSUPPORTED_ARCH", "ETCD_VERSION"});

/// Without one of these, a member may start with an empty store, or discard history.
constexpr auto kAboutData = std::to_array<std::string_view>(
    {"auto-compaction-mode", "auto-compaction-retention", "config-file", "data-dir", "initial-cluster",
     "initial-cluster-state", "name", "wal-dir"});

std::string variable_of(const std::string& prefix, std::string_view option) {
  std::string name = prefix + raft::upper_case(std::string(option));
  std::ranges::replace(name, '-', '_');
  return name;
}

/// Kubernetes describes each service to all pods of its namespace, in variables that begin with its name.
bool describes_service(std::string_view name, std::string_view value) {
  return name.ends_with("_SERVICE_HOST") || name.contains("_SERVICE_PORT") || name.contains("_PORT_") ||
         (name.ends_with("_PORT") && value.contains("://"));
}

/// Returns the option whose subject `word` names in other terms, or an empty name. Spelling is a poor guide
/// for these: client-trusted-ca-file is nearer to the option for peers than to that for clients. Clients have
/// variables for a CA too, so those count only if this member has a certificate for the same side.
std::string option_for_subject(const std::string& word, const Settings& settings) {
  const auto parts = raft::split_list(word, '-');
  const auto has = [&parts](std::string_view part) { return std::ranges::count(parts, part) > 0; };
  const std::string side = has("peer") ? "peer-" : "";
  if (has("data") && (has("path") || has("folder"))) return "data-dir";
  if (!settings.contains(side + "cert-file") || has("key") || has("dir")) return "";
  if (has("crl")) return side.empty() ? "client-crl-file" : "peer-crl-file";
  return has("ca") || has("cacert") ? side + "trusted-ca-file" : "";
}

/// Returns the option that `word` resembles, or null. Of those that it only extends, the longest counts.
const OptionSpec* similar_option(const std::string& word, const Settings& settings) {
  if (const std::string name = option_for_subject(word, settings); !name.empty())
    return option_tables().find(name);
  const std::vector<std::string_view> names = option_tables().names();
  std::string_view near = nearest(word, names);
  if (!near.empty()) return option_tables().find(near);
  for (const std::string_view name : names) {
    if (name.contains('-') && word.starts_with(name) && name.size() > near.size()) near = name;
  }
  return option_tables().find(near);
}

/// Returns whether `value` was probably meant for `option`, and the member would run without it. A name that
/// is more than a typing error away may be a script's own, from which that sets the option.
bool is_lost(const OptionSpec& option, const std::string& word, const std::string& value,
             const Settings& settings) {
  if (value.empty() || (!is_protection(option.name) && std::ranges::count(kAboutData, option.name) == 0))
    return false;
  const std::string plain = plain_value(option, value).text;
  const bool fits = option.kind == ValueKind::kSwitch
                        ? plain == "true" || plain == "false"
                        : option.choices.empty() || find_choice_error(option, plain).empty();
  const auto set = settings.find(option.name);
  if (set == settings.end()) return fits && plain != option.default_value;
  const bool is_typing_error = raft::edit_distance(word, option.name) <= word.size() / 6;
  return fits && plain != plain_value(option, set->second.value).text &&
         (is_typing_error || set->second.origin == "STATE_DIRECTORY");
}

}  // namespace

void report_unknown_variables(std::span<const std::string> environment, const Settings& settings,
                              CheckedConfig& checked) {
  for (const std::string& variable : environment) {
    const std::string name = variable.substr(0, variable.find('='));
    const std::string value = variable.substr(std::min(name.size() + 1, variable.size()));
    const std::string start = name.substr(0, name.find('_') + 1);
    const std::string prefix = start.size() == 4 ? "KVD_" : "ETCD_";
    if (!std::ranges::is_permutation(raft::upper_case(start), prefix) ||
        std::ranges::count(kKnown, name) > 0 || describes_service(name, value))
      continue;
    std::string word = raft::lower_case(name.substr(start.size()));
    std::ranges::replace(word, '_', '-');
    const OptionSpec* const exact = option_tables().find(word);
    if (exact != nullptr && name == variable_of(prefix, word)) continue;
    const OptionSpec* const meant = exact != nullptr ? exact : similar_option(word, settings);
    const std::string text = "environment variable " + name + " matches no option";
    if (meant != nullptr && is_lost(*meant, word, value, settings)) {
      checked.errors.push_back(text + "; rename it to " + variable_of(prefix, meant->name) + ", or unset it");
    } else if (start == prefix) {
      checked.warnings.push_back(text + " and is ignored");
    }
  }
}

std::vector<std::string> drop_foreign_variables(Settings& settings, const Settings& fallback) {
  const Settings all = with_fallback(settings, fallback);
  Settings foreign;
  for (const auto& [name, setting] : all) {
    if (is_foreign(name, setting) && !is_meant(name, setting, all)) foreign.insert(settings.extract(name));
  }
  std::vector<std::string> warnings;
  for (const auto& [name, setting] : foreign) {
    const auto without = errors_of(with_fallback(settings, fallback));
    settings.emplace(name, setting);
    if (std::ranges::includes(without, errors_of(with_fallback(settings, fallback)))) continue;
    settings.erase(name);
    // The value is not printed, because it may be a secret.
    warnings.push_back("environment variable " + setting.origin +
                       " is ignored: etcd has no such option, and kvd cannot use the value for --" + name);
  }
  return warnings;
}

}  // namespace tools::kvd
