#include "tools/backups/service/steps/archiver.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>

#include "libkv/backup/remote_plan.h"
#include "tools/backups/service/steps/log_copier.h"
#include "tools/backups/service/steps/upload_progress.h"
#include "tools/common/output/text.h"

namespace tools {

using namespace kv::backup;

namespace {

/// How often the log is read. This is also how many seconds of writes are lost together with the machine.
constexpr std::chrono::seconds kArchiveInterval{1};
/// Without --follow: how long to wait until a member shows that it runs, and then for its newest entries.
constexpr std::chrono::milliseconds kMemberStartLimit{500};
constexpr std::chrono::seconds kMemberLimit{3};
/// If a confirmed entry has not appeared after this many reads, a snapshot may have replaced the log.
constexpr int kStalledReadsMax = 5;
/// Confirmations that may have been asked for before the start: the one in the file, and one under way.
constexpr std::uint64_t kEarlierAnswersMax = 2;

/// Tells the member and the readers of an archive up to when it is complete. Thread: one.
class Archiver {
 public:
  Archiver(ArchiveLink& link, SourceLog& log, const Supervision& supervision)
      : link_(link), supervision_(supervision), copier_(link, log, [this] { report_if_due(); }) {}

  Outcome<void> open() {
    TRY(copier_.open());
    const Catalog backups = link_.folder->read_backups();
    const Backup* const newest = newest_backup(backups, link_.history);
    known_ = std::max(copier_.first_end(), newest == nullptr ? raft::Index() : newest->index);
    return {};
  }

  Outcome<void> run_once() {
    const auto confirmed = link_.member->confirm(kMemberStartLimit, kMemberLimit);
    const auto deadline = host_.now() + kMemberLimit;
    if (confirmed) TRY(check_not_behind(*confirmed));
    TRY(copier_.copy());
    // The member stores its commit index with a delay.
    while (confirmed && !record(*confirmed) && host_.now() < deadline) {
      host_.sleep_for(std::chrono::milliseconds(kArchiveInterval) / 4);
      TRY(copier_.copy());
    }
    if (confirmed && raft::Index(confirmed->index) > copier_.last_seen()) {
      host_.warn("the entries up to " + std::to_string(confirmed->index) +
                 " are committed, but the log of this member does not show that yet; its disk may be slow");
    }
    host_.print_result(link_.places.archive + ": " + std::to_string(copier_.count()) +
                       " new entries of cluster " + id_text(link_.identity.cluster) + ", up to entry " +
                       std::to_string(copier_.last().value()));
    const auto& gaps = copier_.gaps();
    if (gaps.empty() && link_.archive->clusters().size() < 2 && link_.history.branch == 1) return {};
    const auto base = ensure_base_backup(host_, link_.places, copier_.last());
    if (!base) host_.warn(base.error().text);
    if (gaps.empty()) return {};
    return refuse(kExitLimit, describe_gaps(gaps) + (base ? "; use the one in the archive, or" : ";") +
                                  " make one now: kvctl snapshot save FILE");
  }

  Outcome<void> follow() {
    report();
    BaseBackups backups(host_, link_.places);
    for (;; host_.sleep_for(kArchiveInterval)) {
      TRY(supervision_.may_run());
      TRY(copier_.copy());
      round_ = {};
      TRY(record_confirmations());  // may find a gap
      has_base_ = backups.poll(*link_.archive, copier_.last(), copier_.skips());
      if (round_) round_ = backups.last_attempt();
      TRY(link_.check());
      report();
      supervision_.finished_round(round_);
      warn_once(link_.member->ask_for_confirmation());
    }
  }

 private:
  /// `confirmed` must have been asked for after the start, so it includes all that was committed by then.
  Outcome<void> check_not_behind(const kv::Confirmation& confirmed) {
    return has_gone_back({.index = known_}, raft::Index(confirmed.index)) ? link_.begin_next_history()
                                                                          : Outcome<void>();
  }

  /// Notes in the archive up to when it is complete. Returns false if it lacks the entries.
  bool record(const kv::Confirmation& confirmed) {
    if (raft::Index(confirmed.index) > copier_.last_seen()) return false;
    const std::uint64_t now = host_.wall_time();
    if (confirmed.time > now) return true;  // the clock has been set back
    if (confirmed.time <= confirmed_until_ && confirmed_until_ <= now) return true;
    const Outcome<void> written = link_.archive->write_confirmation(link_.identity.member, confirmed);
    if (written) confirmed_until_ = confirmed.time;
    if (!written) round_ = written;
    return true;
  }

  Outcome<void> record_confirmations() {
    if (awaited_ && record(*awaited_)) awaited_.reset();
    if (awaited_ && ++stalled_reads_ % kStalledReadsMax == 0) TRY(copier_.look_for_snapshot());
    const auto newest = link_.member->last_confirmation();
    if (!newest || newest->cluster != link_.identity.cluster) return {};
    if (std::exchange(last_answer_, newest->time) != newest->time && ++answers_ > kEarlierAnswersMax)
      TRY(check_not_behind(*newest));
    if (!record(*newest) && !awaited_) {
      awaited_ = newest;
      stalled_reads_ = 0;
    }
    return {};
  }

  void report() {
    next_report_ = host_.now() + kArchiveInterval;
    warn_once(link_.report({.cluster = link_.identity.cluster,
                            .archived = copier_.last().value(),
                            .complete_until = has_base_ ? confirmed_until_ : 0,
                            .uploaded_until = uploaded_until(host_, link_.folder->root(), link_.history,
                                                             supervision_.settings())}));
  }

  /// Copying a long log takes more than one interval, so the member gets reports meanwhile.
  void report_if_due() {
    if (host_.now() < next_report_) return;
    report();
    supervision_.finished_round(round_);
  }

  void warn_once(const Outcome<void>& told) {
    if (told || std::exchange(has_warned_, true)) return;
    host_.warn(told.error().text + "; so the server does not keep its log for this archive");
  }

  ArchiveLink& link_;
  BackupHost& host_ = link_.host;
  const Supervision& supervision_;
  LogCopier copier_;
  raft::Index known_;              // the last entry in the archive or in a backup, at the start
  std::uint64_t last_answer_ = 0;  // the time of the member's newest confirmation
  std::uint64_t answers_ = 0;
  std::optional<kv::Confirmation> awaited_;  // a confirmation whose entries are not archived yet
  int stalled_reads_ = 0;
  std::uint64_t confirmed_until_ = 0;
  Outcome<void> round_;  // a failure that does not stop the copying
  Runner::Instant next_report_ = Runner::Instant::max();
  bool has_base_ = false;
  bool has_warned_ = false;
};

}  // namespace

Outcome<void> archive_log(BackupHost& host, const ArchiveJob& job, const Supervision& supervision) {
  const auto member = host.member(job.data_dir);
  TRY_ASSIGN(const raft::Identity identity, member->identity());
  for (;; host.sleep_for(kArchiveInterval)) {
    TRY(supervision.may_run());
    TRY_ASSIGN(const auto log, member->open_log(job.log));
    TRY(host.archive(job.archive, identity.cluster)->create());
    ArchiveLink link(host, {.data_dir = job.data_dir, .archive = job.archive, .cluster = identity.cluster},
                     identity, job.id);
    Archiver archiver(link, *log, supervision);
    Outcome<void> done = archiver.open();
    if (done) done = job.follows ? archiver.follow() : archiver.run_once();
    if (!link.is_outdated()) return done;
  }
}

Outcome<void> announce_archive(BackupHost& host, const BackupSettings& settings) {
  const auto member = host.member(settings.data_dir);
  TRY_ASSIGN(const raft::Identity identity, member->identity());
  const kv::ArchiverReports earlier = member->reports(identity.cluster);
  kv::ArchiverReport report{.cluster = identity.cluster,
                            .archived = kv::archived_by_all(earlier).value_or(0)};
  if (!settings.remote.empty()) report.uploaded_until = 0;
  TRY(member->write_report(archive_id(settings), report));
  for (const auto& [id, other] : earlier) {
    if (id != archive_id(settings)) host.notes().remove(kv::archiver_report_path(member->home(), id));
  }
  return {};
}

}  // namespace tools
