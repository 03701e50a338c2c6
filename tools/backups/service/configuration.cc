#include "tools/backups/service/configuration.h"

#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <iostream>
#include <limits>
#include <utility>
#include <vector>

#include "libkv/backup/report.h"
#include "libkv/directory/data_directory.h"
#include "libraft/base/text.h"
#include "tools/backups/external.h"
#include "tools/backups/input.h"
#include "tools/backups/place.h"
#include "tools/backups/remote.h"
#include "tools/backups/service/destination.h"
#include "tools/backups/service/file_lock.h"
#include "tools/backups/service/system/system_host.h"

namespace tools {

using namespace kv::backup;

Outcome<void> check_settings(const BackupSettings& settings) {
  for (const std::string& warning : settings.warnings) warn_hourly(settings_path() + ": " + warning);
  const std::string text = raft::joined(settings.errors, "; ");
  return text.empty() ? Outcome<void>() : refuse(kExitConfig, settings_path() + ": " + text);
}

Outcome<BackupSettings> machine_settings() {
  const auto settings = read_settings(settings_path());
  if (settings && !settings->is_off()) return *settings;
  if (settings)
    return refuse_usage(settings_path() +
                        ": backups are turned off; to use earlier ones, specify their place");
  return refuse_usage("an argument is missing, and " + settings_path() + " does not exist; see --help");
}

std::optional<BackupSettings> settings_of_directory(const std::string& directory) {
  auto settings = read_settings(settings_path());
  if (!settings || settings->backup_dir == kSettingOff) return std::nullopt;
  const std::string real = resolved_path(directory);
  if (real != resolved_path(settings->backup_dir) && real != resolved_path(settings->archive()))
    return std::nullopt;
  return settings;
}

void export_environment(const BackupSettings& settings) {
  for (const auto& [name, value] : settings.environment) ::setenv(name.c_str(), value.c_str(), 1);
  if (::access(kRcloneConfig, F_OK) == 0) ::setenv("RCLONE_CONFIG", kRcloneConfig, 0);
}

void act_as_service(const BackupSettings& settings) {
  export_environment(settings);
  const std::string member = kv::DataDirectory(settings.data_dir).top();
  std::vector<std::string> read = {settings_path()};
  std::vector<std::string> written = {member, settings.backup_dir, settings.archive()};
  if (settings.encrypt_to.starts_with('/'))
    read.push_back(settings.encrypt_to.substr(0, settings.encrypt_to.find(',')));
  if (settings.remote.starts_with('/')) {
    written.push_back(settings.remote);
  } else if (!settings.remote.empty()) {
    const char* const remotes = std::getenv("RCLONE_CONFIG");
    read.emplace_back(remotes == nullptr ? kRcloneConfig : remotes);
  }
  become_owner_of(member, read, written);
  export_environment(settings);  // they can have another HOME
}

std::uint64_t days_to_keep(const BackupSettings& settings) {
  if (settings.keeps_all) return std::numeric_limits<std::uint64_t>::max();
  return std::max(settings.keep_days, days_to_record(settings));
}

std::uint64_t days_to_record(const BackupSettings& settings) {
  // The retention of a trial must not outlast it, even if kvsnap setup is killed.
  if (settings.has_keep_days && settings.keep_days != kUndecidedKeepDays) return settings.keep_days;
  const auto record = read_service_record(kv::DataDirectory(settings.data_dir).home());
  // Nobody has chosen this number: kvsnap setup of releases 0.3 and 0.4 has left it in the record.
  constexpr std::uint64_t kOldTrialKeepDays = 36500;
  if (record && record->keep_days == kOldTrialKeepDays) return kUndecidedKeepDays;
  // Deleting the line KEEP_DAYS must not shorten a retention that was longer than the default.
  return std::max(BackupSettings().keep_days, record ? record->keep_days : 0);
}

std::string service_lock_path(const std::string& data_dir) {
  return kv::DataDirectory(data_dir).home() + kServiceRecordFile + ".lock";
}

Outcome<void> check_backup_dir(const BackupSettings& settings) {
  const auto record = read_service_record(kv::DataDirectory(settings.data_dir).home());
  return check_in_place(settings.backup_dir,
                        record && record->archive == archive_id(settings) ? record->mount : "");
}

Outcome<void> begin_writing_to(const std::string& directory, const std::string& data_dir) {
  const auto settings = settings_of_directory(directory);
  if (settings) TRY(check_backup_dir(*settings));
  if (settings && kv::DataDirectory(settings->data_dir).identity()) {
    create_files_as_owner_of(kv::DataDirectory(settings->data_dir).top());
  } else if (data_dir.empty()) {
    create_files_as_owner_of(directory);
  } else if (const std::string source = kv::DataDirectory(data_dir).top();
             have_same_owner(directory, source)) {
    create_files_as_owner_of(source);  // the owner of another directory must not get the data
  }
  return {};
}

Supervision supervision_by_hand(const std::string& directory, bool is_work_of_service) {
  Supervision supervision;
  supervision.settings = [directory] {
    const auto settings = settings_of_directory(directory);
    return settings && settings->asks_for_backups() ? settings : std::nullopt;
  };
  supervision.may_run = [directory, is_work_of_service]() -> Outcome<void> {
    const auto settings = settings_of_directory(directory);
    if (!settings || !is_work_of_service) return {};
    if (FileLock::is_held(service_lock_path(settings->data_dir)))
      return refuse(kExitTemporary,
                    "the backup service is running, and does this itself; run: kvsnap status");
    return check_backup_dir(*settings);
  };
  supervision.finished_round = [directory, has_failed = false](const Outcome<void>& round) mutable {
    if (!round) system_host().warn_rarely("round", round.error().text + "; it is tried again");
    if (std::exchange(has_failed, !round) && round) std::cerr << directory + ": works again\n";
  };
  return supervision;
}

}  // namespace tools
