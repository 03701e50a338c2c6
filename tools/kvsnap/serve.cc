// kvsnap serve: starts the steps, watches them and the settings, and tells the member about both. This thread
// never touches BACKUP_DIR or the remote, so it can report that they hang.
#include <signal.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <iostream>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "libkv/backup/archive.h"
#include "libkv/backup/report.h"
#include "libkv/directory/data_directory.h"
#include "libraft/base/durable_file.h"
#include "libraft/base/wall_clock.h"
#include "tools/backups/confirmation.h"
#include "tools/backups/input.h"
#include "tools/backups/service/configuration.h"
#include "tools/backups/service/file_lock.h"
#include "tools/backups/service/steps/archiver.h"
#include "tools/backups/service/steps/schedule.h"
#include "tools/backups/service/system/system_host.h"
#include "tools/common/files/leftovers.h"
#include "tools/common/output/text.h"
#include "tools/kvsnap/commands.h"

namespace tools::kvsnap {

using namespace kv::backup;

namespace {

constexpr std::chrono::seconds kHeartbeatInterval{1};
/// A running member takes a request for a confirmation ten times a second.
constexpr int kUnansweredHeartbeatsMax = 5;

std::atomic<bool> is_asked_to_stop = false;

BackupSettings current_settings() {
  return read_settings(settings_path()).value_or(BackupSettings{.errors = {"does not exist"}});
}

/// Steps cannot be cancelled, but each is safe against a crash. So the service ends without waiting for them.
[[noreturn]] void end_service(const Outcome<void>& result) {
  if (!result) std::cerr << "kvsnap: " + printable_text(result.error().text) + "\n";
  std::fflush(stdout);
  std::_Exit(result ? kExitOk : result.error().exit);
}

/// systemd counts this as a clean stop. The first process of a container cannot end by its own signal.
[[noreturn]] void end_by_sigterm() {
  if (::getpid() == 1) end_service({});
  std::fflush(stdout);
  ::signal(SIGTERM, SIG_DFL);
  {
    const PostponedSignals postponed;  // installs the handler that removes temporary files
    ::raise(SIGTERM);
  }
  for (;;) ::pause();  // another thread may still postpone the signal
}

/// Starts the service again in this process, with the environment that it had before the settings changed it.
class Restarter {
 public:
  explicit Restarter(const char* option) : option_(option) {
    std::error_code ignored;
    program_ = std::filesystem::read_symlink("/proc/self/exe", ignored);
    for (char** one = environ; *one != nullptr; ++one) environment_.emplace_back(*one);
  }

  [[noreturn]] void restart(const std::string& reason) const {
    std::cerr << reason + "; the service starts again\n";
    std::vector<const char*> variables(environment_.size() + 1);
    std::ranges::transform(environment_, variables.begin(), [](const auto& one) { return one.c_str(); });
    ::execle(program_.c_str(), program_.c_str(), "serve", option_, nullptr, variables.data());
    end_service(refuse_errno(kExitOs, program_));
  }

 private:
  const char* option_;
  std::string program_;
  std::vector<std::string> environment_;
};

/// Thread: the main one.
class Service {
 public:
  Service(BackupSettings settings, const ParsedOptions& parsed)
      : settings_(std::move(settings)),
        member_(settings_.data_dir),
        runs_once_(parsed.is_on("once")),
        needs_member_(parsed.is_on("until-member-stops")) {}

  Outcome<void> run() {
    if (settings_.is_off()) return stay_off();
    TRY(wait_for_member());
    start();
    for (;; std::this_thread::sleep_for(kHeartbeatInterval)) {
      if (is_asked_to_stop) stop();
      recorder_->finish(Step::kSettings, follow_settings(), raft::wall_clock_now());
      if (const Outcome<void> told = tell_member(); !told) {
        if (runs_once_ || told.error().exit == kExitTemporary) end_service(told);
        warn_if_new(told.error().text);
      }
      if (needs_member_) end_if_member_is_gone();
      runs_once_ ? end_if_decided() : restart_if_hung();
    }
  }

 private:
  /// A member that cannot see the settings learns from the missing notes that no backups are wanted.
  Outcome<void> stay_off() {
    std::cerr << settings_path() + ": backups are turned off\n";
    for (const auto& path : raft::list_directory(member_.home()).value_or(raft::Paths())) {
      if (path.filename().string().starts_with(kv::kArchiverPrefix)) ::unlink(path.c_str());
    }
    while (!runs_once_) idle();
    return {};
  }

  Outcome<void> wait_for_member() {
    for (;; idle()) {
      if (member_.identity()) act_as_service(settings_);
      Outcome<void> ready = lock();
      if (ready) ready = announce_archive(system_host(), settings_);
      if (ready || runs_once_ || ready.error().exit == kExitTemporary) return ready;
      // A member whose disk is full or read-only needs its backups all the more.
      if (member_.identity()) return {};
      warn_if_new(ready.error().text + "; the service waits for a member in DATA_DIR");
    }
  }

  void idle() {
    std::this_thread::sleep_for(kHeartbeatInterval);
    if (is_asked_to_stop) end_by_sigterm();
    if (needs_member_) end_if_member_is_gone();
    if (const Outcome<void> valid = follow_settings(); !valid) warn_if_new(valid.error().text);
  }

  void start() {
    export_environment(settings_);
    auto earlier = read_service_record(member_.home());
    if (earlier && runs_once_) earlier->steps.clear();
    recorder_.emplace(system_host(), settings_, days_to_record(settings_), earlier);
    std::cerr << "backing up " + settings_.data_dir + " to " + settings_.backup_dir +
                     (settings_.remote.empty() ? "" : " and " + settings_.remote) + "\n";
    steps_ = start_steps(system_host(), settings_, *recorder_, [this](const std::string& history) {
      return test_backups(settings_.backup_dir, history, "");
    });
  }

  /// A file counts when it was read twice with the same result, because an editor may be writing it.
  Outcome<void> follow_settings() {
    const BackupSettings found = current_settings();
    if (std::exchange(last_read_, found) != found || found == settings_ || runs_once_) return {};
    TRY(check_settings(found));
    restarter_.restart(settings_path() + ": has changed");
  }

  /// Creates nothing in a directory without a member, where a restore may be under way.
  Outcome<void> lock() {
    if (!member_.identity()) {
      lock_.release();
      TRY(check_readable(settings_.data_dir));
      return refuse(kExitNoInput, settings_.data_dir + ": is not the data directory of a member");
    }
    TRY_ASSIGN(const bool is_alone, lock_.take(service_lock_path(settings_.data_dir)));
    if (is_alone) return {};
    return refuse(kExitTemporary,
                  settings_.data_dir + ": its backup service is already running; run: kvsnap status");
  }

  Outcome<void> tell_member() {
    TRY(lock());
    return outcome_of(
        kv::write_text_note(member_.home() + kServiceRecordFile, encode_service_record(recorder_->record())));
  }

  [[noreturn]] void stop() {
    const auto heartbeat = [this] {
      static_cast<void>(tell_member());
      return is_member_gone();
    };
    if (!await_last_writes(system_host(), settings_, *recorder_, heartbeat))
      print_warning("the service stops, although the backups may lack the last writes; run: kvsnap status");
    end_by_sigterm();
  }

  /// Call it once for each heartbeat.
  bool is_member_gone() {
    const bool exists = member_.identity().has_value();
    if (exists) static_cast<void>(ask_for_confirmation(settings_.data_dir));
    const FileState before = std::exchange(request_, file_state(member_.home() + kv::kConfirmRequestFile));
    unanswered_ = !exists || (before == request_ && before != FileState()) ? unanswered_ + 1 : 0;
    return unanswered_ >= kUnansweredHeartbeatsMax;
  }

  void end_if_member_is_gone() {
    if (!is_member_gone()) return;
    std::cerr << settings_.data_dir + ": its member is not running, so the service ends\n";
    end_service({});
  }

  void end_if_decided() const {
    if (const auto failure = recorder_->first_failure()) end_service(refuse(*failure));
    const std::uint64_t now = raft::wall_clock_now();
    const Report report = judge(read_report_input(system_host(), settings_), now);
    for (const StepReport& one : report.steps) {
      if (one.state == StepState::kHung)
        end_service(refuse(kExitTimeout, std::string(step_name(one.step)) + ": has not finished in time"));
    }
    if (report.archive >= began_ && report.remote.value_or(now) >= began_ &&
        std::ranges::all_of(report.steps, [](const StepReport& one) { return one.state == StepState::kOk; }))
      end_service({});
    if (now > began_ + static_cast<std::uint64_t>(settings_.step_timeout.count()))
      end_service(
          refuse(kExitTimeout, "the backups are not complete after STEP_TIMEOUT; run: kvsnap status"));
  }

  void restart_if_hung() {
    const std::optional<Step> hung = recorder_->cancel_hung();
    if (!hung) return;
    static_cast<void>(tell_member());
    restarter_.restart(std::string(step_name(*hung)) + ": hangs");
  }

  void warn_if_new(const std::string& text) {
    if (std::exchange(last_warning_, text) != text) print_warning(text);
  }

  const BackupSettings settings_;
  const kv::DataDirectory member_;
  const bool runs_once_;
  const bool needs_member_;
  const Restarter restarter_{needs_member_ ? "--until-member-stops" : "--"};
  FileState request_;  // for a confirmation, at the last heartbeat
  int unanswered_ = 0;
  const std::uint64_t began_ = raft::wall_clock_now();
  BackupSettings last_read_;
  FileLock lock_;
  std::optional<StepRecorder> recorder_;
  std::vector<std::unique_ptr<Runner::Job>> steps_;
  std::string last_warning_;
};

}  // namespace

Outcome<void> serve(const ParsedOptions& parsed) {
  const BackupSettings settings = current_settings();
  TRY(check_settings(settings));
  if (parsed.is_on("once") && !settings.is_off()) {
    const auto limit = parsed.milliseconds("timeout");
    TRY(confirm(settings.data_dir, limit, limit));
  }
  // rclone gives the files in a local folder the default permissions.
  if (settings.encrypt_to == kSettingOff) ::umask(S_IRWXG | S_IRWXO);
  std::setvbuf(stdout, nullptr, _IOLBF, 0);
  if (!parsed.is_on("once")) {
    ::signal(SIGTERM, [](int) { is_asked_to_stop = true; });
  } else if (::getpid() == 1) {
    // The first process of a container gets only the signals that it handles.
    ::signal(SIGTERM, [](int) { std::_Exit(kExitOk); });
  }
  // The children from before a restart.
  while (::waitpid(-1, nullptr, WNOHANG) > 0) {
  }
  return Service(settings, parsed).run();
}

}  // namespace tools::kvsnap
