// kvsnap backup, prune, upload and restore: takes what their arguments leave out from the settings.
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <iostream>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "libkv/backup/remote_plan.h"
#include "libkv/directory/data_directory.h"
#include "libraft/base/durable_file.h"
#include "tools/backups/backups.h"
#include "tools/backups/service/configuration.h"
#include "tools/backups/service/saving.h"
#include "tools/backups/service/steps/uploader.h"
#include "tools/backups/service/system/system_host.h"
#include "tools/common/cli/outcome.h"
#include "tools/common/cluster/id.h"
#include "tools/common/output/text.h"
#include "tools/kvsnap/commands.h"

namespace tools::kvsnap {

using namespace kv::backup;

namespace {

Outcome<BackupSettings> valid_machine_settings() {
  TRY_ASSIGN(BackupSettings settings, machine_settings());
  TRY(check_settings(settings));
  return settings;
}

std::optional<Retention> given_retention(const ParsedOptions& parsed) {
  if (!parsed.is_set("keep-days")) return std::nullopt;
  return Retention{.days = static_cast<std::uint64_t>(parsed.number("keep-days"))};
}

Retention configured_retention(const BackupSettings& settings) {
  return settle_retention(system_host(), settings,
                          first_retention(system_host(), settings, days_to_keep(settings)));
}

/// One number of days must not apply to clusters that only share the directory.
Outcome<void> check_has_one_cluster(const std::string& directory, std::uint64_t days) {
  const Catalog catalog = BackupDirectory(directory).read_backups();
  std::set<std::uint64_t> clusters;
  for (const Backup& one : catalog.backups) clusters.insert(one.cluster);
  for (const EndMarker& replaced : succeeded_histories(catalog)) clusters.erase(replaced.cluster);
  if (clusters.size() < 2) return {};
  return refuse_usage(directory + ": has the backups of several clusters; " + describe_periods(catalog) +
                      "; to prune those of one, run: kvsnap prune " + shell_word(directory) +
                      " --keep-days " + std::to_string(days) + " --history ID");
}

/// The configured remote only ever gets files for the configured keys.
Outcome<void> adopt_configured_remote(const BackupSettings& settings, UploadJob& job) {
  const UploadJob configured = upload_job(settings);
  export_environment(settings);
  job.remote = configured.remote;
  if (settings_of_directory(job.directory)) job.remote_id = configured.remote_id;
  if (job.recipients.empty()) job.recipients = configured.recipients;
  if (configured.recipients.empty() || job.recipients == configured.recipients) return {};
  TRY_ASSIGN(const Recipients given, Recipients::read(job.recipients));
  TRY_ASSIGN(const Recipients wanted, Recipients::read(configured.recipients));
  job.recipients = configured.recipients;
  if (given.id() == wanted.id()) return {};
  return refuse(kExitConfig, "--encrypt-to: differs from ENCRYPT_TO in " + settings_path() +
                                 "; change the keys there, or upload to another remote");
}

Outcome<UploadJob> read_upload_job(const ParsedOptions& parsed) {
  UploadJob job{.interval = parsed.milliseconds("interval")};
  if (parsed.arguments().empty()) {
    TRY_ASSIGN(const BackupSettings settings, valid_machine_settings());
    job = upload_job(settings);
    job.remote_id = 0;
    // The settings only say that of their own remote.
    if (job.recipients == kSettingOff) job.recipients.clear();
  } else {
    job.directory = parsed.arguments().front();
  }
  if (parsed.is_set("remote")) job.remote = Remote(parsed.text("remote")).place();
  if (!parsed.text("encrypt-to").empty()) job.recipients = parsed.text("encrypt-to");
  if (parsed.is_set("interval")) job.interval = parsed.milliseconds("interval");
  if (job.remote.empty()) return refuse_usage("--remote is missing: a path of rclone, such as s3:bucket/kvd");
  TRY(check_remote(job.remote, "--remote"));
  TRY(check_local(job.directory, "DIR"));
  if (job.interval.count() <= 0) return refuse_usage("--interval must be at least 1ms");
  const auto settings = read_settings(settings_path());
  const bool is_configured = settings && is_configured_remote(*settings, job.remote);
  // The line that is not understood may be the one with the key.
  if (settings && job.recipients.empty() && (is_configured || settings_of_directory(job.directory)))
    TRY(check_settings(*settings));
  if (is_configured) TRY(adopt_configured_remote(*settings, job));
  TRY(check_encryption_is_chosen(job));
  return job;
}

/// Prefers the directory, which is ahead of the remote unless it is an old copy. So both must be readable.
Outcome<std::string> choose_restore_source(const BackupSettings& settings) {
  const std::string& directory = settings.backup_dir;
  const std::string remote = std::string(kRemotePrefix) + settings.remote;
  Outcome<void> usable = check_backup_dir(settings);
  if (usable) usable = check_readable(directory);
  if (usable && !names_backups(directory)) usable = refuse(kExitNoInput, directory + ": contains no backup");
  if (settings.remote.empty()) return usable ? Outcome<std::string>(directory) : refuse(usable.error());
  const auto refuse_one = [](const Failure& unread, const std::string& other) {
    return refuse(
        unread.exit,
        unread.text +
            "; it may have later writes, but to restore without it, add your options to: kvsnap restore " +
            shell_word(other));
  };
  if (!usable) return refuse_one(usable.error(), settings.remote);
  const Outcome<Catalog> stored = Remote(remote).list();
  if (!stored) return refuse_one(stored.error(), directory);
  // An empty folder may be the mount point of a disk that is missing.
  if (stored->backups.empty() && stored->pieces.empty())
    return refuse_one({.exit = kExitNoInput, .text = settings.remote + ": contains no backup"}, directory);
  TRY_ASSIGN(const Backups local, Backups::open(directory));
  const auto far = newest_period(*stored, newest_history(*stored));
  if (!far) return directory;
  const auto near = newest_period(local.catalog, newest_history(part_of(local.catalog, far->cluster)));
  const bool hides_history = !choose_backups(*stored, {}) && choose_backups(local.catalog, {});
  if (near && near->last >= far->last && !hides_history) return directory;
  return refuse_usage(settings.remote + ": has writes that " + directory +
                      " lacks; compare the two with kvsnap status, and name one, as in: kvsnap restore " +
                      shell_word(settings.remote));
}

/// A restore by root gives its files to the owner of their directory, which must be the user of the service.
Outcome<void> create_missing_data_dir(const BackupSettings& settings) {
  const char* const path = settings.data_dir.c_str();
  struct stat owner{};
  if (::geteuid() != 0 || ::stat(settings.backup_dir.c_str(), &owner) != 0 || owner.st_uid == 0 ||
      ::mkdir(path, S_IRWXU) != 0)
    return {};
  if (::lchown(path, owner.st_uid, owner.st_gid) != 0) return refuse_errno(kExitCantCreate, path);
  return outcome_of(raft::sync_path(settings.data_dir + "/.."));
}

}  // namespace

Outcome<void> use_settings(const ParsedOptions& parsed) {
  if (parsed.is_set("config")) ::setenv(kSettingsVariable, parsed.text("config").c_str(), 1);
  if (!parsed.is_set("config") || read_settings(settings_path())) return {};
  return refuse(kExitNoInput, "--config: " + settings_path() + " does not exist");
}

void use_rclone_settings(const ParsedOptions& parsed) {
  const auto settings = read_settings(settings_path());
  if (settings && (parsed.arguments().empty() || is_configured_remote(*settings, parsed.arguments().front())))
    export_environment(*settings);
}

bool reads_backups(const std::string& argument) {
  // A missing file whose name has a colon is not taken for a remote.
  return names_backups(argument) && (::access(argument.c_str(), F_OK) == 0 || is_known_remote(argument));
}

Outcome<std::unique_ptr<Input>> open_state(const std::string& argument, const ParsedOptions& parsed,
                                           bool is_beside_backups) {
  if (reads_backups(argument)) {
    if (parsed.exists("wal-dir") && !parsed.text("wal-dir").empty())
      return refuse_usage("--wal-dir needs the data directory of a member");
    const auto settings = read_settings(settings_path());
    if (settings && is_configured_remote(*settings, argument)) export_environment(*settings);
    return read_from_backups(argument, parsed);
  }
  if (!is_beside_backups && !parsed.text("history").empty())
    return refuse_usage("--history needs a directory of backups, or a remote");
  if (is_beside_backups || !parsed.is_set("at")) return open_input(argument, parsed);
  TRY_ASSIGN(const Target target, read_target(parsed));
  if (!target.archive.empty())
    return refuse_usage(
        "--archive and --at cannot be used together; name the directory of the backups instead");
  TRY_ASSIGN(const auto snapshot, open_input(argument, parsed));
  return read_at_time(*snapshot, target.time.value_or(kv::backup::Time()));
}

Outcome<void> backup(const ParsedOptions& parsed) {
  SaveJob job{.to = parsed.text("to"), .timeout = parsed.milliseconds("timeout")};
  std::optional<BackupSettings> settings;
  if (parsed.arguments().empty()) {
    TRY_ASSIGN(settings, valid_machine_settings());
    if (!parsed.is_set("to")) job.to = settings->backup_dir;
  }
  job.data_dir = settings ? settings->data_dir : parsed.arguments().front();
  if (job.to.empty()) return refuse_usage("--to is missing: the directory of the backups");
  TRY(check_local(job.to, "--to"));
  TRY(begin_writing_to(job.to, job.data_dir));
  job.retention = given_retention(parsed);
  if (!job.retention && settings && !parsed.is_set("to")) {
    TRY(raft::create_directories_durably(job.to));
    job.retention = configured_retention(*settings);
  }
  return save_backup(job, std::cout);
}

Outcome<void> prune(const ParsedOptions& parsed) {
  std::optional<Retention> retention = given_retention(parsed);
  std::optional<std::uint64_t> cluster = parse_id(parsed.text("history"));
  if (parsed.is_set("history") && !cluster)
    return refuse_usage(
        "--history must be the ID of a cluster, without a suffix such as .2, because all its histories are "
        "pruned together");
  if (!retention && (cluster || !parsed.arguments().empty()))
    return refuse_usage("--keep-days is missing: how many days must remain restorable");
  std::string directory;
  if (parsed.arguments().empty()) {
    TRY_ASSIGN(const BackupSettings settings, valid_machine_settings());
    directory = settings.backup_dir;
    TRY(begin_writing_to(directory));
    if (!cluster) {
      TRY(check_readable(settings.data_dir));
      TRY_ASSIGN(const auto identity, kv::DataDirectory(settings.data_dir).identity());
      cluster = identity.cluster;
    }
    if (!retention) retention = configured_retention(settings);
  } else {
    directory = parsed.arguments().front();
    if (!cluster) TRY(check_has_one_cluster(directory, retention->days));
  }
  TRY(prune_directory(directory, *retention, cluster, std::cout));
  return {};
}

Outcome<void> upload(const ParsedOptions& parsed) {
  TRY_ASSIGN(UploadJob job, read_upload_job(parsed));
  // rclone gives the files in a local folder the default permissions.
  if (job.recipients == kSettingOff) ::umask(S_IRWXG | S_IRWXO);
  TRY(check_readable(job.directory));
  if (const auto settings = settings_of_directory(job.directory); settings && job.remote_id != 0) {
    job.directory = settings->backup_dir;
    act_as_service(*settings);
  }
  TRY(begin_writing_to(job.directory));
  std::optional<Retention> retention = given_retention(parsed);
  if (!retention && parsed.arguments().empty()) {
    TRY_ASSIGN(const BackupSettings settings, machine_settings());
    retention = configured_retention(settings);
  }
  if (retention) {
    job.keep_days = retention->days;
    job.since = retention->since;
  }
  const Supervision supervision = supervision_by_hand(job.directory, job.remote_id != 0);
  if (parsed.is_on("follow")) return keep_uploading(system_host(), job, supervision);
  TRY(supervision.may_run());
  TRY_ASSIGN(const std::uint64_t files, upload_once(system_host(), job));
  std::cout << job.remote << ": " << files << " new files\n";
  return {};
}

Outcome<void> restore_with_settings(const ParsedOptions& parsed, const OptionTables& tables) {
  use_rclone_settings(parsed);
  const bool has_source = !parsed.arguments().empty();
  const bool has_target = parsed.is_set("data-dir") || parsed.is_set("output-dir");
  const Outcome<BackupSettings> settings = valid_machine_settings();
  // Other backups may be of another cluster, so they need to be told where to go.
  if (has_source && (has_target || !settings ||
                     !(is_configured_remote(*settings, parsed.arguments().front()) ||
                       settings_of_directory(parsed.arguments().front()))))
    return restore_with(parsed, std::nullopt, std::cout);
  if (!settings) return refuse(settings.error());
  TRY_ASSIGN(std::string source, has_source ? Outcome<std::string>(parsed.arguments().front())
                                            : choose_restore_source(*settings));
  if (!has_target) TRY(create_missing_data_dir(*settings));
  tools::Settings values;
  for (const OptionSpec& one : tables.all()) {
    if (one.alias_of.empty())
      values[std::string(one.name)] = {parsed.text(one.name), parsed.origin(one.name)};
  }
  if (!has_target) values["data-dir"] = {settings->data_dir, "DATA_DIR"};
  return restore_with(ParsedOptions(std::move(values), tables, {std::move(source)}), std::nullopt, std::cout);
}

}  // namespace tools::kvsnap
