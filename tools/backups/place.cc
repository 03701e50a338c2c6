#include "tools/backups/place.h"

#include <algorithm>
#include <filesystem>
#include <system_error>

#include "libkv/backup/backup_directory.h"
#include "libkv/backup/remote_plan.h"
#include "libkv/directory/data_directory.h"
#include "libraft/base/durable_file.h"

namespace tools {
namespace {

/// rclone's rule: there is a colon before the first slash.
bool has_remote_name(std::string_view place) {
  return place.find(':') < place.find('/') ||
         (place.find(',') < place.find('=') && place.find('=') < place.find('/') && place.contains(':'));
}

bool has_only_uploaded_backups(const std::string& directory) {
  const auto is_uploaded = [](const std::filesystem::path& path) {
    const auto listed = kv::backup::parse_listing("0 " + path.filename().string());
    return !listed.backups.empty() || !listed.unfinished.empty();
  };
  return std::ranges::any_of(raft::list_directory(directory).value_or(raft::Paths()), is_uploaded) &&
         kv::backup::BackupDirectory(directory).read_backups().backups.empty();
}

}  // namespace

bool is_remote(const std::string& place) {
  if (place.starts_with(kRemotePrefix)) return true;
  if (place.starts_with("http://") || place.starts_with("https://") || place.starts_with("context:"))
    return false;
  std::error_code ignored;
  if (!has_remote_name(place))
    return std::filesystem::is_directory(place, ignored) && has_only_uploaded_backups(place);
  // The names of snapshots often contain a time of day.
  return !place.ends_with(".snap") && !place.ends_with(".db") &&
         !std::filesystem::is_regular_file(place, ignored) &&
         kv::DataDirectory(place).state() == kv::DataDirectory::State::kEmpty;
}

Outcome<void> check_local(const std::string& place, const std::string& option) {
  if (!has_remote_name(place)) return {};
  return refuse_usage(option + ": " + place +
                      " is a remote, but a local directory is needed, which kvsnap upload then copies to the "
                      "remote; for a directory with this name, write ./" +
                      place);
}

Outcome<void> check_remote(const std::string& place, const std::string& option) {
  const std::string path = place.substr(place.starts_with(kRemotePrefix) ? kRemotePrefix.size() : 0);
  if (has_remote_name(path) || path.starts_with('/') || path.starts_with("./") || path.starts_with("../"))
    return {};
  return refuse_usage(option + ": " + place + " lacks the name of a remote of rclone, as in s3:" + path +
                      "; for a local directory, write its absolute path");
}

}  // namespace tools
