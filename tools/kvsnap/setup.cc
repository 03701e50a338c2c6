// kvsnap setup: tries new settings for backups as the service's user, then stores them and starts the
// service.
#include <fcntl.h>
#include <pwd.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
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

#include "libkv/backup/settings.h"
#include "libraft/base/durable_file.h"
#include "tools/backups/remote.h"
#include "tools/common/cli/outcome.h"
#include "tools/common/files/atomic_file.h"
#include "tools/common/process/child.h"
#include "tools/common/process/signals.h"
#include "tools/kvsnap/commands.h"

namespace tools::kvsnap {
namespace {

constexpr const char* kServiceUnit = "kvd-archive.service";
/// What systemd gives to a service.
constexpr const char* kServicePath = "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
constexpr std::chrono::minutes kServiceStartMax{2};
constexpr std::chrono::seconds kServiceCheckInterval{2};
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
  std::string text = old.str();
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

/// Creates a directory for the service, or hands over an empty one such as a new disk. A directory with
/// files keeps its owner, as it may be shared. The parent is not created: its disk may not be mounted.
Outcome<void> provide_directory(const std::string& path, const struct stat& owner) {
  if (::mkdir(path.c_str(), S_IRWXU) != 0 && errno == ENOENT)
    return refuse(kExitCantCreate,
                  path + ": its parent directory does not exist; mount or create that first");
  const auto files = raft::list_directory(path);
  const auto is_of_new_disk = [](const auto& file) { return file.filename() == "lost+found"; };
  // On NFS, root may have fewer rights than the service. The trial shows whether the directory is usable.
  if (::geteuid() == 0 && files && std::ranges::all_of(*files, is_of_new_disk) &&
      ::chown(path.c_str(), owner.st_uid, owner.st_gid) != 0)
    std::cout << path << ": its owner cannot be changed\n";
  return {};
}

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

/// One run of the command. The settings in use are only replaced by ones that have worked.
class Setup {
 public:
  Setup(std::string path, kv::backup::Settings settings, const struct stat& owner)
      : path_(std::move(path)), settings_(std::move(settings)), owner_(owner) {}

  Outcome<void> apply(const std::string& text, const std::string& identity) const {
    Notifier notifier;
    SignalCatcher signals(notifier);  // Ctrl-C must not leave the service stopped
    TRY(write_draft(draft_, text, path_, owner_.st_gid));
    const bool has_run = has_unit_ && systemctl({"show", "--value", "--property=ActiveState"})
                                          .value_or("")
                                          .starts_with("activ");  // or activating, between restarts
    Outcome<void> tried = try_and_store(notifier, signals, identity);
    if (!tried) {
      ::unlink(draft_.c_str());
      if (has_run) TRY(systemctl({"start"}));
      return refuse(tried.error().exit, tried.error().text + "; " + path_ + " is unchanged");
    }
    std::cout << path_ << ": written" << std::endl;
    if (has_unit_) TRY(systemctl({"enable", "--now"}));
    return {};
  }

  /// Prints the report of the service, once that is good or the time for its start has passed.
  Outcome<void> await_service() const {
    if (!has_unit_) {
      std::cout << "No systemd unit uses these settings. Keep this running, as the owner of "
                << settings_.data_dir << ":\n  kvsnap serve --config " << path_ << '\n';
      return {};
    }
    const auto deadline = std::chrono::steady_clock::now() + kServiceStartMax;
    FinishedProgram done;
    do {
      std::this_thread::sleep_for(kServiceCheckInterval);
      TRY_ASSIGN(done, run_subprocess({program_, "status", "--config=" + path_}));
    } while (done.exit_code != 0 && std::chrono::steady_clock::now() < deadline);
    std::cout << kServiceUnit << ": enabled and started\n" << done.output;
    if (done.exit_code != 0) return refuse(kExitNo, "the service reports: " + done.error);
    return {};
  }

 private:
  static std::string resolved(const std::string& path) {
    std::error_code error;
    const auto target = std::filesystem::canonical(path, error);
    return error ? path : target.string();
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

  Outcome<void> try_and_store(Notifier& notifier, SignalCatcher& signals, const std::string& identity) const {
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
    TRY(provide_directory(settings_.backup_dir, owner_));
    if (settings_.remote.starts_with('/')) TRY(provide_directory(settings_.remote, owner_));
    if (has_unit_) TRY(systemctl({"stop"}));
    TRY(run(trial_command(), "the trial as the service's user"));
    if (!identity.empty()) {
      // No service runs meanwhile, so the copy ages for as long as the trial and this test take.
      TRY(run({program_, "test", "--identity=" + identity, "--max-loss=26h",
               std::string(kRemotePrefix) + settings_.remote},
              "the test of the key"));
    }
    return outcome_of(raft::rename_durably(draft_, resolved(path_)));
  }

  const std::string path_;
  const kv::backup::Settings settings_;
  const struct stat owner_;  // of the data directory
  const std::string draft_ = resolved(path_) + ".setup";
  const std::string program_ = resolved("/proc/self/exe");
  const bool has_unit_ = has_unit_for(path_);
};

}  // namespace

Outcome<void> setup(const ParsedOptions& parsed) {
  std::error_code ignored;
  const std::filesystem::path path = std::filesystem::absolute(
      parsed.is_set("config") ? parsed.text("config") : kv::backup::settings_path(), ignored);
  if (::access(path.parent_path().c_str(), W_OK) != 0 && errno == EACCES)
    return refuse(kExitNoPermission, path.string() + ": cannot be replaced; run this command as root");
  TRY_ASSIGN(const std::string text, edited_settings(path, parsed));
  const kv::backup::Settings settings = kv::backup::parse_settings(text);
  TRY(check_new_settings(settings, parsed));
  const std::string identity = parsed.text("identity");
  if (!identity.empty() && identity != "-" && ::access(identity.c_str(), R_OK) != 0)
    return refuse_errno(kExitNoInput, identity);
  struct stat owner{};
  if (::stat((settings.data_dir + "/member").c_str(), &owner) != 0 && errno == ENOENT)
    return refuse(kExitNoInput,
                  settings.data_dir + ": has no member; start kvd first, or specify --data-dir");
  if (owner.st_nlink == 0 || (::geteuid() != 0 && ::geteuid() != owner.st_uid))
    return refuse(kExitNoPermission, settings.data_dir + ": run this command as its owner, or as root");

  const Setup run(path, settings, owner);
  TRY(run.apply(text, identity));
  TRY(run.await_service());
  if (settings.remote.empty()) {
    std::cout << "There is no remote copy. To add one: kvsnap setup --remote PATH --encrypt-to KEY\n";
  } else if (identity.empty() && settings.encrypt_to != kv::backup::kSettingOff) {
    std::cout << "The private key was not tested. Where you keep it, run:\n  kvsnap test " << kRemotePrefix
              << settings.remote << " --identity FILE --max-loss 26h\n";
  }
  return {};
}

}  // namespace tools::kvsnap
