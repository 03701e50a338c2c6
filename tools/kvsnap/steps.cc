// When each step of the backup service runs, and when it is retried.
#include "tools/kvsnap/steps.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <functional>
#include <iostream>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "libkv/backup/backup_directory.h"
#include "libkv/directory/data_directory.h"
#include "libraft/base/durable_file.h"
#include "libraft/base/wall_clock.h"
#include "tools/backups/backups.h"
#include "tools/backups/notes.h"
#include "tools/backups/service/archiver.h"
#include "tools/backups/service/destination.h"
#include "tools/backups/service/saving.h"
#include "tools/common/output/text.h"
#include "tools/kvsnap/commands.h"

namespace tools::kvsnap {

using namespace kv::backup;

namespace {

constexpr std::chrono::seconds kStepPause{1};
/// The pause after a failure doubles up to this one, except for the test.
constexpr std::chrono::seconds kStepRetryPauseMax{8};
/// A long step that keeps failing must not keep the disk busy.
constexpr int kPausePerFailedTime = 3;
/// A test that fails after so long has moved much data, and is only repeated after STEP_TIMEOUT.
constexpr std::chrono::minutes kCostlyTest{1};
constexpr std::chrono::seconds kPruneIntervalIfFull{30};

/// A time in the future means that the clock was set back.
bool has_elapsed(std::uint64_t since, std::chrono::milliseconds interval) {
  const std::uint64_t now = raft::wall_clock_now();
  return since > now + kClockSlack || now >= since + static_cast<std::uint64_t>(interval.count());
}

/// Runs one step for ever. Thread: its own.
class StepRunner {
 public:
  /// The time of the success, or nothing if the step was not due.
  using Attempt = Outcome<std::optional<std::uint64_t>>;

  StepRunner(Step step, const BackupSettings& settings, StepRecorder& recorder)
      : step_(step), settings_(settings), recorder_(recorder) {}

  [[noreturn]] void repeat(Attempt (StepRunner::*attempt)()) {
    for (;;) {
      const auto began = std::chrono::steady_clock::now();
      begin();
      const Attempt done = (this->*attempt)();
      if (done) {
        *done ? finish({}, **done) : recorder_.skip(step_);
        std::this_thread::sleep_for(kStepPause);
        continue;
      }
      finish(refuse(done.error()));
      const auto took = std::chrono::steady_clock::now() - began;
      if (!is_continuous()) std::this_thread::sleep_for(kPausePerFailedTime * took);
      if (step_ == Step::kTest && took > kCostlyTest) std::this_thread::sleep_for(settings_.step_timeout);
      std::this_thread::sleep_for(std::exchange(retry_pause_, std::min(2 * retry_pause_, retry_pause_max())));
    }
  }

  Attempt archive() {
    const ArchiveJob job{.data_dir = settings_.data_dir,
                         .archive = settings_.archive(),
                         .id = archive_id(settings_),
                         .follows = true};
    return refuse(archive_log(job, supervision()).error());
  }

  [[nodiscard]] std::uint64_t keep_days() const {
    return settings_.keeps_all ? days_to_keep(settings_) : recorder_.record().keep_days;
  }

  Attempt upload() {
    UploadJob job = upload_job(settings_);
    job.keep_days = keep_days();
    Failure failure = keep_uploading(job, supervision()).error();
    if (constexpr std::string_view kOption = "--encrypt-to"; failure.text.starts_with(kOption))
      failure.text.replace(0, kOption.size(), settings_path() + ": ENCRYPT_TO");
    return refuse(failure);
  }

  /// Goes by the files, so a backup that was made by hand or by another member counts.
  Attempt save() {
    TRY(prepare_directory());
    TRY_ASSIGN(const History history, current_history());
    const Catalog catalog = BackupDirectory(settings_.backup_dir).read_backups();
    for (const std::string& damage : catalog.damage) DamageNotes::add(settings_.backup_dir, damage);
    std::uint64_t newest = 0;
    for (const Backup& one : catalog.backups) {
      if (history_of(one) == history && catalog.is_past(one.time)) newest = std::max(newest, one.time);
    }
    // A timer with the same interval goes first, so that there are not two backups each time.
    const auto margin = std::min(settings_.backup_interval / 100, settings_.step_timeout / 4);
    if (!has_elapsed(newest, settings_.backup_interval + margin)) return std::optional(newest);
    // The archiver makes the first backup, unless it cannot run.
    if (newest_backup(catalog, history) == nullptr && recorder_.record(Step::kArchive).error.empty())
      return std::nullopt;
    TRY(save_backup({.data_dir = settings_.data_dir, .to = settings_.backup_dir}, std::cerr));
    return std::nullopt;
  }

  Attempt prune() {
    const StepRecord own = recorder_.record(Step::kPrune);
    const StepRecord saved = recorder_.record(Step::kSave);
    const bool is_full =
        names_lack_of_room(saved.error) || names_lack_of_room(recorder_.record(Step::kArchive).error);
    const bool has_news = std::exchange(last_save_, saved.succeeded) != saved.succeeded;
    const auto interval = is_full ? kPruneIntervalIfFull : settings_.backup_interval;
    if (own.error.empty() && !has_news && !has_elapsed(own.succeeded, interval)) return std::nullopt;
    // A full disk may have no room for the archive's directory.
    if (!is_full) TRY(prepare_directory());
    TRY_ASSIGN(const History history, current_history());
    TRY(prune_directory(settings_.backup_dir, keep_days(),
                        is_full ? std::nullopt : std::optional(history.cluster), std::cerr));
    return std::optional(raft::wall_clock_now());
  }

  /// Also runs as soon as anybody has found new damage in the directory, so that the report shows what it
  /// means.
  Attempt test() {
    const StepRecord own = recorder_.record(Step::kTest);
    const DamageNotes damage(settings_.backup_dir);
    if (own.error.empty() && !has_elapsed(own.succeeded, settings_.test_interval) &&
        !damage.has_more_than(tested_damage_))
      return std::nullopt;
    const Report report = judge(read_report_input(settings_), raft::wall_clock_now());
    if (report.archive == 0U || report.remote == 0U) return std::nullopt;
    TRY(prepare_directory());
    TRY_ASSIGN(const History history, current_history());
    TRY_ASSIGN(Backups backups, Backups::open(settings_.backup_dir));
    TRY(backups.leave_out_damaged());
    TRY(test_backups(settings_.backup_dir, history_name(backups.catalog, history), ""));
    // The uploader reports noted damage that it cannot repair.
    if (!settings_.remote.empty()) TRY(read_back(settings_, /*skips_noted=*/true));
    damage.keep_only(backups.catalog.damage);
    tested_damage_ = damage;
    return std::optional(raft::wall_clock_now());
  }

 private:
  [[nodiscard]] bool is_continuous() const { return step_ == Step::kArchive || step_ == Step::kUpload; }
  /// Each test restores and downloads a backup.
  [[nodiscard]] std::chrono::seconds retry_pause_max() const {
    if (step_ != Step::kTest) return kStepRetryPauseMax;
    const auto pause = std::min(settings_.step_timeout, settings_.test_interval);
    return std::max(kStepRetryPauseMax, std::chrono::duration_cast<std::chrono::seconds>(pause));
  }
  void begin() { recorder_.begin(step_, is_continuous() ? settings_.max_loss : settings_.step_timeout); }
  void finish(const Outcome<void>& result, std::uint64_t time = raft::wall_clock_now()) {
    if (result) retry_pause_ = kStepPause;
    recorder_.finish(step_, result, time);
  }

  Supervision supervision() {
    return {.settings = [this] { return settings_; },
            .may_run = [this] { return prepare_directory(); },
            .finished_round =
                [this](const Outcome<void>& round) {
                  finish(round);
                  begin();
                }};
  }

  [[nodiscard]] Outcome<History> current_history() const {
    TRY_ASSIGN(const auto identity, kv::DataDirectory(settings_.data_dir).identity());
    return BackupDirectory(settings_.backup_dir).current(identity.cluster);
  }

  Outcome<void> prepare_directory() {
    const std::string& directory = settings_.backup_dir;
    const std::string mount = mount_point_of(directory);
    TRY(check_in_place(directory, recorder_.record().mount));
    if (step_ == Step::kUpload && settings_.remote.starts_with('/')) {
      const std::string remote_mount = mount_point_of(settings_.remote);
      TRY(check_mounted(settings_.remote, recorder_.record().remote_mount));
      recorder_.set_remote_mount(remote_mount);
    }
    for (const std::string& path : {directory, settings_.archive()}) {
      const auto created = raft::create_directories_durably(path);
      if (created && ::faccessat(AT_FDCWD, path.c_str(), R_OK | W_OK | X_OK, AT_EACCESS) == 0) continue;
      const std::string reason = created ? refuse_errno(kExitIo, path).error().text : created.error().text();
      return refuse(kExitCantCreate,
                    reason +
                        "; BACKUP_DIR must exist and be writable, with all its contents, for the owner of " +
                        settings_.data_dir);
    }
    recorder_.set_mount(mount);
    const FileId before = std::exchange(archive_, file_id(settings_.archive()));
    if (step_ == Step::kArchive && before != FileId() && before != archive_)
      print_warning(directory + ": was replaced or emptied; the backups continue with what is there now");
    return {};
  }

  const Step step_;
  const BackupSettings& settings_;
  StepRecorder& recorder_;
  std::chrono::seconds retry_pause_ = kStepPause;
  std::optional<std::uint64_t> last_save_;  // at the last call of prune()
  FileId archive_;
  DamageNotes tested_damage_;
};

}  // namespace

UploadJob upload_job(const BackupSettings& settings) {
  return {.directory = settings.backup_dir,
          .remote = settings.remote,
          .recipients = settings.encrypt_to == kSettingOff ? "" : settings.encrypt_to,
          .keep_days = days_to_keep(settings),
          .interval = settings.upload_interval,
          .remote_id = remote_id(settings),
          .may_lack_key = settings.encrypt_to.empty()};
}

ReportInput read_report_input(const BackupSettings& settings) {
  const kv::DataDirectory member(settings.data_dir);
  return {.settings = settings,
          .service = read_service_record(member.home()),
          .archivers =
              kv::read_archiver_reports(member.home(), member.identity().value_or(kv::Identity()).cluster),
          .expects_service = true};
}

void start_steps(const BackupSettings& settings, StepRecorder& recorder) {
  const auto start = [&](Step step, StepRunner::Attempt (StepRunner::*attempt)()) {
    std::thread(&StepRunner::repeat, StepRunner(step, settings, recorder), attempt).detach();
  };
  start(Step::kArchive, &StepRunner::archive);
  start(Step::kSave, &StepRunner::save);
  start(Step::kPrune, &StepRunner::prune);
  if (!settings.remote.empty()) start(Step::kUpload, &StepRunner::upload);
  start(Step::kTest, &StepRunner::test);
}

}  // namespace tools::kvsnap
