// kvsnap setup: tries new settings for backups as the service's user, then stores them and starts the
// service.
#include <pwd.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <mutex>
#include <sstream>
#include <string>
#include <string_view>
#include <system_error>
#include <thread>
#include <utility>
#include <vector>

#include "libkv/backup/backup_directory.h"
#include "libkv/backup/remote_plan.h"
#include "libkv/backup/service_record.h"
#include "libkv/backup/settings.h"
#include "libkv/directory/backup_notes.h"
#include "libkv/directory/data_directory.h"
#include "libraft/base/durable_file.h"
#include "libraft/base/file_text.h"
#include "tools/backups/notes.h"
#include "tools/backups/place.h"
#include "tools/backups/remote.h"
#include "tools/backups/service/configuration.h"
#include "tools/backups/service/destination.h"
#include "tools/backups/service/file_lock.h"
#include "tools/backups/service/steps/upload_progress.h"
#include "tools/common/cli/outcome.h"
#include "tools/common/files/atomic_file.h"
#include "tools/common/files/scratch_directory.h"
#include "tools/common/output/text.h"
#include "tools/common/process/child.h"
#include "tools/common/process/signals.h"
#include "tools/kvsnap/commands.h"

namespace tools::kvsnap {
namespace {

constexpr const char* kServiceUnit = "kvd-archive.service";
/// What systemd gives to a service.
constexpr const char* kServicePath = "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
constexpr const char* kSetupSuffix = ".setup";
constexpr const char* kPreviousSuffix = ".setup-previous";
/// These units read the data directory.
constexpr std::array kReadingUnits = {kServiceUnit, "kvd-backup.service", "kvd-backup-test.service"};
constexpr std::chrono::minutes kServiceStartMax{2};
constexpr std::chrono::seconds kServiceCheckInterval{1};
constexpr auto kSettingOfOption = std::to_array<std::pair<const char*, const char*>>({
    {"data-dir", "DATA_DIR"},
    {"to", "BACKUP_DIR"},
    {"keep-days", "KEEP_DAYS"},
    {"remote", "REMOTE"},
    {"encrypt-to", "ENCRYPT_TO"},
});

/// Puts the assignment in place of those that `text` has for this name, or else at the end.
std::string with_setting(const std::string& text, const std::string& name, const std::string& value) {
  std::string assignment = name + "=" + kv::backup::quote_setting(value) + "\n";
  std::string result;
  std::istringstream lines(text);
  for (std::string line; std::getline(lines, line);) {
    std::istringstream words(line.substr(0, line.find('=')));
    std::string word;
    if (words >> word && word == "export") words >> word;
    result += word == name ? std::exchange(assignment, "") : line + "\n";
  }
  return result + assignment;
}

/// The service has another working directory, so paths become absolute. What looks like a remote stays as
/// it is, for the parser of the settings to judge.
std::string setting_of_option(const ParsedOptions& parsed, const std::string& option) {
  if (option == "keep-days") return std::to_string(parsed.number(option));
  std::string value = parsed.text(option);
  if (option == "remote") return value == kv::backup::kSettingOff ? "" : value;
  if (value == kv::backup::kSettingOff || value.contains(':')) return value;
  if (option == "encrypt-to" && ::access(value.c_str(), F_OK) != 0) return value;
  std::error_code ignored;
  return std::filesystem::absolute(value, ignored).string();
}

Outcome<std::string> edited_settings(const std::string& path, const ParsedOptions& parsed) {
  std::ostringstream old;
  if (const std::ifstream file(path); file) {
    old << file.rdbuf();
  } else if (errno != ENOENT) {
    return refuse_errno(kExitNoPermission, path);
  }
  const auto converted = raft::text_of_file(old.str());
  if (!converted) return refuse(kExitConfig, path + " " + converted.error().text());
  std::string text = *converted;
  for (const auto& [option, name] : kSettingOfOption) {
    if (!parsed.is_set(option)) continue;
    if (const std::string given = parsed.text(option); given.empty() || given.contains('\n'))
      return refuse_usage(std::string("--") + option + ": is empty, or has several lines");
    text = with_setting(text, name, setting_of_option(parsed, option));
  }
  return text;
}

Outcome<void> check_new_settings(const kv::backup::Settings& settings, const ParsedOptions& parsed) {
  if (!settings.errors.empty())
    return refuse(kExitConfig, "the new settings are invalid: " + settings.errors.front());
  if (settings.is_off())
    return refuse_usage("BACKUP_DIR=none turns backups off; specify their directory: --to DIR");
  if (settings.remote.empty() && (parsed.is_set("encrypt-to") || parsed.is_set("identity")))
    return refuse_usage("only the remote copy is encrypted; specify it: --remote PATH");
  if (settings.remote.empty() || settings.encrypt_to == kv::backup::kSettingOff) return {};
  if (settings.encrypt_to.empty())
    return refuse_usage("--encrypt-to is missing: a public key of age, or none for an unencrypted copy");
  TRY(Recipients::read(settings.encrypt_to));
  return {};
}

/// Keeps a key that nobody has from reaching the remote.
Outcome<void> check_key_pair(const std::string& encrypt_to, const std::string& identity) {
  ScratchDirectory work;
  TRY(work.create("setup"));
  const std::string sample = work.path() + "/sample";
  const std::string encrypted = sample + std::string(kv::backup::kEncryptedSuffix);
  TRY_ASSIGN(const Recipients recipients, Recipients::read(encrypt_to));
  TRY(recipients.encrypt("/dev/null", encrypted));
  const Outcome<void> opened = PrivateKey(identity).unpack(encrypted, sample);
  if (opened) return {};
  return refuse(opened.error().exit,
                "--identity does not open what is encrypted to ENCRYPT_TO: " + opened.error().text);
}

/// Settings that were put back to their defaults must not shorten the retention.
Outcome<void> check_default_retention(const kv::backup::Settings& settings) {
  const std::uint64_t days = BackupSettings().keep_days;
  const auto record = kv::backup::read_service_record(kv::DataDirectory(settings.data_dir).home());
  if (days_to_keep(settings) != days || !record || record->keep_days <= days) return {};
  return refuse_usage("the backups have been kept for " + std::to_string(record->keep_days) +
                      " days, but the settings now have the default of " + std::to_string(days) +
                      "; choose the retention with --keep-days DAYS");
}

/// What a trial changes outside of the backups themselves. It is undone at the end, unless keep() was called.
class TrialChanges {
 public:
  /// `home` has the service's notes. They are replaced by renaming, so a second link preserves each.
  explicit TrialChanges(std::string home) : home_(std::move(home)), notes_(list_notes()) {
    for (const std::string& note : notes_) {
      std::filesystem::remove(note + kSetupSuffix, ignored_);
      std::filesystem::create_hard_link(note, note + kSetupSuffix, ignored_);
    }
  }
  TrialChanges(const TrialChanges&) = delete;
  TrialChanges& operator=(const TrialChanges&) = delete;
  ~TrialChanges() {
    if (!is_kept_) undo();
    for (const std::string& note : notes_) std::filesystem::remove(note + kSetupSuffix, ignored_);
  }

  void keep() { is_kept_ = true; }

  /// Creates a directory for the service, or hands over an empty one such as a new disk. One with files may
  /// be shared, and keeps its owner, as does the target of a link. The parent is not created: its disk may
  /// not be mounted.
  Outcome<void> provide_directory(std::filesystem::path path, const struct stat& owner) {
    if (!path.has_filename()) path = path.parent_path();
    if (::mkdir(path.c_str(), S_IRWXU) == 0) {
      created_.push_back(path);
    } else if (errno == ENOENT) {
      return refuse(kExitCantCreate,
                    path.string() + ": its parent directory does not exist; mount or create that first");
    }
    const auto files = raft::list_directory(path.string());
    const auto is_of_new_disk = [](const auto& file) { return file.filename() == "lost+found"; };
    // On NFS, root may have fewer rights than the service. The trial shows whether the directory is usable.
    if (struct stat old{}; files && std::ranges::all_of(*files, is_of_new_disk) &&
                           ::lstat(path.c_str(), &old) == 0 && S_ISDIR(old.st_mode) &&
                           ::lchown(path.c_str(), owner.st_uid, owner.st_gid) == 0)
      handed_over_.emplace_back(path, old);
    return {};
  }

 private:
  [[nodiscard]] std::vector<std::string> list_notes() const {
    std::vector<std::string> notes;
    for (const auto& path : raft::list_directory(home_).value_or(raft::Paths())) {
      if (path.filename().string().starts_with(kv::kArchiverPrefix) && !path.has_extension())
        notes.push_back(path.string());
    }
    return notes;
  }

  /// Other members may have written to any directory meanwhile, even to one that the trial has created. So
  /// one with files stays, and remains the service's for the next attempt.
  void undo() {
    for (const std::string& note : list_notes())
      if (std::ranges::find(notes_, note) == notes_.end()) std::filesystem::remove(note, ignored_);
    for (const std::string& note : notes_) std::filesystem::rename(note + kSetupSuffix, note, ignored_);
    for (const auto& [path, old] : handed_over_) {
      if (std::filesystem::is_empty(path, ignored_) && ::lchown(path.c_str(), old.st_uid, old.st_gid) != 0)
        print_warning(path.string() + ": its owner could not be restored");
    }
    for (const auto& path : created_) ::rmdir(path.c_str());
  }

  const std::string home_;
  const std::vector<std::string> notes_;
  raft::Paths created_;
  std::vector<std::pair<std::filesystem::path, struct stat>> handed_over_;
  std::error_code ignored_;
  bool is_kept_ = false;
};

/// Writes `text` to `draft`. If not everybody may read the settings in `path`, only the service's group may
/// read the draft, since it can contain credentials.
Outcome<void> write_draft(const std::string& draft, const std::string& text, const std::string& path,
                          gid_t group) {
  struct stat old{};
  const bool is_public = ::stat(path.c_str(), &old) != 0 || (old.st_mode & S_IROTH) != 0;
  AtomicFile file(draft);
  TRY(file.open());
  TRY(file.write(text));
  TRY(file.finish());
  if ((!is_public && ::chown(draft.c_str(), ::geteuid(), group) != 0) ||
      ::chmod(draft.c_str(), S_IRUSR | S_IWUSR | S_IRGRP | (is_public ? S_IROTH : 0)) != 0)
    return refuse_errno(kExitIo, draft);
  return {};
}

/// A command that was killed while it tried the unit has left the draft in force, with which nothing expires.
Outcome<void> undo_killed_trial(const std::string& path) {
  const std::string file = resolved_path(path);
  const std::string previous = file + kPreviousSuffix;
  const auto found = kv::backup::read_settings(file);
  if (!found || found->keep_days != kv::backup::kUndecidedKeepDays || ::access(previous.c_str(), F_OK) != 0)
    return {};
  print_warning(path + ": has the settings of an unfinished trial; the previous ones are put back");
  return outcome_of(raft::rename_durably(previous, file));
}

Outcome<std::string> systemctl(std::vector<std::string> words) {
  words.insert(words.begin(), "systemctl");
  words.emplace_back(kServiceUnit);
  TRY_ASSIGN(FinishedProgram done, run_subprocess(words));
  if (done.exit_code != 0) return refuse(kExitOs, "systemctl " + words[1] + ": " + done.error);
  return std::move(done.output);
}

/// Whether systemd runs here, and has a service that reads this file.
bool has_unit_for(const std::string& path) {
  if (::geteuid() != 0 || ::access("/run/systemd/system", F_OK) != 0) return false;
  std::istringstream variables(systemctl({"show", "--value", "--property=Environment"}).value_or(""));
  for (std::string variable; variables >> variable;)
    if (variable == "KVSNAP_CONFIG=" + path) return true;
  return false;
}

std::filesystem::path root_drop_in(const std::string& unit) {
  return "/etc/systemd/system/" + unit + ".d/data-of-root.conf";
}

bool units_run_as_root() {
  return ::access(root_drop_in(kServiceUnit).c_str(), F_OK) == 0;
}

/// Under kubeadm, the data belongs to root, and the user kvd cannot read it. The units still have no
/// capabilities.
Outcome<void> run_units_as_root(bool as_root) {
  if (!as_root && !units_run_as_root()) return {};
  for (const char* unit : kReadingUnits) {
    const std::filesystem::path file = root_drop_in(unit);
    if (as_root) {
      std::error_code ignored;
      std::filesystem::create_directory(file.parent_path(), ignored);
      TRY(write_draft(file,
                      "# Written by kvsnap setup, because DATA_DIR belongs to root.\n[Service]\nUser=root\n",
                      file, 0));
    } else {
      ::unlink(file.c_str());
      ::rmdir(file.parent_path().c_str());
    }
  }
  TRY_ASSIGN(const FinishedProgram done, run_subprocess({"systemctl", "daemon-reload"}));
  return done.exit_code == 0 ? Outcome<void>() : refuse(kExitOs, "systemctl daemon-reload: " + done.error);
}

/// One run of the command. The settings in use are only replaced by ones that have worked.
class Setup {
 public:
  Setup(std::string path, kv::backup::Settings settings, const struct stat& owner)
      : path_(std::move(path)), settings_(std::move(settings)), owner_(owner) {}

  Outcome<void> apply(const std::string& text, const std::string& identity) const {
    Notifier notifier;
    SignalCatcher signals(notifier);  // Ctrl-C must not leave the service stopped
    ::unlink(previous_.c_str());      // a command that was killed may have left it
    // Nothing may expire by settings that are only being tried.
    const std::string trial_days = std::to_string(kv::backup::kUndecidedKeepDays);
    TRY(write_draft(draft_, with_setting(text, "KEEP_DAYS", trial_days), path_, owner_.st_gid));
    const bool has_run = has_unit_ && systemctl({"show", "--value", "--property=ActiveState"})
                                          .value_or("")
                                          .starts_with("activ");  // or activating, between restarts
    const Outcome<void> tried = try_and_store(notifier, signals, text, identity);
    if (!tried) {
      ::unlink(draft_.c_str());
      if (has_run) TRY(systemctl({"start"}));
      const bool is_unchanged = ::access(previous_.c_str(), F_OK) != 0;
      return refuse(tried.error().exit, tried.error().text + "; " +
                                            (is_unchanged ? path_ + " is unchanged"
                                                          : "the previous settings are in " + previous_));
    }
    std::cout << path_ << ": written" << std::endl;
    if (has_unit_) {
      TRY(systemctl({"enable", "--now"}));
      std::cout << kServiceUnit << ": enabled and started" << std::endl;
      TRY_ASSIGN(const std::string report, await_report(notifier, signals, /*is_trial=*/false));
      std::cout << report;
    } else {
      std::cout << "No systemd unit uses these settings. Keep this running, as the owner of "
                << settings_.data_dir << ":\n  kvsnap serve --config " << path_ << '\n';
    }
    return {};
  }

 private:
  /// The trial before has succeeded in every step, so an error in the record is that of the unit.
  [[nodiscard]] Outcome<void> check_steps_of_unit() const {
    const auto record = kv::backup::read_service_record(kv::DataDirectory(settings_.data_dir).home());
    if (!record) return {};
    for (const auto& [step, one] : record->steps) {
      if (!one.error.empty())
        return refuse(kExitNo, "the service reports: " + std::string(step_name(step)) + ": " + one.error);
    }
    return {};
  }

  /// Returns the report of the service as soon as that is good. A trial ends with the first step that fails.
  Outcome<std::string> await_report(Notifier& notifier, SignalCatcher& signals, bool is_trial) const {
    for (const auto deadline = std::chrono::steady_clock::now() + kServiceStartMax;;) {
      std::this_thread::sleep_for(kServiceCheckInterval);
      TRY_ASSIGN(FinishedProgram done, run_subprocess({program_, "status", "--config=" + path_}));
      if (done.exit_code == 0) return std::move(done.output);
      if (is_trial) TRY(check_steps_of_unit());
      const std::scoped_lock lock(notifier.mutex);
      if (const auto number = signals.take())
        return refuse(exit_code_of_signal(*number), "the start of the service was interrupted");
      if (std::chrono::steady_clock::now() >= deadline)
        return refuse(kExitNo, "the service reports: " + done.error);
    }
  }

  /// A service that starts proves its archive anew, but believes the note about the remote. It only writes
  /// that note again after it has listed the remote itself.
  Outcome<void> discard_proof_of_trial() const {
    record_end_of_trial();
    if (settings_.remote.empty()) return {};
    const kv::backup::BackupDirectory directory(settings_.backup_dir);
    const std::string note = upload_directory(directory.root(), settings_.remote) + kUploadNoteFile;
    if (::unlink(note.c_str()) != 0 && errno != ENOENT) return refuse_errno(kExitIo, note);
    return {};
  }

  /// The unit has fewer rights than the trial, so only its report shows that the settings work. It gets the
  /// draft, with which nothing expires.
  Outcome<void> try_unit(Notifier& notifier, SignalCatcher& signals) const {
    std::cout << "Trying " << kServiceUnit << std::endl;
    TRY(discard_proof_of_trial());
    TRY(raft::rename_durably(draft_, file_));
    TRY(run_units_as_root(owner_.st_uid == 0));
    TRY(systemctl({"start"}));
    TRY(await_report(notifier, signals, /*is_trial=*/true));
    TRY(systemctl({"stop"}));
    return {};
  }

  /// Replaces the settings, and so puts their retention in force. No service may be running.
  Outcome<void> store(const std::string& text) const {
    TRY(write_draft(draft_, text, path_, owner_.st_gid));
    record_end_of_trial();
    return outcome_of(raft::rename_durably(draft_, file_));
  }

  /// After a failure, this stops the unit, and puts the previous settings and user back.
  Outcome<void> try_unit_and_store(Notifier& notifier, SignalCatcher& signals,
                                   const std::string& text) const {
    const bool was_root = units_run_as_root();
    const bool has_previous = ::link(file_.c_str(), previous_.c_str()) == 0;
    if (!has_previous && errno != ENOENT) return refuse_errno(kExitCantCreate, previous_);
    Outcome<void> done = try_unit(notifier, signals);
    if (done) done = store(text);
    if (!done) {
      // After SIGTERM, the service would go on trying to send the last writes with settings that do not work.
      static_cast<void>(systemctl({"kill", "--signal=SIGINT"}));
      static_cast<void>(systemctl({"stop"}));
      if (const auto undone = run_units_as_root(was_root); !undone) print_warning(undone.error().text);
      if (has_previous) TRY(raft::rename_durably(previous_, file_));
      if (!has_previous) ::unlink(file_.c_str());
    }
    ::unlink(previous_.c_str());
    return done;
  }

  /// Root's environment and home may have credentials that the service lacks.
  [[nodiscard]] std::vector<std::string> trial_command() const {
    const passwd* const user = ::getpwuid(owner_.st_uid);
    std::vector<std::string> words;
    if (has_unit_)
      words = {"env", "-i", "--chdir=/", kServicePath, std::string("HOME=") + (user ? user->pw_dir : "/")};
    if (::geteuid() != owner_.st_uid) {
      words.insert(words.end(), {"setpriv", "--reuid=" + std::to_string(owner_.st_uid),
                                 "--regid=" + std::to_string(user ? user->pw_gid : owner_.st_gid),
                                 user ? "--init-groups" : "--clear-groups"});
    }
    words.insert(words.end(), {program_, "serve", "--once"});
    return words;
  }

  [[nodiscard]] Outcome<void> check_service_is_stopped() const {
    const std::string lock = service_lock_path(settings_.data_dir);
    // Taking the lock waits for the children of a service that has just ended.
    if (!FileLock::is_held(lock) || FileLock().take(lock).value_or(true)) return {};
    return refuse(kExitTemporary,
                  settings_.data_dir +
                      ": its backup service was not started by a unit for these settings; stop that "
                      "kvsnap serve, run this command again, and then start it again");
  }

  /// Removes the heartbeat of the trial from the service's record. Otherwise it would seem to be running.
  void record_end_of_trial() const {
    const std::string home = kv::DataDirectory(settings_.data_dir).home();
    auto record = kv::backup::read_service_record(home);
    if (!record) return;
    record->written = 0;
    const std::string path = home + kv::backup::kServiceRecordFile;
    if (!kv::write_text_note(path, encode_service_record(*record)) ||
        (::geteuid() != owner_.st_uid && ::lchown(path.c_str(), owner_.st_uid, owner_.st_gid) != 0))
      print_warning(path + ": could not be replaced for the user of the service");
  }

  Outcome<void> try_and_store(Notifier& notifier, SignalCatcher& signals, const std::string& text,
                              const std::string& identity) const {
    const auto run = [&](std::vector<std::string> words, const std::string& what) -> Outcome<void> {
      std::cout << "Running " << what << std::endl;
      words.push_back("--config=" + draft_);
      TRY_ASSIGN(const auto child, Child::start(notifier, {.words = std::move(words)}));
      if (const int number = pass_signals(notifier, signals, *child); number != 0)
        return refuse(exit_code_of_signal(number), what + " was interrupted");
      const std::scoped_lock lock(notifier.mutex);
      if (child->exit_code() == 0) return {};
      return refuse(static_cast<ExitCode>(child->exit_code()), what + " has failed");
    };
    if (has_unit_) TRY(systemctl({"stop"}));
    TRY(check_service_is_stopped());
    TrialChanges changes(kv::DataDirectory(settings_.data_dir).home());
    TRY(changes.provide_directory(settings_.backup_dir, owner_));
    if (settings_.remote.starts_with('/')) TRY(changes.provide_directory(settings_.remote, owner_));
    TRY(run(trial_command(), "the trial as the service's user"));
    if (!identity.empty()) {
      // No service runs meanwhile, so the copy ages for as long as the trial and this test take.
      TRY(run({program_, "test", "--identity=" + identity, "--max-loss=26h",
               std::string(kRemotePrefix) + settings_.remote},
              "the test of the key"));
    }
    TRY(has_unit_ ? try_unit_and_store(notifier, signals, text) : store(text));
    changes.keep();
    return {};
  }

  const std::string path_;
  const kv::backup::Settings settings_;
  const struct stat owner_;  // of the data directory
  const std::string file_ = resolved_path(path_);
  const std::string draft_ = file_ + kSetupSuffix;
  const std::string previous_ = file_ + kPreviousSuffix;
  const std::string program_ = resolved_path("/proc/self/exe");
  const bool has_unit_ = has_unit_for(path_);
};

}  // namespace

Outcome<void> setup(const ParsedOptions& parsed) {
  std::error_code ignored;
  const std::filesystem::path path = std::filesystem::absolute(
      parsed.is_set("config") ? parsed.text("config") : kv::backup::settings_path(), ignored);
  if (::access(path.parent_path().c_str(), W_OK) != 0 && errno == EACCES)
    return refuse(kExitNoPermission, path.string() + ": cannot be replaced; run this command as root");
  TRY(undo_killed_trial(path));
  TRY_ASSIGN(const std::string text, edited_settings(path, parsed));
  const kv::backup::Settings settings = kv::backup::parse_settings(text);
  TRY(check_new_settings(settings, parsed));
  const std::string identity = parsed.text("identity");
  // Standard input can be read only once.
  if (!identity.empty() && identity != "-" && settings.encrypt_to != kv::backup::kSettingOff)
    TRY(check_key_pair(settings.encrypt_to, identity));
  struct stat owner{};
  if (::stat((settings.data_dir + "/member").c_str(), &owner) != 0 && errno == ENOENT)
    return refuse(kExitNoInput,
                  settings.data_dir + ": has no member; start kvd first, or specify --data-dir");
  if (owner.st_nlink == 0 || (::geteuid() != 0 && ::geteuid() != owner.st_uid))
    return refuse(kExitNoPermission, settings.data_dir + ": run this command as its owner, or as root");
  if (!parsed.is_set("keep-days")) TRY(check_default_retention(settings));

  const Setup run(path, settings, owner);
  TRY(run.apply(text, identity));
  if (settings.remote.empty()) {
    std::cout << "There is no remote copy. To add one: kvsnap setup --remote PATH --encrypt-to KEY\n";
  } else if (identity.empty() && settings.encrypt_to != kv::backup::kSettingOff) {
    std::cout << "The private key was not tested. Where you keep it, run:\n  kvsnap test "
              << (settings.remote.starts_with('/') ? kRemotePrefix : "") << shell_word(settings.remote)
              << " --identity FILE --max-loss 26h\n";
  }
  return {};
}

}  // namespace tools::kvsnap
