#include "tools/backups/service/steps/step_recorder.h"

#include "tools/common/output/text.h"

namespace tools {

using namespace kv::backup;

namespace {

constexpr std::chrono::minutes kRepeatWarningAfter{1};

std::uint64_t time_after(std::uint64_t time, std::chrono::milliseconds duration) {
  return time + static_cast<std::uint64_t>(duration.count());
}

}  // namespace

StepRecorder::StepRecorder(BackupHost& host, const BackupSettings& settings, std::uint64_t keep_days,
                           const std::optional<ServiceRecord>& earlier)
    : host_(host),
      step_timeout_(settings.step_timeout),
      overdue_after_{{Step::kSave, settings.backup_interval + settings.step_timeout},
                     {Step::kTest, settings.test_interval + settings.step_timeout}},
      record_{.archive = archive_id(settings),
              .remote = remote_id(settings),
              .max_loss = static_cast<std::uint64_t>(settings.max_loss.count()),
              .keep_days = keep_days} {
  if (earlier && earlier->remote == record_.remote) record_.remote_mount = earlier->remote_mount;
  if (earlier && earlier->archive == record_.archive) {
    record_.mount = earlier->mount;
    if (earlier->remote == record_.remote) record_.steps = earlier->steps;
  }
  for (const Step step :
       {Step::kSettings, Step::kArchive, Step::kSave, Step::kPrune, Step::kUpload, Step::kTest})
    record_.steps[step].deadline = 0;
  if (settings.remote.empty()) record_.steps.erase(Step::kUpload);
  for (const auto& [step, duration] : overdue_after_) {
    StepRecord& one = record_.steps[step];
    if (one.succeeded != 0) one.due = time_after(one.succeeded, duration);
    if (one.due == 0) one.due = time_after(host_.wall_time(), settings.step_timeout);
  }
}

void StepRecorder::begin(Step step, std::chrono::milliseconds limit) {
  const std::lock_guard lock(mutex_);
  record_.steps[step].deadline = time_after(host_.wall_time(), limit);
}

void StepRecorder::skip(Step step) {
  const std::lock_guard lock(mutex_);
  record_.steps[step].deadline = 0;
}

void StepRecorder::finish(Step step, const Outcome<void>& result, std::uint64_t time) {
  const std::string name(step_name(step));
  const std::lock_guard lock(mutex_);
  StepRecord& one = record_.steps[step];
  last_failures_.erase(step);
  if (result) {
    if (next_warning_.erase(step) != 0) host_.inform(name + ": works again");
    one = {.succeeded = time,
           .due = overdue_after_.contains(step) ? time_after(time, overdue_after_.at(step)) : 0};
    return;
  }
  last_failures_[step] = result.error();
  one.deadline = 0;
  one.error = result.error().text.empty() ? "has failed" : result.error().text;
  if (!first_failure_) first_failure_ = Failure{result.error().exit, name + ": " + one.error};
  if (const auto now = host_.now(); now >= next_warning_[step]) {
    next_warning_[step] = now + kRepeatWarningAfter;
    host_.warn(name + ": " + printable_text(one.error));
  }
}

std::optional<Step> StepRecorder::cancel_hung() {
  const ServiceRecord now = record();
  for (const auto& [step, one] : now.steps) {
    if (one.deadline == 0 || now.written <= time_after(one.deadline, step_timeout_)) continue;
    finish(step, refuse(kExitTimeout, "was cancelled; if it needs more time, raise STEP_TIMEOUT"), 0);
    return step;
  }
  return std::nullopt;
}

void StepRecorder::begin_stop() {
  const std::lock_guard lock(mutex_);
  is_stopping_ = true;
}

void StepRecorder::set_mount(const std::string& mount) {
  const std::lock_guard lock(mutex_);
  record_.mount = mount;
}

void StepRecorder::set_remote_mount(const std::string& mount) {
  const std::lock_guard lock(mutex_);
  record_.remote_mount = mount;
}

ServiceRecord StepRecorder::record() const {
  const std::lock_guard lock(mutex_);
  ServiceRecord record = record_;
  record.written = host_.wall_time();
  return record;
}

std::optional<Failure> StepRecorder::first_failure() const {
  const std::lock_guard lock(mutex_);
  return first_failure_;
}

Failure StepRecorder::last_failure(Step step) const {
  const std::lock_guard lock(mutex_);
  return last_failures_.contains(step) ? last_failures_.at(step) : Failure();
}

bool StepRecorder::is_stopping() const {
  const std::lock_guard lock(mutex_);
  return is_stopping_;
}

}  // namespace tools
