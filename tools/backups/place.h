// How the places of backups are spelled, for all commands and settings.
#pragma once

#include <string>
#include <string_view>

#include "libkv/backup/settings.h"
#include "tools/common/cli/outcome.h"

namespace tools {

/// What follows is always a path of rclone.
inline constexpr std::string_view kRemotePrefix = "rclone:";

/// Where the backup service has its remotes, unless its settings have RCLONE_CONFIG.
inline constexpr const char* kRcloneConfig = "/etc/kvd/rclone.conf";

/// Whether this user or the backup service has the remote in `place`. If not, it is a local path with a
/// colon.
bool is_known_remote(const std::string& place);
/// Whether backups are read from this place through rclone: rclone:PATH, NAME:PATH unless that is a local
/// file, a data directory, or a directory whose NAME rclone does not know; or a directory to which backups
/// were uploaded.
bool is_remote(const std::string& place);
/// Whether the argument is a remote, or a directory with backups or an archive.
bool names_backups(const std::string& location);

/// `place` may have kRemotePrefix.
bool is_configured_remote(const kv::backup::Settings& settings, const std::string& place);
/// Like is_configured_remote(), but also recognizes a local folder by another path.
bool leads_to_configured_remote(const kv::backup::Settings& settings, const std::string& place);

/// For places that are written to. `option` is its name in the message. Both fail with kExitUsage.
Outcome<void> check_local(const std::string& place, const std::string& option);
Outcome<void> check_remote(const std::string& place, const std::string& option);

}  // namespace tools
