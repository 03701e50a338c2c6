// Checks before the start: the exit codes for those of libkv, and sources of settings that contradict each
// other.
#include "libkv/member/settings/preflight.h"

#include <filesystem>
#include <string>
#include <vector>

#include "tools/common/cluster/url.h"
#include "tools/kvd/config.h"
#include "tools/kvd/options.h"

namespace tools::kvd {
namespace {

ExitCode exit_code_for(kv::member::StartObstacle::Kind kind) {
  using enum kv::member::StartObstacle::Kind;
  switch (kind) {
    case kFewDescriptors:
      return kExitOs;
    case kMissingFile:
      return kExitNoInput;
    case kNoPermission:
      return kExitNoPermission;
    case kNotADirectory:
      return kExitCantCreate;
    case kWrongContent:
      break;
  }
  return kExitConfig;
}

constexpr const char* kRemedy = "; remove the variable, or change the file";

/// Reports an error if the data is where the file alone leads to.
void check_data_directory(const Settings& settings, const Settings& of_file, CheckedConfig& checked) {
  auto cause = settings.find("data-dir");
  if (cause == settings.end()) cause = settings.find("name");
  if (cause == settings.end() || !is_from_environment(cause->second)) return;
  Settings without = settings;
  without.erase(cause->first);
  if (const auto set = of_file.find(cause->first); set != of_file.end()) without.insert(*set);
  const std::string other = check_settings(without).config.data_dir;
  using enum kv::DataDirectory::State;
  if (checked.config.directory().state() != kEmpty || kv::DataDirectory(other).state() == kEmpty) return;
  checked.first_start_errors.push_back(cause->second.origin + " leads to the empty data directory " +
                                       checked.config.data_dir + ", but the configuration file to " + other +
                                       ", which has data" + kRemedy);
}

}  // namespace

std::optional<Failure> find_start_error(const Config& config, bool moves) {
  const auto found = kv::member::find_obstacle(config, moves);
  if (!found) return std::nullopt;
  return Failure{exit_code_for(found->kind), found->error.text()};
}

std::optional<Failure> explain_failed_start(const Config& config, const raft::Error& error) {
  if (auto known = find_start_error(config); known && known->text == error.text()) return known;
  if (error.code != raft::ErrorCode::kIo || error.cause != raft::Cause::kOther) return std::nullopt;
  const auto found = kv::member::find_inaccessible_file(config.directory());
  if (!found) return std::nullopt;
  return Failure{exit_code_for(found->kind), error.text() + "; " + found->error.text()};
}

void report_hidden_data(const std::vector<std::pair<std::string, Setting>>& replaced,
                        const Settings& settings, CheckedConfig& checked) {
  for (const auto& [name, earlier] : replaced) {
    if (name != "data-dir" && name != "wal-dir") continue;
    const bool is_log = name == "wal-dir";
    const auto has_data = [is_log](const std::string& path) {
      std::error_code error;
      if (is_log) return !std::filesystem::is_empty(path, error) && !error;
      return kv::DataDirectory(path).state() != kv::DataDirectory::State::kEmpty;
    };
    const std::string used = is_log ? checked.config.directory().log() : checked.config.data_dir;
    const auto later = settings.find(name);
    const bool is_overridden = later != settings.end() &&
                               (later->second.origin.starts_with("--") || is_from_environment(later->second));
    if (is_overridden || !has_data(earlier.value) || has_data(used)) continue;
    checked.errors.push_back(earlier.origin + " is " + earlier.value +
                             ", which has data, but a later line leads to the empty directory " + used +
                             "; remove one of the two lines");
  }
}

void report_contradictions(const Settings& settings, const Settings& of_file, CheckedConfig& checked) {
  for (const auto& [name, setting] : settings) {
    // The command lines of etcd's installers have such options, but those for kvd have an unset variable.
    const bool matters = name == "config-file" || is_file_of_protection(name);
    if (matters && setting.value.empty() && !of_file.contains(name) && !checked.config.follows_etcd)
      checked.errors.push_back(setting.origin + " is empty; give it a value, or leave it out");
  }
  if (!settings.contains("config-file")) return;
  std::vector<std::string> reported_elsewhere;
  const Settings used = with_plain_values(settings, reported_elsewhere);
  for (const auto& [name, in_file] : with_plain_values(of_file, reported_elsewhere)) {
    const Setting& setting = used.at(name);
    if (!is_from_environment(setting) || setting.value == in_file.value) continue;
    // The values are not printed, because some are secret.
    const std::string text = setting.origin + " contradicts " + in_file.origin;
    const bool drops_tls = in_file.value.contains("https:") && !setting.value.contains("https:");
    if (setting.origin.starts_with("ETCD_") && (is_protection(name) || drops_tls)) {
      checked.errors.push_back(text + ", which asks for a protection" + kRemedy);
      continue;
    }
    checked.warnings.push_back(text + "; kvd uses the variable, whereas etcd would use the file");
    if (checked.config.joins) continue;
    const bool omits_members = name == "initial-cluster" &&
                               checked.config.initial_cluster.size() <
                                   parse_initial_cluster(in_file.value).value_or(InitialCluster()).size();
    if (omits_members || (name == "initial-cluster-state" && in_file.value == "existing"))
      checked.first_start_errors.push_back(text + ", and could bootstrap a new, empty cluster" + kRemedy);
  }
  check_data_directory(settings, of_file, checked);
}

}  // namespace tools::kvd
