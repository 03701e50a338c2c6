// How the settings of the backup service apply to commands, and how its steps run with and without it.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "tools/backups/service/steps/host.h"
#include "tools/common/cli/outcome.h"

namespace tools {

/// Prints the warnings. Fails with kExitConfig, and names all errors.
Outcome<void> check_settings(const BackupSettings& settings);
/// For a command without paths. Fails with kExitUsage if there is no file or backups are turned off. The
/// result may have errors.
Outcome<BackupSettings> machine_settings();
/// Returns the settings, also invalid ones, if `directory` is their BACKUP_DIR or the archive in it.
std::optional<BackupSettings> settings_of_directory(const std::string& directory);
/// Sets the variables for rclone. Call it before starting threads.
void export_environment(const BackupSettings& settings);

/// Also makes root the user of the service, so that rclone and age run as that user too. If that user cannot
/// reach the configured files, it stays root, and only creates its own files for that user.
void act_as_service(const BackupSettings& settings);
/// Returns KEEP_DAYS. If that line has gone missing, its default does not shorten what the service has kept.
/// kUndecidedKeepDays counts as a missing line.
std::uint64_t days_to_record(const BackupSettings& settings);
/// The same, but without a limit while the settings keep all backups or have kUndecidedKeepDays.
std::uint64_t days_to_keep(const BackupSettings& settings);

/// The file that the running service has locked.
std::string service_lock_path(const std::string& data_dir);
/// Fails like check_in_place(), with the mount point that the service has recorded.
Outcome<void> check_backup_dir(const BackupSettings& settings);
/// For a command that is about to write to a directory of backups: checks the configured one, and sees to it
/// that root leaves no files that the service cannot use. `data_dir` is the source, or empty.
Outcome<void> begin_writing_to(const std::string& directory, const std::string& data_dir = "");

/// For a command with --follow. If it does the work of the service, it ends as soon as that runs.
Supervision supervision_by_hand(const std::string& directory, bool is_work_of_service);

}  // namespace tools
