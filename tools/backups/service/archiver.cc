#include "tools/backups/service/archiver.h"

#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cinttypes>
#include <cstdio>
#include <optional>
#include <thread>
#include <utility>
#include <vector>

#include "libkv/backup/archive.h"
#include "libkv/backup/backup_directory.h"
#include "libkv/backup/report.h"
#include "libkv/directory/data_directory.h"
#include "libkv/directory/member_files.h"
#include "libraft/base/durable_file.h"
#include "libraft/base/wall_clock.h"
#include "libraft/disk/disk_env.h"
#include "libraft/log/follower.h"
#include "libraft/log/inspect.h"
#include "tools/backups/confirmation.h"
#include "tools/backups/input.h"
#include "tools/backups/service/base_backups.h"
#include "tools/backups/service/destination.h"
#include "tools/backups/service/upload_progress.h"
#include "tools/common/cli/outcome.h"
#include "tools/common/output/text.h"
#include "tools/common/output/timestamp.h"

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

std::string describe_gaps(const std::vector<raft::EntryRange>& gaps) {
  std::string text;
  for (const auto& [first, last] : gaps) {
    text += (text.empty() ? "entries " : ", ") + std::to_string(first.value()) + " to " +
            std::to_string(last.value());
  }
  return text + ": deleted by the server before they could be archived; later states need a new backup";
}

/// Until an upgrade from an old version is confirmed, the log does not say which entries are committed.
Outcome<void> check_commit_index(const std::string& wal, const raft::InspectedLog& log) {
  constexpr std::uint64_t kFirstEntries = 100;  // a new cluster stores it after a few entries
  const raft::StateRecord& record = log.log.record;
  if (record.sequence == 0 || record.commit || log.log.entries < kFirstEntries) return {};
  return refuse(
      kExitTemporary,
      wal +
          ": cannot be archived before the upgrade of the cluster is confirmed; when all members run "
          "the new version, run: kvctl upgrade confirm");
}

/// Copies the entries that an archive lacks, and tells the member and the readers how far it has got. When
/// the member or the archive are no longer what it has opened, it stops, and a new object has to take over.
class Archiver {
 public:
  Archiver(const ArchiveJob& job, const Supervision& supervision, std::string wal,
           const kv::Identity& identity)
      : places_{.data_dir = job.data_dir, .archive = job.archive, .cluster = identity.cluster},
        id_(job.id),
        supervision_(supervision),
        wal_(std::move(wal)),
        identity_(identity),
        directory_(places_.archive),
        history_(directory_.current(identity.cluster)),
        writer_(places_.archive, identity.cluster, identity.member) {}

  [[nodiscard]] bool is_outdated() const {
    return is_outdated_ || home() != first_home_ || file_id(places_.archive) != first_archive_;
  }

  /// `base` is the entry before the first one of the log.
  Outcome<void> open(raft::Index base) {
    if (directory_.is_half_set_aside(history_)) return begin_next_history();
    seen_ = last_ = base.value();
    const auto archive = Archive::open(places_.archive, identity_.cluster);
    if (archive) {
      TRY(find_first_missing(*archive, base));
    } else if (archive.error().code != raft::ErrorCode::kNotFound) {
      return refuse(archive.error());
    }
    const Catalog backups = directory_.read_backups();
    const Backup* const newest = newest_backup(backups, history_);
    known_ = std::max(end_.index, newest == nullptr ? 0 : newest->index);
    keep_confirmation_before(base.value());
    if (failed_) return refuse(*failed_);
    member_faults_ = list_archive(home()).value_or(ArchiveFiles()).clock_faults;
    log_.emplace(*env_, wal_, base);
    return {};
  }

  Outcome<void> run_once() {
    const auto confirmed = confirm(places_.data_dir, kMemberStartLimit, kMemberLimit);
    const auto deadline = std::chrono::steady_clock::now() + kMemberLimit;
    if (confirmed) TRY(check_not_behind(*confirmed));
    TRY(copy());
    // The member stores its commit index with a delay.
    while (confirmed && !record(*confirmed) && std::chrono::steady_clock::now() < deadline) {
      std::this_thread::sleep_for(std::chrono::milliseconds(kArchiveInterval) / 4);
      TRY(copy());
    }
    std::printf("%s: %" PRIu64 " new entries of cluster %s, up to entry %" PRIu64 "\n",
                places_.archive.c_str(), count_, id_text(identity_.cluster).c_str(), last_);
    if (gaps_.empty() && histories_in(places_.archive).size() < 2 && history_.branch == 1) return {};
    const auto base = ensure_base_backup(places_, last_);
    if (!base) print_warning(base.error().text);
    if (gaps_.empty()) return {};
    return refuse(kExitLimit, describe_gaps(gaps_) + (base ? "; use the one in the archive, or" : ";") +
                                  " make one now: kvctl snapshot save FILE");
  }

  Outcome<void> follow() {
    is_reporting_ = true;
    report();
    BaseBackups backups(places_);
    for (;; std::this_thread::sleep_for(kArchiveInterval)) {
      TRY(supervision_.may_run());
      TRY(copy());
      has_base_ = backups.poll(last_, gaps_.size());
      round_ = backups.last_attempt();
      TRY(record_confirmations());
      TRY(check_identity());
      report();
      supervision_.finished_round(round_);
      warn_once(ask_for_confirmation(places_.data_dir));
    }
  }

 private:
  /// Also what other members have missed, and what is damaged, is copied if this log still has it.
  Outcome<void> find_first_missing(const Archive& archive, raft::Index base) {
    TRY_ASSIGN(auto pieces, archive.pieces(base));
    const std::uint64_t begin = std::max(base, archive.segments().front().id.first.previous()).value();
    const IndexSet intact(pieces);
    end_ = last_mark(pieces);
    for (const StoredSegment& segment : archive.segments()) {
      // An own segment whose first entry is lost is replaced as a whole.
      const std::uint64_t before = segment.id.first.previous().value();
      if (segment.id.member == identity_.member && before >= begin && intact.reach(before) == before)
        std::erase_if(pieces, [&](const Piece& piece) { return piece.path == segment.path; });
    }
    archived_ = IndexSet(pieces);
    if (archived_.last() > 0) last_ = std::min(archived_.last(), archived_.reach(begin));
    return {};
  }

  Outcome<void> copy() {
    // A recovery or a restore can put a new cluster in the place of this one.
    TRY(check_identity());
    const auto polled = log_->poll([this](const raft::Entry& entry) { add(entry); });
    flush();
    if (failed_) return refuse(*failed_);
    TRY(compare_with_archive());
    TRY(note_clock_faults());
    if (!polled) return refuse(polled.error());
    return {};
  }

  [[nodiscard]] Outcome<void> check_identity() {
    TRY_ASSIGN(const auto now, kv::DataDirectory(places_.data_dir).identity());
    if (now != identity_) {
      return refuse(kExitTemporary,
                    places_.data_dir + ": belongs to another cluster now; start the command again");
    }
    TRY(check_readable(places_.archive));
    // An older copy of the data directory has an older report, or none.
    const bool is_replaced = reported_ && file_state(report_path()) != *reported_;
    return is_replaced || is_outdated() || directory_.current(identity_.cluster) != history_
               ? give_up()
               : Outcome<void>();
  }

  Outcome<void> give_up() {
    is_outdated_ = true;
    return refuse(kExitTemporary, places_.archive + ": has to be compared with the member again");
  }

  Outcome<void> begin_next_history() {
    TRY(directory_.set_aside(history_, print_warning));
    return give_up();
  }

  /// Logs that have one entry in common also have all before it.
  Outcome<void> compare_with_archive() {
    const std::optional<raft::Entry> entry = std::exchange(uncompared_, std::nullopt);
    if (!entry) return {};
    const auto archive = Archive::open(places_.archive, identity_.cluster);
    return archive && contradicts(*entry, *archive, end_) ? begin_next_history() : Outcome<void>();
  }

  /// `confirmed` must have been asked for after the start, so it includes all that was committed by then.
  Outcome<void> check_not_behind(const kv::Confirmation& confirmed) {
    return confirmed.index < known_ ? begin_next_history() : Outcome<void>();
  }

  Outcome<void> note_clock_faults() {
    if (const auto fault = clock_.compare(newest_time_, raft::wall_clock_now()))
      found_faults_.push_back(*fault);
    for (const ClockFault& fault : std::exchange(found_faults_, {})) {
      if (std::exchange(warned_fault_, fault.seen) != fault.seen) {
        print_warning("a clock is or was wrong, so the states from " + format_timestamp(fault.seen) + " to " +
                      format_timestamp(fault.until) + " can only be restored by their revisions");
      }
      TRY(note_clock_fault(places_.archive, fault));
    }
    return {};
  }

  /// The member compares the times of its revisions, which stay ahead after a restore. So its notes only
  /// count if an entry has that time.
  void look_for_clock_faults(const raft::Entry& entry) {
    newest_time_ = entry.time;
    if (const auto fault = clock_.add(entry.term.value(), entry.time)) found_faults_.push_back(*fault);
    const auto is_shown = [&](const ClockFault& one) {
      return one.cluster == identity_.cluster && one.until == entry.time;
    };
    std::ranges::copy_if(member_faults_, std::back_inserter(found_faults_), is_shown);
    std::erase_if(member_faults_, is_shown);
  }

  void add(const raft::Entry& entry) {
    const std::uint64_t index = entry.index.value();
    seen_ = index;
    look_for_clock_faults(entry);
    if (index <= end_.index) uncompared_ = entry;
    if (failed_ || index <= last_) return;
    if (index != last_ + run_.size() + 1) skip_to(index - 1);
    if (archived_.reach(index - 1) >= index) {
      flush();
      last_ = index;
      return;
    }
    if (bytes_ + entry.bytes().size() > kRunBytes) flush();
    bytes_ += entry.bytes().size() + kEntryHeadBytes;
    run_.push_back(entry);
  }

  /// If a gap follows it, the last confirmation is the end of a period, and must not be replaced.
  void keep_confirmation_before(std::uint64_t index) {
    const std::string path = confirmation_path(places_.archive, identity_.cluster, identity_.member);
    const auto old = kv::read_confirmation(path);
    if (!old || old->index >= index) return;
    const auto kept =
        kv::write_confirmation(confirmation_path(places_.archive, old->cluster, old->time), *old);
    if (!kept && !failed_) failed_ = failure_of(kept.error());
  }

  /// The log no longer has the entries up to `index`.
  void skip_to(std::uint64_t index) {
    flush();
    keep_confirmation_before(index);
    const std::uint64_t reached = archived_.reach(last_);
    if (reached < index && (count_ > 0 || archived_.last() > 0)) {
      gaps_.push_back({raft::Index(reached + 1), raft::Index(index)});
      print_warning(describe_gaps({gaps_.back()}));
    }
    last_ = index;
  }

  /// The first error is kept, and ends the command.
  void flush() {
    if (run_.empty() || failed_) return;
    Outcome<void> checked = check_identity();
    if (checked) checked = compare_with_archive();
    if (checked) checked = note_clock_faults();
    if (!checked) {
      failed_ = checked.error();
    } else if (const auto written = writer_.write(run_); !written) {
      failed_ = failure_of(written.error());
    } else {
      count_ += run_.size();
      last_ = run_.back().index.value();
      if (is_reporting_ && std::chrono::steady_clock::now() >= next_report_) {
        report();
        supervision_.finished_round(round_);
      }
    }
    run_.clear();
    bytes_ = 0;
  }

  /// Notes in the archive up to when it is complete. Returns false if it lacks the entries.
  bool record(const kv::Confirmation& confirmed) {
    if (confirmed.index > std::min(last_, seen_)) return false;
    const std::uint64_t now = raft::wall_clock_now();
    if (confirmed.time > now) return true;  // the clock has been set back
    if (confirmed.time <= confirmed_until_ && confirmed_until_ <= now) return true;
    const auto written = kv::write_confirmation(
        confirmation_path(places_.archive, identity_.cluster, identity_.member), confirmed);
    if (written) confirmed_until_ = confirmed.time;
    if (!written) round_ = refuse(written.error());
    return true;
  }

  Outcome<void> record_confirmations() {
    if (awaited_ && record(*awaited_)) awaited_.reset();
    if (awaited_ && ++stalled_reads_ % kStalledReadsMax == 0) {
      TRY_ASSIGN(const raft::InspectedLog inspected, raft::inspect_log(*env_, wal_, {}));
      const std::uint64_t base = inspected.log.state.base.index.value();
      if (base > last_) skip_to(base);
      seen_ = std::max(seen_, base);
    }
    const auto newest = kv::read_confirmation(home() + kv::kConfirmationFile);
    if (!newest || newest->cluster != identity_.cluster) return {};
    if (std::exchange(last_answer_, newest->time) != newest->time && ++answers_ > kEarlierAnswersMax)
      TRY(check_not_behind(*newest));
    if (!record(*newest) && !awaited_) {
      awaited_ = newest;
      stalled_reads_ = 0;
    }
    return {};
  }

  void report() {
    next_report_ = std::chrono::steady_clock::now() + kArchiveInterval;
    const auto written = kv::write_archiver_report(
        report_path(), {.cluster = identity_.cluster,
                        .archived = last_,
                        .complete_until = has_base_ ? confirmed_until_ : 0,
                        .uploaded_until = uploaded_until(directory_, history_, supervision_.settings())});
    reported_ = written ? std::optional(file_state(report_path())) : std::nullopt;
    if (!written) warn_once(refuse(written.error()));
  }

  [[nodiscard]] std::string home() const { return kv::DataDirectory(places_.data_dir).home(); }
  [[nodiscard]] std::string report_path() const { return kv::archiver_report_path(home(), id_); }

  void warn_once(const Outcome<void>& told) {
    if (told || std::exchange(has_warned_, true)) return;
    print_warning(told.error().text + "; so the server does not keep its log for this archive");
  }

  const ArchivePlaces places_;
  const std::uint64_t id_;
  const Supervision& supervision_;
  const FileId first_archive_ = file_id(places_.archive);
  const std::string first_home_ = home();  // a migration changes it, and the place of the log
  const std::string wal_;
  const kv::Identity identity_;
  const BackupDirectory directory_;
  const History history_;
  const std::unique_ptr<leveldb::Env> env_ = raft::make_posix_env({});
  std::optional<raft::LogFollower> log_;
  ArchiveWriter writer_;
  IndexSet archived_;              // at the start
  Mark end_;                       // of the archive, at the start
  std::uint64_t known_ = 0;        // the last entry in the archive or in a backup, at the start
  std::uint64_t last_answer_ = 0;  // the time of the member's newest confirmation
  std::uint64_t answers_ = 0;
  std::optional<raft::Entry> uncompared_;  // the newest entry of the member that the archive may have
  std::optional<FileState> reported_;
  ClockWatch clock_{identity_.cluster};
  std::uint64_t newest_time_ = 0;          // of the entry seen_
  std::vector<ClockFault> member_faults_;  // that no entry has shown yet
  std::vector<ClockFault> found_faults_;   // that are not in the archive yet
  std::uint64_t warned_fault_ = 0;         // when it was seen
  std::uint64_t seen_ = 0;                 // the last entry of the member
  std::uint64_t last_ = 0;                 // the entries up to here are archived or lost; run_ follows
  std::vector<raft::Entry> run_;
  std::size_t bytes_ = 0;
  std::uint64_t count_ = 0;
  std::vector<raft::EntryRange> gaps_;
  std::optional<Failure> failed_;
  std::optional<kv::Confirmation> awaited_;  // whose entries are not archived yet
  int stalled_reads_ = 0;
  std::uint64_t confirmed_until_ = 0;
  Outcome<void> round_;  // a failure that does not stop the copying
  std::chrono::steady_clock::time_point next_report_;
  bool has_base_ = false;
  bool is_reporting_ = false;
  bool has_warned_ = false;
  bool is_outdated_ = false;
};

}  // namespace

Outcome<void> archive_log(const ArchiveJob& job, const Supervision& supervision) {
  TRY_ASSIGN(const auto identity, kv::DataDirectory(job.data_dir).identity());
  for (;; std::this_thread::sleep_for(kArchiveInterval)) {
    TRY(supervision.may_run());
    const kv::DataDirectory found = kv::DataDirectory::find(job.data_dir);
    const std::string wal = job.log.empty() ? found.log() : job.log;
    TRY(check_readable(wal));
    TRY_ASSIGN(const kv::Survey survey, kv::MemberFiles({found.root(), wal}).survey());
    if (const auto fault = raft::find_foreign_log(survey.parts))
      return refuse(kExitData, kv::explain(*fault, survey).fault.text());
    TRY_ASSIGN(const raft::InspectedLog log, raft::inspect_log(*raft::make_posix_env({}), wal, {}));
    TRY(check_commit_index(wal, log));
    TRY(raft::create_directories_durably(job.archive));
    Archiver archiver(job, supervision, wal, identity);
    Outcome<void> done = archiver.open(log.log.state.base.index);
    if (done) done = job.follows ? archiver.follow() : archiver.run_once();
    if (!archiver.is_outdated()) return done;
  }
}

Outcome<void> announce_archive(const BackupSettings& settings) {
  const kv::DataDirectory member(settings.data_dir);
  TRY_ASSIGN(const auto identity, member.identity());
  const kv::ArchiverReports earlier = kv::read_archiver_reports(member.home(), identity.cluster);
  kv::ArchiverReport report{.cluster = identity.cluster,
                            .archived = kv::archived_by_all(earlier).value_or(0)};
  if (!settings.remote.empty()) report.uploaded_until = 0;
  TRY(kv::write_archiver_report(kv::archiver_report_path(member.home(), archive_id(settings)), report));
  for (const auto& [id, other] : earlier) {
    if (id != archive_id(settings)) ::unlink(kv::archiver_report_path(member.home(), id).c_str());
  }
  return {};
}

}  // namespace tools
