#include "libkv/backup/restore.h"

#include <algorithm>
#include <limits>
#include <utility>
#include <vector>

#include "libkv/backup/archive.h"
#include "libkv/machine/state_machine.h"
#include "libkv/machine/states/complete_state.h"
#include "libkv/machine/states/past_state.h"
#include "libraft/base/escape.h"
#include "libraft/base/timestamp.h"
#include "libraft/base/units.h"
#include "libraft/base/wall_clock.h"

namespace kv::backup {
namespace {

/// At most so many entries are applied at once.
constexpr std::int64_t kBatchEntries = 4096;
/// So many entries before the end of a snapshot are searched for its last write.
constexpr std::uint64_t kComparedEntries = 4096;

std::string number(std::uint64_t value) {
  return std::to_string(value);
}
std::string number(raft::Index index) {
  return number(index.value());
}

/// The state of a snapshot, to which entries can be applied.
struct WorkingState {
  KvStateMachine& machine;
  std::uint64_t cluster = 0;
  raft::EntryId last;  // of the snapshot
};

/// Returns what is missing or damaged in the archive after the entries that were read; empty if nothing is.
std::string describe_problem(const std::string& archive, const ArchiveContent& content) {
  std::string text;
  if (content.after_gap) {
    text = archive + ": entries " + number(content.last.next()) + " to " +
           number(content.after_gap->previous()) + " are missing";
  }
  for (const std::string& damage : content.damage) text += (text.empty() ? "" : "; ") + damage;
  return text;
}

/// Passes the entries after `last` to `visit`. If the archive has the entry `last` itself, it must be the
/// same, and its time is stored in `last_time`.
raft::Result<ArchiveContent> read_after(const Archive& archive, const std::string& directory,
                                        const raft::EntryId& last, const ArchiveVisitor& visit,
                                        Time* last_time = nullptr) {
  std::optional<raft::Term> term;
  RETURN_IF_ERROR(archive.read(last.index.previous(), [&](const raft::Entry& entry) {
    term = entry.term;
    if (last_time != nullptr) *last_time = time_of(entry);
    return false;
  }));
  if (term && *term != last.term) {
    return raft::fail(raft::ErrorCode::kCorruption, directory,
                      "entry " + number(last.index) + " belongs to term " + number(term->value()) +
                          ", but to term " + number(last.term.value()) +
                          " in the snapshot, so they do not fit together");
  }
  return archive.read(last.index, visit);
}

/// What is known about the time of a state, apart from its history. Time() stands for nothing.
struct Evidence {
  Time from;                 // it has no later writes, except those that its history shows
  Time until;                // it has all writes up to this time
  Time next;                 // the time of the entry after it
  bool is_from_log = false;  // `from` is the time of its last entry
  std::vector<ClockFault> clock_faults;
  Time latest{raft::wall_clock_now() + kClockSlack};

  [[nodiscard]] bool is_wrong(Time time) const { return time > latest || is_misdated(clock_faults, time); }
  void add_entry(Time time) {
    if (!is_wrong(time)) until = std::max(until, time);
  }
  void add(const auto& confirmations, const WorkingState& state) {
    for (const auto& one : confirmations) {
      if (one.cluster == state.cluster && raft::Index(one.index) <= state.machine.applied().index &&
          Time(one.time) <= latest)
        until = std::max(until, Time(one.time));
    }
  }
};

/// After a cluster was put back to an older copy of its data, indexes and terms are used again. The time of
/// the last write shows whether a snapshot is from the same log: one of its entries must have it.
raft::Result<void> check_last_write(const Archive& archive, const std::string& directory,
                                    const WorkingState& state, const Evidence& evidence) {
  const StateEnd end = end_of(state.machine);
  const Time written = end.written;
  if (written == Time() || evidence.is_wrong(written)) return {};
  const std::uint64_t last = state.last.index.value();
  const raft::Index first(last - std::min(last - 1, kComparedEntries));
  Time previous;
  bool is_skipped = false;
  RETURN_IF_ERROR(archive.read(
      std::max(first, archive.segments().front().id.first).previous(), [&](const raft::Entry& entry) {
        is_skipped = skips_last_write(end, previous, {.index = entry.index, .time = time_of(entry)});
        previous = time_of(entry);
        return !is_skipped && entry.index.value() <= last;
      }));
  if (!is_skipped) return {};
  return raft::fail(raft::ErrorCode::kCorruption, directory,
                    "has no entry for the last write in the snapshot, of " + format_time(written) +
                        ", so they are from different histories of the cluster; restore the snapshot "
                        "alone, or choose another one");
}

/// A leader whose clock is behind the log repeats the last time. If the term that begins after `last` ends
/// like that, the clock of its leader was ahead. An archive may lack the note about that.
std::optional<ClockFault> fault_in_next_term(const Archive& archive, const raft::EntryId& last, Time time) {
  std::optional<ClockFault> fault;
  std::optional<raft::Entry> previous;
  static_cast<void>(archive.read(last.index, [&](const raft::Entry& entry) {
    if (!previous && entry.term == last.term) return false;
    const bool goes_on = !previous || entry.term == previous->term;
    if (!goes_on && time_of(entry) == time_of(*previous)) fault = {.seen = time, .until = time_of(entry)};
    previous = entry;
    return goes_on;
  }));
  return fault;
}

void warn_of_later_history(const std::string& directory, std::uint64_t cluster, const Observer& observer) {
  const std::vector<std::uint64_t> histories = histories_in(directory);
  if (histories.empty() || histories.back() == cluster) return;
  observer.warning(directory + ": also has the later history of cluster " +
                   raft::format_hex(histories.back()) +
                   ", which does not continue this backup; to list the histories, run: kvsnap status " +
                   raft::shell_word(directory));
}

raft::Result<void> roll_forward(const WorkingState& state, const Target& target, Evidence& evidence,
                                const Observer& observer) {
  ASSIGN_OR_RETURN(const Archive archive, Archive::open(target.archive, state.cluster));
  warn_of_later_history(target.archive, state.cluster, observer);
  std::ranges::copy(archive.clock_faults(), std::back_inserter(evidence.clock_faults));
  RETURN_IF_ERROR(check_last_write(archive, target.archive, state, evidence));
  const auto missing_revisions = [&] {
    return target.revision ? *target.revision - state.machine.view().revision() : INT64_MAX;
  };
  LogApplier applier(state.machine);
  raft::Result<void> applied;
  Time applied_time;         // of the last entry that was applied; 0: unknown
  bool has_stopped = false;  // at the target, before the end of the archive
  const auto visit = [&](const raft::Entry& entry) {
    observer.progress(entry.index.value() - state.last.index.value());
    evidence.add_entry(time_of(entry));
    if (target.time && time_of(entry) > *target.time) {
      evidence.next = time_of(entry);
      has_stopped = true;
      return false;
    }
    applied_time = time_of(entry);
    applier.add(entry);
    // An entry creates at most one revision, so a batch never goes beyond the target.
    const std::uint64_t waiting = entry.index.value() - state.machine.applied().index.value();
    if (std::cmp_greater_equal(waiting, std::min(kBatchEntries, missing_revisions())))
      applied = applier.flush();
    has_stopped = missing_revisions() <= 0;
    return applied && !has_stopped;
  };
  Time snapshot_time;
  ASSIGN_OR_RETURN(ArchiveContent content,
                   read_after(archive, target.archive, state.last, visit, &snapshot_time));
  RETURN_IF_ERROR(applied ? applier.flush() : applied);
  if (target.archive_end > content.last && !content.after_gap && !has_stopped)
    content.after_gap = target.archive_end.next();
  if (evidence.next > target.time.value_or(Time()) + kClockSlack) {
    if (const auto fault = fault_in_next_term(archive, state.machine.applied(), *target.time))
      evidence.clock_faults.push_back(*fault);
  }
  const bool has_moved = state.machine.applied() != state.last;
  const Time last_time = has_moved ? applied_time : snapshot_time;
  evidence.is_from_log = has_moved || (last_time != Time() && last_time <= target.time);
  if (evidence.is_from_log || evidence.from == Time()) evidence.from = last_time;
  evidence.add_entry(snapshot_time);
  evidence.add(archive.confirmations(), state);
  evidence.add(target.confirmations, state);
  const bool is_reached =
      has_stopped || missing_revisions() <= 0 || (target.time && *target.time <= evidence.until);
  const std::string problem = describe_problem(target.archive, content);
  if (content.is_incomplete() && !is_reached) {
    return raft::fail(raft::ErrorCode::kCorruption, "",
                      problem + "; to restore a later state, use a backup that was made after entry " +
                          number(content.after_gap.value_or(content.last.next()).previous()) +
                          "; to restore the last state before it, add --rev " +
                          std::to_string(state.machine.view().revision()));
  }
  if (!problem.empty()) observer.warning(problem);
  observer.notice(target.archive + ": continued from entry " + number(state.last.index) + " to entry " +
                  number(state.machine.applied().index) +
                  (applied_time == Time() ? "" : " of " + format_time(applied_time)) +
                  (has_stopped ? "" : ", the last one"));
  return {};
}

/// Returns the revision at the time of the target if it is not the newest one. Fails unless the recorded
/// times prove which one it is.
raft::Result<std::optional<std::int64_t>> revision_at(const ReadView& view, const Target& target,
                                                      const Evidence& evidence) {
  const Time time = *target.time;
  const auto around = view.revisions_around(time.value());
  if (!around) return raft::fail(*around.error().storage_error);
  // The times in the history are later than those in the log if they were wrong before a restore.
  const bool is_proven = evidence.is_from_log && evidence.from != Time() && time <= evidence.until;
  const Time next = around->after && !is_proven ? Time(around->after->time) : evidence.next;
  const bool is_after_backup = around->after && !evidence.is_from_log && target.backup_time &&
                               next > *target.backup_time + kClockSlack;
  if (evidence.is_wrong(next) || is_after_backup) {
    return raft::fail(
        raft::ErrorCode::kLimit, "",
        "the state at " + format_time(time) + " is not known, because the next change is dated " +
            format_time(next) + ": the clock of a server was wrong; use --rev" +
            (around->before
                 ? "; the last revision before that change is " + std::to_string(around->before->revision)
                 : ""));
  }
  if (is_proven) return std::optional<std::int64_t>();
  if (around->before && around->after) return std::optional(around->before->revision);
  const auto oldest = view.revisions_around(1);
  const auto newest = view.revisions_around(std::numeric_limits<std::uint64_t>::max());
  if (!oldest || !newest) return raft::fail(*(oldest ? newest : oldest).error().storage_error);
  const Time from = oldest->after ? Time(oldest->after->time) : evidence.from;
  const Time until = std::max(evidence.until, Time(newest->before ? newest->before->time : 0));
  const bool has_begun = around->before || (evidence.from != Time() && evidence.from <= time);
  if (!around->after && has_begun && time <= until) return std::optional<std::int64_t>();
  std::string text = "the state at " + format_time(time) + " is not known; ";
  if (from == Time() || until == Time())
    return raft::fail(
        raft::ErrorCode::kLimit, "",
        text + "the backup records no times; use --rev, or restore the newest state without --at");
  text += "the recorded times go from " + format_time(from) + " to " + format_time(until);
  if (time <= until) return raft::fail(raft::ErrorCode::kLimit, "", text + "; use an older backup");
  return raft::fail(raft::ErrorCode::kLimit, "",
                    text + (target.archive.empty() ? "; continue with a log: --archive DIR" : "") +
                        "; without --at, the last of these states is restored");
}

/// Returns the revision to which the state has to go back, or nothing if it is the right one.
raft::Result<std::optional<std::int64_t>> earlier_revision(const KvStateMachine& machine,
                                                           const Target& target, const Evidence& evidence) {
  const ReadView view = machine.view();
  if (target.revision) {
    if (*target.revision == view.revision()) return std::optional<std::int64_t>();
    if (*target.revision < view.revision()) return target.revision;
    return raft::fail(raft::ErrorCode::kLimit, "",
                      "revision " + std::to_string(*target.revision) + " is not reached; the newest one is " +
                          std::to_string(view.revision()) +
                          (target.archive.empty() ? "; continue with a log: --archive DIR" : ""));
  }
  if (!target.time) return std::optional<std::int64_t>();
  return revision_at(view, target, evidence);
}

}  // namespace

StateEnd end_of(const KvStateMachine& machine) {
  StateEnd end{.last = machine.applied()};
  const ReadView view = machine.view();
  const auto newest = view.revisions_around(std::numeric_limits<std::uint64_t>::max());
  if (!newest || !newest->before) return end;
  // The oldest revisions may be from before a restore, and pass their time on to later ones.
  if (const auto earlier = view.revisions_around(newest->before->time - 1); earlier && earlier->before)
    end.written = Time(newest->before->time);
  return end;
}

bool skips_last_write(const StateEnd& state, Time previous, const Mark& entry) {
  return previous != Time() && previous < state.written &&
         (entry.time > state.written || entry.index > state.last.index);
}

raft::Result<std::unique_ptr<raft::SnapshotSource>> open_target_state(KvStateMachine& machine,
                                                                      std::uint64_t cluster,
                                                                      const Target& target,
                                                                      const Observer& observer) {
  const WorkingState state{.machine = machine, .cluster = cluster, .last = machine.applied()};
  Evidence evidence{.clock_faults = target.clock_faults};
  if (target.backup_time <= evidence.latest)
    evidence.from = evidence.until = target.backup_time.value_or(Time());
  if (!target.archive.empty()) RETURN_IF_ERROR(roll_forward(state, target, evidence, observer));
  evidence.add(target.confirmations, state);
  if (target.archive_end > machine.applied().index && !target.time && !target.revision) {
    return raft::fail(raft::ErrorCode::kCorruption, "",
                      "entries " + number(machine.applied().index.next()) + " to " +
                          number(target.archive_end) +
                          " are missing; to restore the last state before them, add --rev " +
                          std::to_string(machine.view().revision()));
  }
  ASSIGN_OR_RETURN(const std::optional<std::int64_t> revision, earlier_revision(machine, target, evidence));
  return revision ? open_past_state(machine.open_rows(), cluster, *revision) : machine.open_snapshot();
}

raft::Result<std::string> check_archive(const std::string& directory, std::uint64_t cluster,
                                        const raft::EntryId& last, const Observer& observer) {
  ASSIGN_OR_RETURN(const Archive archive, Archive::open(directory, cluster));
  Time time;
  ASSIGN_OR_RETURN(const ArchiveContent content,
                   read_after(archive, directory, last, [&](const raft::Entry& entry) {
                     time = time_of(entry);
                     return true;
                   }));
  const std::string problem = describe_problem(directory, content);
  if (content.is_incomplete())
    return raft::fail(raft::ErrorCode::kCorruption, "",
                      problem + "; make a new backup now: kvctl snapshot save FILE");
  if (!problem.empty()) observer.warning(problem);
  warn_of_later_history(directory, cluster, observer);
  if (content.last <= last.index) return directory + ": has no later entries than the snapshot";
  return directory + ": OK, continues to entry " + number(content.last) +
         (time == Time() ? "" : " of " + format_time(time));
}

}  // namespace kv::backup
