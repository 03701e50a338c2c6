#include "libkv/backup/report.h"

#include <algorithm>
#include <utility>

#include "libraft/base/checksum.h"

namespace kv::backup {
namespace {

/// The service writes its record every second. A restart takes less than this.
constexpr std::uint64_t kServiceSilenceMax = 30'000;
/// The default of --max-loss with an archive, and with only a backup every day.
constexpr std::chrono::milliseconds kLossWithArchive = std::chrono::minutes(1);
constexpr std::chrono::milliseconds kLossWithoutArchive = std::chrono::hours(26);

/// A time in the future proves nothing.
std::uint64_t unless_future(std::uint64_t time, std::uint64_t now) {
  return time <= now + kClockSlack ? time : 0;
}

StepState judge_step(const StepRecord& step, std::uint64_t now) {
  if (step.deadline != 0 && now > step.deadline) return StepState::kHung;
  if (!step.error.empty()) return StepState::kFailed;
  if (step.due != 0 && now > step.due) return StepState::kOverdue;
  return step.succeeded == 0 ? StepState::kPending : StepState::kOk;
}

std::vector<StepReport> judge_service(const ServiceRecord& service, bool has_these_settings,
                                      std::chrono::milliseconds max_loss, std::uint64_t now) {
  const bool runs = unless_future(service.written, now) +
                        std::min(kServiceSilenceMax, static_cast<std::uint64_t>(max_loss.count())) >=
                    now;
  std::vector<StepReport> steps = {
      {Step::kService, runs ? StepState::kOk : StepState::kStopped, service.written, ""}};
  if (!runs) return steps;
  for (const auto& [step, record] : service.steps) {
    if (has_these_settings || step == Step::kSettings)
      steps.push_back({step, judge_step(record, now), record.succeeded, record.error});
  }
  return steps;
}

Report judge_archivers(const ArchiverReports& archivers) {
  Report report;
  for (const auto& [id, one] : archivers) {
    report.archive = std::min(report.archive.value_or(one.complete_until), one.complete_until);
    if (one.uploaded_until)
      report.remote = std::min(report.remote.value_or(*one.uploaded_until), *one.uploaded_until);
  }
  return report;
}

}  // namespace

std::uint64_t archive_id(const Settings& settings) {
  return raft::checksum(settings.archive());
}

std::uint64_t remote_id(const Settings& settings) {
  return settings.remote.empty() ? 0 : raft::checksum(settings.remote + "\n" + settings.encrypt_to) | 1U;
}

Report judge(const ReportInput& input, std::uint64_t now) {
  const auto& [settings, service, archivers, expects_service] = input;
  if (settings && settings->is_off()) {
    ArchiverReports by_hand = archivers;
    if (service) by_hand.erase(service->archive);
    return judge_archivers(by_hand);
  }
  const bool is_asked_for = settings && (expects_service || settings->asks_for_backups());
  if (!is_asked_for && !service) return judge_archivers(archivers);

  // A service goes on with its last valid settings.
  const bool by_settings = is_asked_for && (settings->errors.empty() || !service);
  const std::uint64_t archive = by_settings ? archive_id(*settings) : service->archive;
  const std::uint64_t remote = by_settings ? remote_id(*settings) : service->remote;
  const bool is_applied = !service || (service->archive == archive && service->remote == remote);
  const ArchiverReport proven = archivers.contains(archive) ? archivers.at(archive) : ArchiverReport();

  Report report;
  report.max_loss = by_settings ? settings->max_loss : std::chrono::milliseconds(service->max_loss);
  report.archive = unless_future(proven.complete_until, now);
  if (remote != 0) report.remote = is_applied ? unless_future(proven.uploaded_until.value_or(0), now) : 0;
  if (service) {
    report.steps = judge_service(*service, is_applied, report.max_loss, now);
  } else if (!archivers.contains(archive)) {
    report.steps.push_back({Step::kService, StepState::kNeverStarted, 0, ""});
  }
  if (settings && !settings->errors.empty()) {
    std::erase_if(report.steps, [](const StepReport& one) { return one.step == Step::kSettings; });
    report.steps.push_back({Step::kSettings, StepState::kFailed, 0, settings->errors.front()});
  }
  std::ranges::sort(report.steps, {}, &StepReport::step);
  return report;
}

StatusVerdict decide_status(const StatusFacts& facts, std::uint64_t now) {
  const Catalog& catalog = facts.catalog;
  const auto age = [](std::uint64_t time, std::uint64_t at) {
    return std::chrono::milliseconds(at - std::min(at, time));
  };
  StatusVerdict verdict{.report = facts.service ? judge(*facts.service, now) : Report()};
  Report& report = verdict.report;
  report.max_loss = facts.max_loss.value_or(catalog.pieces.empty() ? kLossWithoutArchive : kLossWithArchive);
  const bool is_chosen = check_chosen(catalog, facts.history).has_value();
  if (report.archive && !is_chosen) report.archive = 0;

  if (const auto period = newest_period(catalog, facts.history)) {
    if (period->until != Time()) verdict.loss = age(period->until.value(), facts.began);
    if (facts.committed && period->last >= *facts.committed) verdict.loss = std::chrono::milliseconds(0);
    // Without an archiver, the time of the upload stands still although nothing is missing.
    if (const std::uint64_t sent = facts.uploaded_until.value_or(0); sent != 0 && catalog.is_past(Time(sent)))
      verdict.remote_loss = Time(sent) >= period->until ? verdict.loss : age(sent, facts.began);
  }
  // The directory may be gone, and with it the note about the remote.
  if (!verdict.loss && facts.uploaded_until && report.remote > 0U)
    verdict.remote_loss = age(*report.remote, now);

  // Single commands are started one after the other, so a new REMOTE has some time to get its uploader.
  const bool awaits_uploader =
      facts.remote_added && *facts.remote_added <= facts.began &&
      age(*facts.remote_added, facts.began) < std::min(report.max_loss, kLossWithArchive);
  const auto is_too_much = [&](const auto& loss) { return !loss || *loss > report.max_loss; };
  const auto is_unproven = [&](const auto& until) { return until && !report.is_current(*until, now); };
  if (!is_chosen) {
    verdict.problem = StatusProblem::kNotChosen;
  } else if (catalog.backups.empty()) {
    verdict.problem = StatusProblem::kNoBackup;
  } else if (is_too_much(verdict.loss)) {
    verdict.problem = StatusProblem::kBehind;
  } else if (facts.uploaded_until && !awaits_uploader && is_too_much(verdict.remote_loss)) {
    verdict.problem = StatusProblem::kRemoteBehind;
  } else if (is_unproven(report.archive) || is_unproven(report.remote) ||
             std::ranges::any_of(report.steps, &StepReport::is_problem)) {
    verdict.problem = StatusProblem::kService;
  }
  return verdict;
}

}  // namespace kv::backup
