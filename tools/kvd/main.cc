// The main program of kvd: reads the settings, starts the node, and waits for signals.
#include <grp.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "libkv/api/context.h"
#include "libkv/directory/member_files.h"
#include "libkv/member/bootstrap.h"
#include "libkv/member/certificates.h"
#include "libkv/member/member.h"
#include "libkv/member/recovery.h"
#include "libkv/version/version.h"
#include "libraft/base/descriptors.h"
#include "libraft/base/escape.h"
#include "libraft/base/log_event.h"
#include "libraft/base/text.h"
#include "libraft/base/thread.h"
#include "libraft/disk/open_files.h"
#include "tools/common/cli/help.h"
#include "tools/common/cli/outcome.h"
#include "tools/common/files/line_reader.h"
#include "tools/common/output/layout.h"
#include "tools/common/output/protobuf_log.h"
#include "tools/common/process/descriptors.h"
#include "tools/kvd/config.h"
#include "tools/kvd/etcd_exit.h"
#include "tools/kvd/foreign_variables.h"
#include "tools/kvd/log.h"
#include "tools/kvd/login_settings.h"
#include "tools/kvd/move.h"
#include "tools/kvd/notify.h"
#include "tools/kvd/options.h"
#include "tools/kvd/settings.h"
#include "tools/kvd/signals.h"

#ifndef KVD_SANITIZED
#include <mimalloc.h>
#endif

namespace tools::kvd {
namespace {

using kv::member::Member;
using std::chrono::milliseconds;

using Clock = ServiceNotifier::Clock;

constexpr std::size_t kConfigFileBytesMax = 1U << 20U;
constexpr milliseconds kStopTimeout{5000};

/// Returns the exit code for an error of a member. systemd and scripts depend on it.
int exit_code(const raft::Error& error) {
  using enum raft::ErrorCode;
  if (raft::is_shortage(error.cause)) return kExitOs;
  if (error.code == kInvalidArgument || error.code == kMismatch || error.code == kLimit) return kExitConfig;
  if (error.code == kTimeout || error.code == kCancelled) return kExitTemporary;
  return failure_of(error).exit;
}

/// Set at the start if the program is called etcd, or kEtcdSwitch is on.
bool follows_etcd = false;
/// Whether the errors and the exit codes are etcd's. kvd's own commands, which etcd lacks, keep theirs.
bool reports_as_etcd = false;

/// Set once the settings are read, if this process is a server that has log files.
std::optional<LogOptions> log_files;

void copy_errors_to_log_files(const Config& config) {
  if (std::ranges::none_of(config.log_outputs, is_log_file)) return;
  log_files = LogOptions{.json = config.log_json,
                         .has_etcd_levels = reports_as_etcd,
                         .outputs = config.log_outputs,
                         .rotation = config.log_rotation,
                         .only_files = true};
}

void log_fatal_error(const LogOptions& options, const std::string& text) {
  const Log log(options);
  log_event(log.sink(), raft::LogLevel::kError, "fatal-error", {{"msg", text}});
}

int print_error(const std::string& text, int code) {
  if (reports_as_etcd) {
    log_fatal_error({.json = true, .has_etcd_levels = true}, text);
  } else {
    std::fprintf(stderr, "%skvd: %s\n", stderr_is_journal() ? "<3>" : "", raft::printable_text(text).c_str());
  }
  if (log_files) log_fatal_error(*log_files, text);
  return code;
}
int print_error(const Failure& start_error) {
  const bool aborts = reports_as_etcd && start_error.cause == raft::Cause::kNoThread;
  return print_error(start_error.text, aborts ? kEtcdExitAbort : static_cast<int>(start_error.exit));
}
int print_error(const raft::Error& error) {
  return print_error(
      Failure{.exit = static_cast<ExitCode>(exit_code(error)), .text = error.text(), .cause = error.cause});
}

std::vector<std::string> environment_list() {
  std::vector<std::string> all;
  for (char** variable = environ; *variable != nullptr; ++variable) all.emplace_back(*variable);
  return all;
}

void print_version() {
  // The first line is that of etcd, as scripts look for it. It has the version of etcd's API that kvd
  // supports.
  std::printf("etcd Version: %s\nkvd Version: %s\nGit SHA: %s\n", std::string(kv::api::kEtcdVersion).c_str(),
              kv::build_version(), kv::build_commit());
}

bool is_switched_on(const Settings& settings, std::string_view name) {
  const auto found = settings.find(name);
  return found != settings.end() && found->second.value != "false";
}

/// Returns the settings of the configuration file; none if --config-file is not set or empty.
Outcome<Settings> read_config_file(const Settings& settings, FileRemarks& remarks) {
  Settings of_file;
  const auto file = settings.find("config-file");
  if (file == settings.end() || file->second.value.empty()) return of_file;
  const std::string path = file->second.value;
  std::ifstream in(path);
  std::error_code error;
  if (!in || std::filesystem::is_directory(path, error))
    return refuse(kExitNoInput, path + ": cannot be read; see --config-file");
  std::string text;
  if (read_all(in, kConfigFileBytesMax, text) == ReadAll::kTooLong)
    return refuse(kExitConfig, path + ": is larger than 1 MiB; see --config-file");
  // etcd ignores unknown keys, so the files that installers write for it can have some.
  const UnknownKeys unknown = follows_etcd ? UnknownKeys::kWarn : UnknownKeys::kRefuse;
  if (auto added = add_file(of_file, text, path, &remarks, unknown); !added) {
    return refuse(kExitConfig, added.error().text());
  }
  return of_file;
}

struct Collected {
  Settings settings;
  Settings of_file;  ///< also those that are overridden
  FileRemarks remarks;
};

/// Returns the settings of the command line, the environment and the configuration file, and the defaults of
/// the service manager.
Outcome<Collected> collect_settings(const std::vector<std::string>& arguments) {
  auto settings = parse_arguments(arguments);
  if (!settings) {
    // For etcd, a word that is no option is an invalid setting.
    const bool is_setting = reports_as_etcd && !settings.error().where.starts_with('-');
    return refuse(is_setting ? kExitConfig : kExitUsage, settings.error().text());
  }
  add_environment(*settings, process_environment);
  FileRemarks remarks;
  TRY_ASSIGN(Settings of_file, read_config_file(*settings, remarks));
  Settings fallback = of_file;
  add_service_defaults(fallback, process_environment);
  if (follows_etcd) fallback.try_emplace("log-format", Setting{"json", "the default of etcd"});
  for (std::string& warning : drop_foreign_variables(*settings, fallback))
    remarks.warnings.push_back(std::move(warning));
  settings->merge(fallback);
  return Collected{
      .settings = std::move(*settings), .of_file = std::move(of_file), .remarks = std::move(remarks)};
}

/// Checks the settings. Includes errors that only matter for the first start if the data directory is not in
/// use yet, and warns of unknown environment variables.
CheckedConfig check_settings_and_environment(const Collected& collected, bool moves = false) {
  CheckedConfig checked = check_settings(collected.settings, kv::member::look_up_host);
  checked.config.follows_etcd = checked.parsed.follows_etcd = follows_etcd;
  report_contradictions(collected.settings, collected.of_file, checked);
  report_hidden_data(collected.remarks.replaced, collected.settings, checked);
  if (!moves && is_first_start(checked.config) && !must_convert_restored(checked.config)) {
    checked.errors.insert(checked.errors.end(), checked.first_start_errors.begin(),
                          checked.first_start_errors.end());
  }
  checked.warnings.insert(checked.warnings.end(), collected.remarks.warnings.begin(),
                          collected.remarks.warnings.end());
  report_unknown_variables(environment_list(), collected.settings, checked);
  check_login(find_login_settings(environment_list(), collected.remarks), checked);
  return checked;
}

/// What is kept when the node is started again in the same process.
struct Process {
  std::vector<std::string> arguments;  ///< without the command
  Settings settings;                   ///< in effect
  Log log;
  ServiceNotifier notifier;
};

void announce_stop(int signal, const Process& process) {
  process.notifier.stopping();
  log_event(process.log.sink(), raft::LogLevel::kInfo, "stopping", {{"signal", std::to_string(signal)}});
}

/// Lets a signal end the process while a node starts or stops. This may take long, as it waits for peers,
/// name lookups and disks.
ExitOnSignal exit_on_signal(Process& process) {
  return {[&process](int signal) {
            announce_stop(signal, process);
            process.log.flush();
          },
          [&process] { process.notifier.still_starting(Clock::now()); }};
}

[[noreturn]] void stop_and_exit(std::unique_ptr<Member> node, int signal, const Process& process) {
  const raft::LogSink log = process.log.sink();
  exit_on_next_signal();
  announce_stop(signal, process);
  node->stop(kStopTimeout);
  log_event(log, raft::LogLevel::kInfo, "stopped", {});
  process.log.flush();
  // Do not destroy the node, as this would wait for requests to peers.
  static_cast<void>(node.release());
  exit_by_signal(signal);
}

raft::Result<std::unique_ptr<Member>> start_node(const kv::member::Config& config, Process& process) {
  const ExitOnSignal guard = exit_on_signal(process);
  return Member::start(
      config, process.log.sink(),
      {.step = [&process](const std::string& text) { process.notifier.start_step(text); },
       .waiting = [&process](const std::string& text) { process.notifier.start_waits(text); }});
}

/// Carries out --convert-restored, unless the member could not start afterwards.
Outcome<void> convert_before_start(const Config& config, Process& process) {
  if (!must_convert_restored(config)) return {};
  const ExitOnSignal guard = exit_on_signal(process);
  if (const auto start_error = find_start_error(config, true)) return refuse(*start_error);
  process.notifier.start_step("converting the data of etcd");
  const auto converted = convert_restored(config, process.log.sink());
  if (!converted)
    return refuse(static_cast<ExitCode>(exit_code(converted.error())), converted.error().text());
  return {};
}

std::string list_of(const std::vector<std::string_view>& names) {
  return names.empty() ? "none" : raft::joined(names, ",");
}

/// Reads the settings again. Returns an error if the member could not start with them.
Outcome<std::pair<Settings, Config>> reread_settings(const Process& process) {
  TRY_ASSIGN(Collected collected, collect_settings(process.arguments));
  CheckedConfig checked = check_settings_and_environment(collected);
  if (!checked.errors.empty()) return refuse(kExitConfig, checked.errors.front());
  if (const auto start_error = find_start_error(checked.config)) return refuse(*start_error);
  return std::pair(std::move(collected.settings), std::move(checked.config));
}

/// Applies the options that can change while the member runs: those in kReloadable in settings.cc.
void reload(Process& process) {
  const raft::LogSink log = process.log.sink();
  process.notifier.reloading();
  if (const auto reread = reread_settings(process)) {
    const auto& [settings, config] = *reread;
    const SettingChanges changes = find_changes(process.settings, settings);
    // Log the result of the reload whatever the log level is.
    process.log.set_level(raft::LogLevel::kInfo);
    log_event(log, changes.needs_restart.empty() ? raft::LogLevel::kInfo : raft::LogLevel::kWarning,
              "settings-reloaded",
              {{"changed", list_of(changes.reloadable)}, {"needs_restart", list_of(changes.needs_restart)}});
    process.log.set_level(config.log_level);
    for (const std::string_view name : changes.reloadable) {
      process.settings.erase(std::string(name));
      if (const auto set = settings.find(name); set != settings.end()) process.settings.insert(*set);
    }
  } else {
    log_event(log, raft::LogLevel::kError, "settings-not-reloaded",
              {{"error", reread.error().text}, {"action", "the previous settings stay in effect"}});
  }
  process.notifier.reloaded();
}

/// Runs until a signal ends the process. Returns an exit code if the disk fails or the member is removed, and
/// nothing if the node must be started again.
std::optional<int> run_until_stopped(std::unique_ptr<Member> node, Process& process) {
  for (;;) {
    node->wait(process.notifier.time_to_report(Clock::now()), signal_descriptor());
    const auto signal = take_signal();
    if (const auto running = node->tick(); !running) {
      const bool is_removed = node->is_removed();
      node->stop(milliseconds(0));
      process.log.flush();
      const int code = print_error(running.error());
      return reports_as_etcd && is_removed ? 0 : code;  // for etcd, that is no failure
    }
    if (signal == SIGHUP) {
      reload(process);
    } else if (signal) {
      stop_and_exit(std::move(node), *signal, process);
    }
    if (node->must_restart()) {
      const ExitOnSignal guard = exit_on_signal(process);
      process.notifier.status("stopping to replace the state");
      node->stop(kStopTimeout);
      node.reset();
      return std::nullopt;
    }
    process.notifier.report(*node, Clock::now());
  }
}

int run(std::vector<std::string> arguments, Settings settings, const CheckedConfig& checked) {
  block_signals();
  signal_descriptor();  // before clients can use up the descriptors
  Process process{.arguments = std::move(arguments),
                  .settings = std::move(settings),
                  .log = Log({.level = checked.config.log_level,
                              .json = checked.config.log_json,
                              .has_etcd_levels = reports_as_etcd,
                              .journal = stderr_is_journal(),
                              .send_to_journal = find_journal(),
                              .outputs = checked.config.log_outputs,
                              .rotation = checked.config.log_rotation}),
                  .notifier = make_service_notifier()};
  const raft::LogSink log = process.log.sink();
  for (const std::string& warning : checked.warnings) {
    if (std::ranges::count(checked.logged_by_member, warning) == 0)
      log_event(log, raft::LogLevel::kWarning, "configuration-warning", {{"msg", warning}});
  }
  if (const auto converted = convert_before_start(checked.config, process); !converted) {
    process.log.flush();
    return print_error(converted.error());
  }
  for (;;) {
    auto node = start_node(checked.parsed, process);
    if (!node) {
      process.log.flush();
      const auto explained = explain_failed_start(checked.config, node.error());
      return explained ? print_error(*explained) : print_error(node.error());
    }
    if (const auto code = run_until_stopped(std::move(*node), process)) return *code;
  }
}

/// If root ran the command as itself, a service with a user of its own could not open the new files.
raft::Result<void> become_owner(const std::string& directory) {
  struct stat found{};
  if (::geteuid() != 0 || ::stat(directory.c_str(), &found) != 0 || found.st_uid == 0) return {};
  if (::setgroups(0, nullptr) == 0 && ::setgid(found.st_gid) == 0 && ::setuid(found.st_uid) == 0) return {};
  return raft::fail(raft::ErrorCode::kIo, directory,
                    "cannot run as the owner of the directory: " + std::string(std::strerror(errno)));
}

/// On a terminal, shows the current step in one line, which the next step replaces.
void show_step(const std::string& step) {
  if (::isatty(STDERR_FILENO) == 1) std::fprintf(stderr, "\r%s\033[K", step.c_str());
}

/// `kvd recover`: creates a cluster of one member from a data directory, and prints the result.
raft::Result<void> recover_command(const Config& config) {
  RETURN_IF_ERROR(become_owner(config.directory().top()));
  const kv::member::RecoveryProgress progress = show_step;
  ASSIGN_OR_RETURN(const bool finished,
                   kv::member::finish_recovery(config.data_dir, config.directory().log(), progress));
  if (finished) {
    show_step("");
    std::printf("%s: the interrupted recovery is complete; start kvd with its usual settings\n",
                config.data_dir.c_str());
    return {};
  }
  const auto recovery = recover_member(recovery_options(config, progress));
  show_step("");
  if (!recovery) return raft::fail(recovery.error());
  if (*recovery) {
    std::fputs(describe(**recovery).c_str(), stdout);
  } else {
    std::printf(
        "%s: nothing to do, as this member is the only one of its cluster; its next start may have any name "
        "and URLs\n",
        config.data_dir.c_str());
  }
  return {};
}

/// Prints the error of a command, if it has failed, and returns its exit code.
int run_as_tool(const std::function<raft::Result<void>()>& command) {
  const Outcome<void> done = run_with_descriptors([&command]() -> Outcome<void> {
    const auto result = command();
    if (!result)
      return refuse(static_cast<ExitCode>(exit_code(result.error())), result.error().text(),
                    result.error().cause);
    return {};
  });
  return done ? kExitOk : print_error(done.error());
}

/// Prints the result of `kvd config check` if the settings have no errors.
int report_check(const CheckedConfig& checked, bool moves = false) {
  std::vector<std::string> warnings = checked.warnings;
  const auto now = std::chrono::floor<std::chrono::seconds>(std::chrono::system_clock::now());
  for (const auto& expiry : read_expiries(checked.config)) {
    if (const auto warning = expiry_warning(expiry, now))
      warnings.push_back("--" + expiry.file.option + ": " + expiry.file.path + " " + *warning);
  }
  if (const auto refusal = peer_certificate_warning(checked.config)) warnings.push_back(*refusal);
  const auto objection = moves ? std::nullopt : kv::member::judge_bootstrap(checked.config);
  if (objection && !objection->is_refusal) warnings.push_back("a start would wait: " + objection->text);
  for (const std::string& warning : warnings) std::fprintf(stderr, "kvd: warning: %s\n", warning.c_str());
  const bool converts = !moves && must_convert_restored(checked.config);
  if (const auto start_error = find_start_error(checked.config, moves || converts))
    return print_error(*start_error);
  if (objection && objection->is_refusal)
    return print_error(checked.config.data_dir + ": " + objection->text, kExitConfig);
  if (!converts) return kExitOk;
  const auto restored = check_restored(checked.config);
  return restored ? kExitOk : print_error(restored.error());
}

/// `kvd config check`. Without --show, scripts get only the exit code and the warnings.
int check_command(Settings settings, const CheckedConfig& checked, bool shows) {
  if (const kv::DataDirectory data = checked.config.directory();
      (follows_etcd && !data.is_in_use()) || data.is_moving() ||
      kv::MemberFiles(data).has(kv::kKeepsHistoryFile))
    settings.try_emplace("auto-compaction-retention", Setting{"0", "default of this store"});
  if (shows && (std::fputs(effective_settings(settings, checked.config).c_str(), stdout) < 0 ||
                std::fflush(stdout) != 0))
    return print_error("cannot write to standard output", kExitIo);
  const int code = report_check(checked);
  if (code != kExitOk || shows || ::isatty(STDERR_FILENO) != 1) return code;
  std::fputs("kvd: the settings are valid; --show lists them with their sources\n", stderr);
  if (!settings.contains("config-file"))
    std::fputs("kvd: no file was read; for the service, add --config-file /etc/kvd/kvd.conf\n", stderr);
  return code;
}

/// Free memory goes back to the kernel after a second instead of a few milliseconds. LevelDB frees a write
/// buffer as a whole and fills the next one at once, which would otherwise cause a fault for each page.
void tune_allocator() {
#ifndef KVD_SANITIZED
  if (std::getenv("MIMALLOC_PURGE_DELAY") != nullptr || std::getenv("MIMALLOC_DECOMMIT_DELAY") != nullptr)
    return;
#if MI_MALLOC_VERSION >= 212
  mi_option_set(mi_option_purge_delay, 1000);
  mi_option_set(mi_option_arena_purge_mult, 1);
#else
  mi_option_set(mi_option_decommit_delay, 1000);
#endif
#endif
}

int main_with(std::vector<std::string> arguments) {
  if (const auto text = completion_text(arguments))
    return std::fputs(text->c_str(), stdout) < 0 ? kExitIo : kExitOk;
  const bool wants_all_help = terminal_columns() == 0 || (!arguments.empty() && arguments[0] == "help");
  use_options_for_help(arguments);
  const bool check_only = arguments.size() >= 2 && arguments[0] == "config" && arguments[1] == "check";
  const bool join = !arguments.empty() && arguments[0] == "join";
  const bool recover = !arguments.empty() && arguments[0] == "recover";
  if (check_only) arguments.erase(arguments.begin(), arguments.begin() + 2);
  const bool moves = !check_only && !arguments.empty() && arguments[0] == "move";
  if (join || recover || moves) arguments.erase(arguments.begin());
  const bool shows = check_only && std::erase(arguments, "--show") > 0;
  const bool moves_back = moves && std::erase(arguments, "--back") > 0;
  const bool discards = moves_back && std::erase(arguments, "--discard-writes") > 0;
  const Outcome<Manifest> manifest = moves ? use_settings_of_etcd(arguments) : Manifest();
  if (!manifest) return print_error(manifest.error());
  auto collected = collect_settings(arguments);
  if (!collected) return print_error(collected.error());
  Settings& settings = collected->settings;
  if (is_switched_on(settings, "help")) {
    const char* const command = check_only ? "config check"
                                : join     ? "join"
                                : moves    ? "move"
                                : recover  ? "recover"
                                           : "";
    const std::string page = wants_all_help || *command != '\0' ? help_text(command) : short_help_text();
    return std::fputs(fit_help(page, terminal_columns()).c_str(), stdout) < 0 ? kExitIo : kExitOk;
  }
  if (is_switched_on(settings, "version")) return print_version(), kExitOk;
  if (const auto missing = join ? missing_for_join(settings) : std::nullopt)
    return print_error(*missing, kExitUsage);
  CheckedConfig checked = check_settings_and_environment(*collected, moves);
  if (!check_only && !moves && !recover) copy_errors_to_log_files(checked.config);
  for (const std::string& error : checked.errors) print_error(error, kExitConfig);
  if (!checked.errors.empty())
    return reports_as_etcd && has_malformed_option(settings) ? kExitUsage : kExitConfig;
  if (check_only) return check_command(settings, checked, shows);
  if (moves_back && !manifest->path.empty())
    return print_error("--back cannot be used with --image", kExitUsage);
  if (moves_back) return run_as_tool([&] { return move_back_command(checked.config, discards); });
  if (moves) {
    const int code = report_check(checked, true);
    return code != kExitOk ? code : run_as_tool([&] { return move_command(checked.config, *manifest); });
  }
  if (recover) {
    Config config = checked.config;
    if (!settings.contains("wal-dir")) config.wal_dir = kv::DataDirectory::find(config.data_dir).log();
    return run_as_tool([&] { return recover_command(config); });
  }
  return run(std::move(arguments), std::move(settings), checked);
}

int main_as(std::string_view name, const std::vector<std::string>& arguments) {
  const std::string value = raft::lower_case(process_environment(kEtcdSwitch).value_or(""));
  follows_etcd = name.ends_with("etcd") || value == "true" || value == "t" || value == "1";
  if (!follows_etcd && !value.empty() && value != "false" && value != "f" && value != "0")
    return print_error(std::string("environment variable ") + kEtcdSwitch + " must be true or false",
                       kExitUsage);
  reports_as_etcd =
      follows_etcd && (arguments.empty() || std::ranges::count(kCommandWords, arguments.front()) == 0);
  reports_as_etcd ? crash_as_etcd() : exit_on_lack_of_threads();
  const int code = main_with(arguments);
  return reports_as_etcd ? etcd_exit_code(code) : code;
}

}  // namespace
}  // namespace tools::kvd

int main(int argc, char** argv) {
  raft::raise_open_files_limit();
  tools::kvd::tune_allocator();
  // protobuf would write a line to standard error for every invalid string that a client sends.
  tools::silence_protobuf();
  return tools::kvd::main_as(argv[0], std::vector<std::string>(argv + 1, argv + argc));
}
