// The settings of the backup service (CONTINUOUS BACKUPS in kvsnap(1)).
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "libkv/export.h"

namespace kv::backup {

/// The environment variable that names another file than /etc/default/kvd-backup.
inline constexpr const char* kSettingsVariable = "KVSNAP_CONFIG";
inline constexpr std::string_view kDefaultBackupDir = "/var/lib/kvd-backup";
/// As BACKUP_DIR, turns backups off. As ENCRYPT_TO, turns encryption off.
inline constexpr std::string_view kSettingOff = "none";
/// The largest KEEP_DAYS. It deletes nothing, and is not recorded on a remote as somebody's choice.
inline constexpr std::uint64_t kUndecidedKeepDays = 0xffff'ffff;

struct Settings {
  std::string data_dir = "/var/lib/kvd";
  std::string backup_dir{kDefaultBackupDir};
  std::string remote;      ///< as rclone takes it; empty: there is none
  std::string encrypt_to;  ///< empty if the file does not say, which is not the same as kSettingOff
  std::uint64_t keep_days = 14;
  bool has_keep_days = false;  ///< otherwise that is the default
  std::chrono::milliseconds backup_interval = std::chrono::days(1);
  std::chrono::milliseconds test_interval = std::chrono::days(7);
  std::chrono::milliseconds upload_interval = std::chrono::seconds(5);
  std::chrono::milliseconds max_loss = std::chrono::minutes(1);
  std::chrono::milliseconds step_timeout = std::chrono::hours(1);
  std::map<std::string, std::string> environment;  ///< for rclone and age
  /// If there are any, the other fields only serve to find the member that has to report them. Errors never
  /// quote values, which may be secret.
  std::vector<std::string> errors;
  std::vector<std::string> warnings;  ///< lines that do not configure the backups
  bool keeps_all = false;  ///< nothing is deleted, because one of those lines may be meant as KEEP_DAYS

  [[nodiscard]] bool is_off() const { return backup_dir == kSettingOff && errors.empty(); }
  [[nodiscard]] std::string archive() const { return backup_dir + "/log"; }
  /// Every installation has the file, so only an edited one shows that somebody counts on backups.
  [[nodiscard]] bool asks_for_backups() const {
    return !is_off() && (backup_dir != kDefaultBackupDir || !remote.empty() || !errors.empty());
  }

  bool operator==(const Settings&) const = default;
};

/// Reads lines NAME=VALUE, as they are written for systemd or for a shell. The last one for a name counts.
KV_EXPORT Settings parse_settings(std::string_view text);
/// Returns the text after the = that parse_settings() reads as `value`.
KV_EXPORT std::string quote_setting(std::string_view value);

KV_EXPORT std::string settings_path();
/// Returns nothing if there is no such file. One that cannot be read has an error.
KV_EXPORT std::optional<Settings> read_settings(const std::string& path);

}  // namespace kv::backup
