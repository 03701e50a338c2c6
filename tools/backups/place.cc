#include "tools/backups/place.h"

#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <system_error>
#include <vector>

#include "libkv/backup/archive.h"
#include "libkv/backup/backup_directory.h"
#include "libkv/backup/remote_plan.h"
#include "libkv/backup/settings.h"
#include "libkv/directory/data_directory.h"
#include "libraft/base/durable_file.h"
#include "tools/backups/external.h"

namespace tools {
namespace {

/// rclone's rule: there is a colon before the first slash.
bool has_remote_name(std::string_view place) {
  return place.find(':') < place.find('/') ||
         (place.find(',') < place.find('=') && place.find('=') < place.find('/') && place.contains(':'));
}

/// Whether the first colon has two digits on each side, as in a folder that is named by date(1).
bool has_time_of_day(std::string_view place) {
  const std::size_t colon = place.find(':');
  const auto is_digit = [place](std::size_t at) {
    return at < place.size() && place[at] >= '0' && place[at] <= '9';
  };
  return colon >= 2 && is_digit(colon - 2) && is_digit(colon - 1) && is_digit(colon + 1) &&
         is_digit(colon + 2) && !is_digit(colon + 3);
}

/// Whether rclone may know the remote `name` with these options. It is also true if rclone fails.
bool may_list(const std::string& name, std::vector<std::string> options) {
  options.insert(options.begin(), {"rclone", "listremotes", "--ask-password=false"});
  const auto listed = run_installed(options);
  if (!listed) return listed.error().exit != kExitNotFound;
  return listed->exit_code != 0 || ("\n" + listed->output).contains("\n" + name + ":");
}

std::string_view plain_remote(std::string_view place) {
  if (place.starts_with(kRemotePrefix)) place.remove_prefix(kRemotePrefix.size());
  while (place.ends_with('/')) place.remove_suffix(1);
  return place;
}

/// Returns the path of a place that is a folder of this machine, and otherwise an empty one.
std::string_view local_folder(std::string_view place) {
  constexpr std::string_view kLocalBackend = ":local:";
  place = plain_remote(place);
  if (place.starts_with(kLocalBackend)) return place.substr(kLocalBackend.size());
  return has_remote_name(place) ? "" : place;
}

/// If a directory has both uploaded files and plain backups, the settings decide which kind it is.
bool is_directory_of_uploads(const std::string& directory) {
  const auto is_uploaded = [](const std::filesystem::path& path) {
    const auto listed = kv::backup::parse_listing("0 " + path.filename().string());
    return !listed.backups.empty() || !listed.unfinished.empty();
  };
  if (std::ranges::none_of(raft::list_directory(directory).value_or(raft::Paths()), is_uploaded))
    return false;
  if (kv::backup::BackupDirectory(directory).read_backups().backups.empty()) return true;
  const auto settings = kv::backup::read_settings(kv::backup::settings_path());
  return settings && is_configured_remote(*settings, directory) &&
         !is_configured_remote(*settings, settings->backup_dir);
}

}  // namespace

bool is_known_remote(const std::string& place) {
  if (place.starts_with(kRemotePrefix) || place.starts_with(':') || place.contains("://")) return true;
  const auto name_in = [](const std::string& path) { return path.substr(0, path.find_first_of(",:")); };
  const std::string name = name_in(place);
  auto service = kv::backup::read_settings(kv::backup::settings_path()).value_or(kv::backup::Settings());
  const std::string config = service.environment.try_emplace("RCLONE_CONFIG", kRcloneConfig).first->second;
  return name == name_in(service.remote) || may_list(name, {}) ||
         (::access(config.c_str(), R_OK) == 0 && may_list(name, {"--config=" + config}));
}

bool is_remote(const std::string& place) {
  if (place.starts_with(kRemotePrefix)) return true;
  if (place.starts_with("http://") || place.starts_with("https://") || place.starts_with("context:"))
    return false;
  std::error_code ignored;
  const bool is_directory = std::filesystem::is_directory(place, ignored);
  if (!has_remote_name(place)) return is_directory && is_directory_of_uploads(place);
  // The names of snapshots and folders often contain a time of day.
  return !place.ends_with(".snap") && !place.ends_with(".db") &&
         !std::filesystem::is_regular_file(place, ignored) &&
         kv::DataDirectory(place).state() == kv::DataDirectory::State::kEmpty &&
         (!is_directory || is_known_remote(place));
}

bool names_backups(const std::string& location) {
  if (is_remote(location)) return true;
  std::error_code ignored;
  if (!std::filesystem::is_directory(location, ignored) ||
      kv::DataDirectory(location).state() != kv::DataDirectory::State::kEmpty)
    return false;
  const kv::backup::BackupDirectory directory(location);
  const kv::backup::Catalog catalog = directory.read_backups();
  return !catalog.backups.empty() || !catalog.damage.empty() ||
         !kv::backup::histories_in(directory.archive()).empty();
}

bool is_configured_remote(const kv::backup::Settings& settings, const std::string& place) {
  return !settings.remote.empty() && plain_remote(place) == plain_remote(settings.remote);
}

bool leads_to_configured_remote(const kv::backup::Settings& settings, const std::string& place) {
  std::error_code ignored;
  return is_configured_remote(settings, place) ||
         std::filesystem::equivalent(local_folder(place), local_folder(settings.remote), ignored);
}

Outcome<void> check_local(const std::string& place, const std::string& option) {
  if (!has_remote_name(place) || (has_time_of_day(place) && !is_known_remote(place))) return {};
  return refuse_usage(option + ": " + place +
                      " is written like a remote, but a local directory is needed, which kvsnap upload then "
                      "copies to the remote; for a directory with this name, write ./" +
                      place);
}

Outcome<void> check_remote(const std::string& place, const std::string& option) {
  const std::string path = place.substr(place.starts_with(kRemotePrefix) ? kRemotePrefix.size() : 0);
  if (has_remote_name(path) || path.starts_with('/') || path.starts_with("./") || path.starts_with("../"))
    return {};
  if (std::error_code ignored; std::filesystem::is_directory(path, ignored)) return {};
  return refuse_usage(option + ": " + place + " lacks the name of a remote of rclone, as in s3:" + path +
                      "; for a local directory, write its absolute path");
}

}  // namespace tools
