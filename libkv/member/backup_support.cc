#include "libkv/member/backup_support.h"

#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <limits>
#include <memory>
#include <utility>
#include <vector>

#include "libkv/backup/archive.h"
#include "libkv/directory/backup_notes.h"
#include "libraft/base/detached.h"
#include "libraft/base/log_event.h"
#include "libraft/base/wall_clock.h"

namespace kv::member {
namespace {

/// The notes are not read more often than this.
constexpr std::chrono::milliseconds kNotesInterval{100};
/// The steps of a service become overdue without a change of any note.
constexpr std::chrono::seconds kStepsInterval{1};
/// Reading the time of the newest revision takes several accesses to the disk, so long ones are made rarer.
constexpr std::chrono::seconds kClockCheckInterval{1};
constexpr int kPausePerClockCheckTime = 100;
/// An archiver that has stopped must neither fill the disk nor delay the next start for long.
constexpr std::uint64_t kRetainedBytesMax = 1U << 30U;

}  // namespace

BackupSupport::BackupSupport(DataDirectory directory, std::uint64_t cluster, raft::LogSink log)
    : directory_(std::move(directory)),
      log_(std::move(log)),
      cluster_(cluster),
      clock_(cluster),
      archived_(archived_by_all(read_archiver_reports(directory_.home(), cluster_))),
      retained_bytes_max_(kRetainedBytesMax) {}

BackupSupport::Clock::time_point BackupSupport::update(KvServer& server, api::Metrics& metrics,
                                                       Clock::time_point now) {
  if (now < next_update_) return next_update_;
  next_update_ = now + kNotesInterval;
  const std::string home = directory_.home();
  confirm_if_asked(server, home);
  const backup::ReportInput input{.settings = own_settings(),
                                  .service = backup::read_service_record(home),
                                  .archivers = read_archiver_reports(home, cluster_)};
  const backup::Report report = backup::judge(input, raft::wall_clock_now());
  {
    const std::lock_guard lock(mutex_);
    archived_ = report.archive ? archived_by_all(input.archivers) : std::nullopt;
  }
  std::vector<api::BackupStepMetrics> steps;
  steps.reserve(report.steps.size());
  for (const backup::StepReport& one : report.steps)
    steps.push_back({std::string(step_name(one.step)), std::string(state_name(one.state)), one.succeeded});
  metrics.set_backup_service(report.max_loss, steps);
  metrics.set_backups({.archive = report.archive, .remote = report.remote});
  if (read_.valid()) return next_update_;
  return input.service ? now + kStepsInterval : Clock::time_point::max();
}

void BackupSupport::set_disk_space(const raft::DiskSpace& space) {
  const std::lock_guard lock(mutex_);
  retained_bytes_max_ = space.is_low() ? 0 : std::min(kRetainedBytesMax, (space.free - space.low) / 2);
}

std::optional<raft::RetainedEntries> BackupSupport::retained() const {
  const std::lock_guard lock(mutex_);
  if (!archived_) return std::nullopt;
  return raft::RetainedEntries{.after = raft::Index(*archived_), .bytes_max = retained_bytes_max_};
}

/// Only the settings can show that a service is missing which has never started.
std::optional<backup::Settings> BackupSupport::own_settings() const {
  auto settings = backup::read_settings(settings_path_);
  std::error_code ignored;
  if (settings && !std::filesystem::equivalent(settings->data_dir, directory_.root(), ignored))
    settings.reset();
  return settings;
}

void BackupSupport::confirm_if_asked(KvServer& server, const std::string& home) {
  if (read_.valid() && raft::is_ready(read_) && read_.get()) {
    const Confirmation answer{
        .cluster = cluster_, .index = server.status().applied.value(), .time = read_at_};
    check_note(write_confirmation(home + kConfirmationFile, answer));
  }
  if (::unlink((home + kConfirmRequestFile).c_str()) != 0 || read_.valid()) return;
  const auto succeeded = std::make_shared<std::promise<bool>>();
  read_ = succeeded->get_future();
  read_at_ = raft::wall_clock_now();
  server.read([succeeded](const auto& view) { succeeded->set_value(view.has_value()); });
}

/// The archiver may only copy the entries when their times have passed.
void BackupSupport::check_clock(const ReadView& view, Clock::time_point now) {
  if (now < next_clock_check_) return;
  const auto began = Clock::now();
  const auto newest = view.revisions_around(std::numeric_limits<std::uint64_t>::max());
  next_clock_check_ = now + kClockCheckInterval + kPausePerClockCheckTime * (Clock::now() - began);
  if (!newest || !newest->before) return;
  if (const auto fault =
          clock_.compare(backup::Time(newest->before->time), backup::Time(raft::wall_clock_now())))
    unnoted_fault_ = fault;
  if (unnoted_fault_ && check_note(backup::note_clock_fault(directory_.home(), *unnoted_fault_)))
    unnoted_fault_.reset();
}

/// Returns whether a note was written. Logs the first of a series of errors.
bool BackupSupport::check_note(const raft::Result<void>& written) {
  if (!written && !notes_fail_)
    log_event(log_, raft::LogLevel::kError, "marker-write-failed", {{"error", written.error().text()}});
  notes_fail_ = !written;
  return written.has_value();
}

}  // namespace kv::member
