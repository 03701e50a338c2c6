#include "tools/backups/service/steps/schedule.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <optional>
#include <string_view>
#include <utility>

#include "tools/backups/service/steps/archiver.h"
#include "tools/backups/service/steps/pruning.h"
#include "tools/backups/service/steps/read_back.h"
#include "tools/backups/service/steps/uploader.h"

namespace tools {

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
/// The time for the last writes after SIGTERM. Kubernetes waits 30 seconds by default, and systemd 90.
constexpr std::chrono::seconds kStopTimeMax{20};

/// Runs one step for ever. Thread: its own.
class StepRunner {
 public:
  /// The time of the success, or nothing if the step was not due.
  using Attempt = Outcome<std::optional<std::uint64_t>>;

  StepRunner(BackupHost& host, Step step, const BackupSettings& settings, StepRecorder& recorder,
             RestoreTest restore, const Retention& first)
      : host_(host),
        step_(step),
        settings_(settings),
        recorder_(recorder),
        restore_(std::move(restore)),
        first_retention_(first) {}

  [[noreturn]] void repeat(Attempt (StepRunner::*attempt)()) {
    for (;;) {
      const auto began = host_.now();
      begin();
      const Attempt done = (this->*attempt)();
      if (done) {
        *done ? finish({}, **done) : recorder_.skip(step_);
        host_.sleep_for(kStepPause);
        continue;
      }
      finish(refuse(done.error()), 0);
      const auto took = host_.now() - began;
      if (!is_continuous()) host_.sleep_for(kPausePerFailedTime * took);
      if (step_ == Step::kTest && took > kCostlyTest) host_.sleep_for(settings_.step_timeout);
      host_.sleep_for(std::exchange(retry_pause_, std::min(2 * retry_pause_, retry_pause_max())));
    }
  }

  Attempt archive() {
    const ArchiveJob job{.data_dir = settings_.data_dir,
                         .archive = settings_.archive(),
                         .id = archive_id(settings_),
                         .follows = true};
    return refuse(archive_log(host_, job, supervision()).error());
  }

  Attempt upload() {
    TRY(prepare_directory());
    const Retention retention = settle_retention(host_, settings_, first_retention_);
    UploadJob job = upload_job(settings_, retention.days);
    job.since = retention.since;
    job.needs_member = true;
    Failure failure = keep_uploading(host_, job, supervision()).error();
    if (!failure.option.empty())
      failure.text.replace(0, failure.option.size(), settings_path() + ": ENCRYPT_TO");
    return refuse(failure);
  }

  /// The files decide whether a backup is due, so one that was made by hand or by another member counts.
  Attempt save() {
    TRY(prepare_directory());
    TRY_ASSIGN(const History history, current_history());
    const Catalog catalog = folder()->read_backups();
    for (const std::string& damage : catalog.damage)
      DamageNotes::add(settings_.backup_dir, damage, host_.notes());
    Time newest;
    for (const Backup& one : catalog.backups) {
      if (history_of(one) == history && catalog.is_past(one.time)) newest = std::max(newest, one.time);
    }
    // A timer with the same interval goes first, so that there are not two backups each time.
    const auto margin = std::min(settings_.backup_interval / 100, settings_.step_timeout / 4);
    if (!has_elapsed(newest.value(), settings_.backup_interval + margin))
      return std::optional(newest.value());
    // The archiver makes the first backup, unless it cannot run.
    if (newest_backup(catalog, history) == nullptr && recorder_.record(Step::kArchive).error.empty())
      return std::nullopt;
    TRY(host_.member(settings_.data_dir)->save_to(settings_.backup_dir));
    return std::nullopt;
  }

  Attempt prune() {
    const StepRecord own = recorder_.record(Step::kPrune);
    const StepRecord saved = recorder_.record(Step::kSave);
    const std::array failures = {recorder_.last_failure(Step::kSave), recorder_.last_failure(Step::kArchive)};
    const bool is_full = std::ranges::any_of(failures, &Failure::is_out_of_space);
    const bool has_news = std::exchange(last_save_, saved.succeeded) != saved.succeeded;
    const auto interval = is_full ? kPruneIntervalIfFull : settings_.backup_interval;
    if (own.error.empty() && !has_news && !has_elapsed(own.succeeded, interval)) return std::nullopt;
    // A full disk may have no room for the archive's directory.
    if (!is_full) TRY(prepare_directory());
    TRY_ASSIGN(const History history, current_history());
    TRY(prune_folder(*folder(), settle_retention(host_, settings_, first_retention_), history.cluster,
                     [this](const std::string& line) { host_.inform(line); }));
    return std::optional(host_.wall_time());
  }

  /// A test also runs as soon as any command has found new damage in the directory, so that the report shows
  /// whether a restore still works.
  Attempt test() {
    const StepRecord own = recorder_.record(Step::kTest);
    const DamageNotes damage(settings_.backup_dir, host_.notes());
    if (own.error.empty() && !has_elapsed(own.succeeded, settings_.test_interval) &&
        !damage.has_more_than(tested_damage_))
      return std::nullopt;
    const Report report = judge(read_report_input(host_, settings_), host_.wall_time());
    if (report.archive == 0U || report.remote == 0U) return std::nullopt;
    TRY(prepare_directory());
    TRY_ASSIGN(const History history, current_history());
    TRY_ASSIGN(Catalog catalog, folder()->examine());
    TRY(inspect_needed_backups(catalog, *folder()));
    TRY(restore_(history_name(catalog, history)));
    // The uploader reports noted damage that it cannot repair.
    if (!settings_.remote.empty()) TRY(read_back(host_, settings_, /*skips_noted=*/true));
    damage.keep_only(catalog.damage);
    tested_damage_ = damage;
    return std::optional(host_.wall_time());
  }

 private:
  /// A time in the future means that the clock was set back.
  [[nodiscard]] bool has_elapsed(std::uint64_t since, std::chrono::milliseconds interval) const {
    const std::uint64_t now = host_.wall_time();
    return since > now + kClockSlack || now >= since + static_cast<std::uint64_t>(interval.count());
  }

  [[nodiscard]] bool is_continuous() const { return step_ == Step::kArchive || step_ == Step::kUpload; }
  /// A test is retried less often than the other steps, because it restores and downloads a backup.
  [[nodiscard]] std::chrono::seconds retry_pause_max() const {
    if (step_ != Step::kTest) return kStepRetryPauseMax;
    const auto pause = std::min(settings_.step_timeout, settings_.test_interval);
    return std::max(kStepRetryPauseMax, std::chrono::duration_cast<std::chrono::seconds>(pause));
  }
  void begin() { recorder_.begin(step_, is_continuous() ? settings_.max_loss : settings_.step_timeout); }
  void finish(const Outcome<void>& result, std::uint64_t time) {
    if (result) retry_pause_ = kStepPause;
    recorder_.finish(step_, result, time);
  }

  Supervision supervision() {
    return {.settings = [this] { return settings_; },
            .may_run = [this] { return prepare_directory(); },
            .finished_round =
                [this](const Outcome<void>& round) {
                  finish(round, host_.wall_time());
                  begin();
                },
            .is_stopping = [this] { return recorder_.is_stopping(); }};
  }

  [[nodiscard]] std::unique_ptr<BackupFolder> folder() const { return host_.folder(settings_.backup_dir); }
  [[nodiscard]] Outcome<History> current_history() const {
    TRY_ASSIGN(const auto identity, host_.member(settings_.data_dir)->identity());
    return folder()->current(identity.cluster);
  }

  Outcome<void> prepare_directory() {
    const std::string& directory = settings_.backup_dir;
    TRY_ASSIGN(const std::string mount, folder()->check_mount(recorder_.record().mount));
    if (step_ == Step::kUpload && settings_.remote.starts_with('/')) {
      TRY_ASSIGN(const std::string remote_mount,
                 host_.remote(settings_.remote, directory)->check_mount(recorder_.record().remote_mount));
      recorder_.set_remote_mount(remote_mount);
    }
    if (Outcome<void> created = folder()->create(); !created) {
      created.error().exit = kExitCantCreate;
      created.error().text +=
          "; BACKUP_DIR must exist and be writable, with all its contents, for the owner of " +
          settings_.data_dir;
      return created;
    }
    recorder_.set_mount(mount);
    const FileId before = std::exchange(archive_, host_.archive(settings_.archive(), 0)->directory_id());
    if (step_ == Step::kArchive && before != FileId() && before != archive_)
      host_.warn(directory + ": was replaced or emptied; the backups continue with what is there now");
    return {};
  }

  BackupHost& host_;
  const Step step_;
  const BackupSettings& settings_;
  StepRecorder& recorder_;
  RestoreTest restore_;
  const Retention first_retention_;
  std::chrono::seconds retry_pause_ = kStepPause;
  std::optional<std::uint64_t> last_save_;  // at the last call of prune()
  FileId archive_;
  DamageNotes tested_damage_;
};

}  // namespace

ReportInput read_report_input(BackupHost& host, const BackupSettings& settings) {
  const auto member = host.member(settings.data_dir);
  return {.settings = settings,
          .service = member->service_record(),
          .archivers = member->reports(member->identity().value_or(raft::Identity()).cluster),
          .expects_service = true};
}

std::vector<std::unique_ptr<Runner::Job>> start_steps(BackupHost& host, const BackupSettings& settings,
                                                      StepRecorder& recorder, const RestoreTest& restore) {
  // The longer retention of a trial is only in the settings.
  const Retention first = first_retention(
      host, settings,
      settings.keeps_all ? kUndecidedKeepDays : std::max(settings.keep_days, recorder.record().keep_days));
  std::vector<std::unique_ptr<Runner::Job>> jobs;
  const auto start = [&](Step step, StepRunner::Attempt (StepRunner::*attempt)()) {
    jobs.push_back(host.start(std::bind_front(
        &StepRunner::repeat, StepRunner(host, step, settings, recorder, restore, first), attempt)));
  };
  start(Step::kArchive, &StepRunner::archive);
  start(Step::kSave, &StepRunner::save);
  start(Step::kPrune, &StepRunner::prune);
  if (!settings.remote.empty()) start(Step::kUpload, &StepRunner::upload);
  start(Step::kTest, &StepRunner::test);
  return jobs;
}

bool await_last_writes(BackupHost& host, const BackupSettings& settings, StepRecorder& recorder,
                       const std::function<bool()>& heartbeat) {
  recorder.begin_stop();
  const std::uint64_t asked = host.wall_time();
  for (const Runner::Instant deadline = host.now() + kStopTimeMax; host.now() < deadline;) {
    host.sleep_for(kStepPause);
    const bool is_member_gone = heartbeat();
    const Report report = judge(read_report_input(host, settings), host.wall_time());
    const std::uint64_t archived = report.archive.value_or(0);
    // A member that has stopped too confirms nothing more, so the remote only has to reach the archive.
    const std::uint64_t needed = is_member_gone ? std::min(asked, archived) : asked;
    if (archived >= needed && report.remote.value_or(needed) >= needed) return true;
  }
  return false;
}

}  // namespace tools
