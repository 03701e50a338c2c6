#include "tools/kvd/foreign_variables.h"

#include <algorithm>
#include <array>
#include <set>
#include <string_view>

#include "tools/kvd/config.h"
#include "tools/kvd/settings.h"

namespace tools::kvd {
namespace {

/// tests/conformance/variables_test.py tries all options that etcd lacks.
constexpr auto kNotInEtcd = std::to_array<std::string_view>(
    {"audit-log", "bootstrap-expect", "client-cert-allowed-uri", "client-cert-user", "convert-restored",
     "discovery", "election-priority", "io-threads", "lease-reads", "max-client-connections",
     "max-connections-per-address", "member-list-without-login", "peer", "peer-cert-allowed-uri",
     "replace-lost-members", "token", "trusted-network"});

bool is_foreign(std::string_view name, const Setting& setting) {
  if (!is_from_environment(setting) || !setting.origin.starts_with("ETCD_")) return false;
  return setting.origin.starts_with("ETCD_EXPERIMENTAL_") || std::ranges::count(kNotInEtcd, name) > 0;
}

Settings with_fallback(Settings settings, const Settings& fallback) {
  settings.insert(fallback.begin(), fallback.end());
  return settings;
}

/// Returns whether the value is clearly how this member finds its cluster: a token from kvctl member add, or
/// the URL of the discovery service that etcd had until 3.6.
bool names_cluster(std::string_view name, const Setting& setting, const Settings& all) {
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

}  // namespace

std::vector<std::string> drop_foreign_variables(Settings& settings, const Settings& fallback) {
  const Settings all = with_fallback(settings, fallback);
  Settings foreign;
  for (const auto& [name, setting] : all) {
    if (is_foreign(name, setting) && !names_cluster(name, setting, all))
      foreign.insert(settings.extract(name));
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
