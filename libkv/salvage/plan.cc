#include "libkv/salvage/plan.h"

#include <algorithm>
#include <ranges>
#include <tuple>
#include <utility>

#include "libraft/base/check.h"

namespace kv {
namespace {

using backup::Mark;
using backup::Time;
using Kind = SourceState::Kind;
using Run = backup::IndexSet::Range;

/// Returns the ranges of consecutive entries, in ascending order.
std::vector<Run> runs_of(const StoredEntries& entries) {
  std::vector<Run> runs;
  while (const auto run = entries.indexes.first_not_in({}, runs.empty() ? raft::Index() : runs.back().second))
    runs.push_back(*run);
  return runs;
}

/// An entry that cannot be read after all has no hash, term or time, and so contradicts nothing.
Mark mark_at(const StoredEntries& entries, raft::Index index) {
  return entries.mark_at(index).value_or(Mark{.index = index});
}

/// Whether `later`, whose index is not lower, cannot be in one history with `earlier`.
bool cannot_follow(const Mark& earlier, Mark later) {
  if (!earlier.hash) later.hash.reset();
  return backup::contradicts(earlier, later) || (later.term && earlier.term > later.term);
}

/// Hashes cover the times, so two logs that have diverged never have an entry in common again. It is enough
/// to compare the last entry that both runs have, or else the two that are closest.
bool differ(const StoredEntries& log, const StoredEntries& archive) {
  for (const Run& own : runs_of(log)) {
    for (const Run& archived : runs_of(archive)) {
      const raft::Index last = std::min(own.second, archived.second);
      const Mark one = mark_at(log, std::max(last, own.first));
      const Mark other = mark_at(archive, std::max(last, archived.first));
      if (!one.hash || !other.hash) continue;
      if (one.index <= other.index ? cannot_follow(one, other) : cannot_follow(other, one)) return true;
    }
  }
  return false;
}

/// A state has no hash of its last entry, but only its term and the time of its last write.
Mark mark_of(const SourceState& state) {
  const raft::EntryId last = state.end.last;
  return {.index = last.index,
          .time = state.end.written,
          .term = last.term == raft::Term() ? std::nullopt : std::optional(last.term)};
}

bool differ(const SourceState& one, const SourceState& other) {
  const Mark first = mark_of(one);
  const Mark second = mark_of(other);
  return (first.index <= second.index && cannot_follow(first, second)) ||
         (second.index <= first.index && cannot_follow(second, first));
}

/// Whether a run of entries shows that the state is from another history. Terms and times never decrease in a
/// log, so the entry that is nearest to the end of the state must fit its term and time. And if the run spans
/// the time of the state's last write, it must have an entry with exactly that time.
bool differ_in_run(const SourceState& state, const StoredEntries& entries, const Run& run) {
  const Mark end = mark_of(state);
  if (run.first > end.index) return cannot_follow(end, mark_at(entries, run.first));
  const Mark nearest = mark_at(entries, std::min(run.second, end.index));
  if (end.term && nearest.term > end.term) return true;
  if (nearest.index == end.index && cannot_follow(end, nearest)) return true;
  // A backup cannot have entries that were made after it was saved.
  const bool is_too_late = state.saved != Time() && nearest.time > state.saved + backup::kClockSlack;
  if (end.time == Time()) return end.term && is_too_late;  // it is compacted, or has not been read
  const auto indexes = std::views::iota(run.first.value(), nearest.index.next().value()) |
                       std::views::transform([](std::uint64_t index) { return raft::Index(index); });
  const auto write = std::ranges::partition_point(
      indexes, [&](raft::Index index) { return mark_at(entries, index).time < end.time; });
  if (write == indexes.end()) return false;
  const Mark entry = mark_at(entries, *write);
  if (*write > run.first)
    return backup::skips_last_write(state.end, mark_at(entries, *write - 1).time, entry);
  return entry.time > end.time && is_too_late;  // the run begins after the last write
}

bool differ(const SourceState& state, const StoredEntries& entries) {
  return std::ranges::any_of(runs_of(entries),
                             [&](const Run& run) { return differ_in_run(state, entries, run); });
}

bool has(const StoredEntries& entries, raft::Index index) {
  return entries.indexes.reach(index - 1) >= index;
}

Replay replay_from(const SalvageSources& sources, std::size_t state, const StoredEntries& archive) {
  Replay replay{.state = state, .spans = {}, .last = sources.states[state].end.last.index};
  for (;;) {
    const bool is_archived = !has(sources.log, replay.last + 1);
    const raft::Index last = (is_archived ? archive : sources.log).indexes.reach(replay.last);
    if (last == replay.last) return replay;
    replay.spans.push_back({.is_archived = is_archived, .last = last});
    replay.last = last;
  }
}

/// Asserts the two invariants in plan.h.
void check_replay(const SalvageSources& sources, const SalvagePlan& plan, const Replay& replay) {
  const SourceState& state = sources.states[replay.state];
  raft::Index reached = state.end.last.index;
  if (state.kind == Kind::kBackup) {
    RAFT_CHECK(std::ranges::count(plan.foreign_backups, replay.state) == 0);
    RAFT_CHECK(!plan.is_archive_foreign || has(sources.log, reached));
  }
  for (const Replay::Span& span : replay.spans) {
    RAFT_CHECK(!span.is_archived || !plan.is_archive_foreign);
    RAFT_CHECK((span.is_archived ? sources.archive : sources.log).indexes.reach(reached) >= span.last);
    reached = span.last;
  }
  RAFT_CHECK(reached == replay.last);
}

}  // namespace

SalvagePlan plan_salvage(const SalvageSources& sources) {
  const auto& states = sources.states;
  const auto database = std::ranges::find(states, Kind::kDatabase, &SourceState::kind);
  const bool has_database = database != states.end();
  SalvagePlan plan;
  plan.is_archive_foreign =
      differ(sources.log, sources.archive) || (has_database && differ(*database, sources.archive));
  const StoredEntries none;
  const StoredEntries& archive = plan.is_archive_foreign ? none : sources.archive;
  plan.known_last = std::max(sources.log.last, archive.last);

  const auto is_foreign = [&](const SourceState& one) {
    // Backups beside a foreign archive are probably of its history, unless the log can be compared with them.
    if (plan.is_archive_foreign && !has(sources.log, one.end.last.index)) return true;
    return differ(one, sources.log) || differ(one, archive) || (has_database && differ(one, *database));
  };
  const auto rank = [&](const Replay& replay) {
    const SourceState& state = states[replay.state];
    return std::tuple(replay.last, state.kind != Kind::kBackup, state.end.last.index);
  };
  for (std::size_t i = 0; i < states.size(); ++i) {
    if (states[i].kind == Kind::kBackup && is_foreign(states[i])) {
      plan.foreign_backups.push_back(i);
      continue;
    }
    plan.known_last = std::max(plan.known_last, states[i].end.last.index);
    Replay replay = replay_from(sources, i, archive);
    if (!states[i].is_damaged) {
      if (!plan.exact || rank(replay) > rank(*plan.exact)) plan.exact = std::move(replay);
    } else if (states[i].kind == Kind::kDatabase) {
      plan.last_resort = std::move(replay);
    }
  }

  // If another source is ahead of the log or has another history, the log may be an outdated copy.
  plan.is_end_known = sources.is_log_end_known && plan.known_last == sources.log.last &&
                      !plan.is_archive_foreign && plan.foreign_backups.empty();
  if (sources.is_log_end_known && plan.exact && plan.exact->last == plan.known_last) plan.last_resort.reset();
  if (plan.exact) check_replay(sources, plan, *plan.exact);
  if (plan.last_resort) check_replay(sources, plan, *plan.last_resort);
  return plan;
}

}  // namespace kv
