#include "tools/backups/service/steps/log_copier.h"

#include <iterator>

#include "libkv/backup/remote_plan.h"
#include "libraft/base/check.h"
#include "tools/common/output/timestamp.h"

namespace tools {

using namespace kv::backup;

std::string describe_gaps(const std::vector<IndexSet::Range>& gaps) {
  std::string text;
  for (const auto& [first, last] : gaps) {
    text += (text.empty() ? "entries " : ", ") + std::to_string(first.value()) + " to " +
            std::to_string(last.value());
  }
  return text + ": deleted by the server before they could be archived; later states need a new backup";
}

/// The member compares the times of its revisions, which stay ahead after a restore. So its notes only count
/// if an entry has that time.
void ClockFaultFinder::add(const raft::Entry& entry) {
  newest_time_ = time_of(entry);
  if (const auto fault = clock_.add(entry.term, time_of(entry))) found_.push_back(*fault);
  const auto is_shown = [&](const ClockFault& one) {
    return one.cluster == link_.identity.cluster && one.until == time_of(entry);
  };
  std::ranges::copy_if(of_member_, std::back_inserter(found_), is_shown);
  std::erase_if(of_member_, is_shown);
}

Outcome<void> ClockFaultFinder::write_notes() {
  if (const auto fault = clock_.compare(newest_time_, Time(link_.host.wall_time()))) found_.push_back(*fault);
  for (const ClockFault& fault : std::exchange(found_, {})) {
    if (std::exchange(warned_, fault.seen) != fault.seen) {
      link_.host.warn("a clock is or was wrong, so the states from " + format_time(fault.seen) + " to " +
                      format_time(fault.until) + " can only be restored by their revisions");
    }
    TRY(link_.archive->write_clock_fault(fault));
  }
  return {};
}

Outcome<void> LogCopier::open() {
  if (link_.folder->is_half_set_aside(link_.history)) return link_.begin_next_history();
  const Mark base = log_.first_base();
  TRY_ASSIGN(ClusterArchive::Survey survey, link_.archive->survey(base.index));
  if (!survey.segments.empty()) find_first_missing(std::move(survey));
  if (has_gone_back({.last = end_}, std::nullopt, base)) return link_.begin_next_history();
  return keep_confirmation_before(base.index);
}

Outcome<void> LogCopier::copy() {
  TRY(link_.check());
  Outcome<void> polled = log_.poll([this](const raft::Entry& entry) { add(entry); });
  flush();
  TRY(written_);
  TRY(compare_with_archive());
  TRY(clock_faults_.write_notes());
  return polled;
}

Outcome<void> LogCopier::look_for_snapshot() {
  TRY_ASSIGN(const raft::Index base, log_.read_base());
  if (base > last_) skip_to(base);
  seen_ = std::max(seen_, base);
  return written_;
}

/// If this member's log still has entries that the archive lacks or has in a damaged file, they are copied.
void LogCopier::find_first_missing(ClusterArchive::Survey survey) {
  const raft::Index begin = std::max(log_.first_base().index, survey.segments.front().id.first.previous());
  const IndexSet intact(survey.pieces);
  end_ = last_mark(survey.pieces);
  for (const StoredSegment& segment : survey.segments) {
    // If the first entry of a segment of this member is lost, the whole segment is written again.
    const raft::Index before = segment.id.first.previous();
    if (segment.id.member == link_.identity.member && before >= begin && intact.reach(before) == before)
      std::erase_if(survey.pieces, [&](const Piece& piece) { return piece.path == segment.path; });
  }
  archived_ = IndexSet(survey.pieces);
  if (archived_.last() > raft::Index()) last_ = std::min(archived_.last(), archived_.reach(begin));
}

void LogCopier::add(const raft::Entry& entry) {
  const raft::Index index = entry.index;
  seen_ = index;
  clock_faults_.add(entry);
  if (index <= end_.index) uncompared_ = entry;
  if (!written_ || index <= last_) return;
  if (index != last_ + run_.size() + 1) skip_to(index - 1);
  if (archived_.reach(index - 1) >= index) {
    flush();
    last_ = index;
    return;
  }
  if (run_bytes_ + entry.bytes().size() > kRunBytes) flush();
  run_bytes_ += entry.bytes().size() + kEntryHeadBytes;
  run_.push_back(entry);
}

void LogCopier::skip_to(raft::Index index) {
  flush();
  if (written_) written_ = keep_confirmation_before(index);
  const raft::Index reached = archived_.reach(last_);
  if (reached < index) ++skips_;
  if (reached < index && (count_ > 0 || archived_.last() > raft::Index())) {
    gaps_.emplace_back(reached + 1, index);
    link_.host.warn(describe_gaps({gaps_.back()}));
  }
  last_ = index;
}

void LogCopier::flush() {
  if (written_ && !run_.empty()) written_ = write_run();
  run_.clear();
  run_bytes_ = 0;
}

Outcome<void> LogCopier::write_run() {
  TRY(link_.check());
  TRY(compare_with_archive());
  TRY(clock_faults_.write_notes());
  // The member deletes its log up to `last_`, so that moves only over entries that are stored, or known gaps.
  RAFT_CHECK(run_.front().index == last_.next() && run_.back().index == last_ + run_.size());
  TRY(link_.archive->append(link_.identity.member, run_));
  count_ += run_.size();
  last_ = run_.back().index;
  after_run_();
  return {};
}

/// Logs that have one entry in common also have all before it.
Outcome<void> LogCopier::compare_with_archive() {
  const std::optional<raft::Entry> entry = std::exchange(uncompared_, std::nullopt);
  const auto mark_at = [this](raft::Index index) { return link_.archive->mark_at(index); };
  if (!entry || !has_gone_back({.last = end_, .mark_at = mark_at}, std::nullopt, mark_of(*entry))) return {};
  return link_.begin_next_history();
}

/// Keeps a copy of the last confirmation if a gap follows it, because it then marks the end of a period.
Outcome<void> LogCopier::keep_confirmation_before(raft::Index index) {
  const auto old = link_.archive->confirmation(link_.identity.member);
  return old && raft::Index(old->index) < index ? link_.archive->write_confirmation(old->time, *old)
                                                : Outcome<void>();
}

}  // namespace tools
