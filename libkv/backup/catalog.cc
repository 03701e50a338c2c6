#include "libkv/backup/catalog.h"

#include <algorithm>
#include <array>
#include <ctime>
#include <functional>
#include <set>
#include <span>
#include <tuple>

#include "libraft/base/units.h"

namespace kv::backup {
namespace {

constexpr const char* kBackupNameFormat = "%Y-%m-%dT%H%M%SZ.snap";
constexpr std::int64_t kRevisionEpochMilliseconds = 1'767'225'600'000;  // 2026-01-01
/// The time of a backup has no milliseconds.
constexpr std::uint64_t kBackupTimeStep = 1000;
/// A cluster that is still running uploads a backup or a confirmation within this time.
constexpr std::uint64_t kIdleSilenceMax = 2 * kDayMilliseconds;

/// Whether its last change is dated later than it can have been made.
bool has_wrong_times(const Backup& backup) {
  return backup.changed > backup.time + kClockSlack;
}

/// Returns, for each history, up to when its entries up to an index are known to have all writes.
std::map<History, std::map<raft::Index, Time>> complete_times(const Catalog& catalog) {
  std::map<History, std::map<raft::Index, Time>> all;
  const auto add = [&](const History& history, raft::Index index, Time time) {
    Time& known = all[history][index];
    if (catalog.is_past(time)) known = std::max(known, time);
  };
  std::map<History, std::vector<ClockFault>> faults;
  for (const ClockFault& fault : clock_faults_of(catalog)) faults[history_of(fault)].push_back(fault);
  for (const Backup& one : catalog.backups) add(history_of(one), one.index, time_of_state(catalog, one));
  for (const Confirmed& one : catalog.confirmations) add(history_of(one), one.index, one.time);
  for (const Piece& one : catalog.pieces) {
    const bool is_wrong = one.time == one.last.time && is_misdated(faults[history_of(one)], one.time);
    add(history_of(one), one.last.index, is_wrong ? Time() : one.time);
  }
  for (auto& [history, times] : all) {
    Time latest;
    for (auto& [index, time] : times) time = latest = std::max(latest, time);
  }
  return all;
}

/// Returns the period that begins with each backup.
std::vector<Period> periods_by_backup(const Catalog& catalog) {
  std::map<History, IndexSet> archived;
  for (const Piece& piece : catalog.pieces) archived[history_of(piece)].add(piece.first, piece.last.index);
  auto complete = complete_times(catalog);
  std::vector<Period> periods;
  periods.reserve(catalog.backups.size());
  for (const Backup& backup : catalog.backups) {
    const raft::Index last = archived[history_of(backup)].reach(backup.index);
    const Time until = std::prev(complete[history_of(backup)].upper_bound(last))->second;
    Time from = backup.changed ? time_of_state(catalog, backup) : backup.time + kClockSlack;
    for (const Piece& one : backup.changed ? std::span<const Piece>() : catalog.pieces) {
      if (history_of(one) == history_of(backup) && one.last.index >= backup.index)
        from = std::clamp(one.last.time, backup.time, from);
    }
    periods.push_back({.cluster = backup.cluster,
                       .branch = backup.branch,
                       .from = std::min(from, until),
                       .until = until,
                       .first = backup.index,
                       .last = last,
                       .lacks_times = !backup.changed && from > until});
  }
  return periods;
}

/// Returns the beginning of a period if its states there have no times.
std::optional<Period> undated_part(const Catalog& catalog, Period period) {
  if (period.lacks_times) return period;
  const Mark undated = last_undated(part_of(catalog, period.cluster, period.branch).pieces);
  if (std::min(undated.index, period.last) <= period.first) return std::nullopt;
  if (undated.time != Time()) period.until = std::clamp(undated.time, period.from, period.until);
  period.lacks_times = true;
  return period;
}

using BackupFilter = std::function<bool(const Backup&, const Period&)>;

std::vector<Backup> backups_where(const Catalog& catalog, const BackupFilter& filter) {
  const std::vector<Period> periods = periods_by_backup(catalog);
  std::vector<Backup> found;
  for (std::size_t i = 0; i < periods.size(); ++i) {
    if (filter(catalog.backups[i], periods[i])) found.push_back(catalog.backups[i]);
  }
  std::ranges::sort(found, is_newer);
  return found;
}

/// The history must have a backup.
const Backup& oldest_backup(const Catalog& catalog, const History& history) {
  return *first_backup(catalog, {.cluster = history.cluster, .branch = history.branch});
}

std::set<History> histories_with_backups(const Catalog& catalog) {
  std::set<History> histories;
  for (const Backup& backup : catalog.backups) histories.insert(history_of(backup));
  return histories;
}

/// Whether `later` began after the last file or confirmation of `earlier`, at a revision that only a restore
/// or a recovery gives.
bool succeeds(const Catalog& catalog, const History& later, const History& earlier) {
  const Backup& first = oldest_backup(catalog, later);
  if (later.cluster == earlier.cluster || first.revision < kFixedIncrease) return false;
  const Period end = *newest_period(catalog, earlier);
  const Backup& last = *newest_backup(catalog, earlier);
  // An entry creates at most one revision.
  const std::uint64_t reached = static_cast<std::uint64_t>(last.revision) + (end.last - last.index);
  return static_cast<std::uint64_t>(first.revision) > reached && end.until <= first.time + kBackupTimeStep;
}

/// Whether `other` has run for so long after the last file of `silent` that `silent` cannot just be idle.
bool has_outlived(const Catalog& catalog, const History& other, const History& silent) {
  const Time last_sign = newest_period(catalog, silent)->until;
  const Backup& first = oldest_backup(catalog, other);
  // Retention removes the first backups, but a revision that was set by the clock still shows the beginning.
  const Time by_clock(static_cast<std::uint64_t>(kRevisionEpochMilliseconds + first.revision / 1000));
  const bool is_by_clock =
      by_clock >= last_sign || first.revision - newest_backup(catalog, silent)->revision > 2 * kFixedIncrease;
  const Time begin = is_by_clock ? std::min(by_clock, first.time) : first.time;
  return newest_period(catalog, other)->until > std::max(last_sign, begin) + kIdleSilenceMax;
}

/// Whether the cluster of `silent` may only be idle, while `other` comes from a trial restore.
bool may_be_idle(const Catalog& catalog, const History& silent, const History& other) {
  if (!catalog.is_remote || silent.cluster == other.cluster) return false;
  const Time last_sign = newest_period(catalog, silent)->until;
  const auto ends_it = [&](const EndMarker& one) {
    return history_of(one) == silent && last_sign <= one.time;
  };
  const auto outlives_it = [&](const History& one) {
    return succeeds(catalog, one, silent) && has_outlived(catalog, one, silent);
  };
  return std::ranges::none_of(catalog.end_markers, ends_it) && !has_outlived(catalog, other, silent) &&
         std::ranges::none_of(histories_with_backups(catalog), outlives_it);
}

/// Returns backups of several histories if it is not obvious which one is meant.
std::vector<Backup> backups_for_newest(const Catalog& catalog, const History& history) {
  std::set<History> rivals = histories_with_backups(catalog);
  std::erase_if(rivals, [&](const History& other) {
    return succeeds(catalog, history, other) && !may_be_idle(catalog, other, history);
  });
  const raft::Index newest = newest_backup(catalog, history)->index;
  return backups_where(catalog, [&](const Backup& one, const Period& period) {
    return history_of(one) == history ? period.last >= newest : rivals.contains(history_of(one));
  });
}

/// Returns `backup` and its copies with other keys.
std::vector<Backup> copies_of(const Catalog& catalog, const Backup& backup) {
  return backups_where(catalog, [&](const Backup& one, const Period&) {
    return history_of(one) == history_of(backup) && one.index == backup.index && one.time == backup.time;
  });
}

std::vector<Backup> backups_for_time(const Catalog& catalog, Time time) {
  auto found = backups_where(catalog, [time](const Backup&, const Period& period) {
    return period.from <= time && time <= period.until;
  });
  if (!found.empty()) {
    const History known = history_of(found.front());
    for (const History& other : histories_with_backups(catalog)) {
      if (may_be_idle(catalog, other, known) && newest_period(catalog, other)->until < time)
        found.push_back(*newest_backup(catalog, other));
    }
    return found;
  }
  // The history of the keys in the next backup may go back far enough, if that is of the history of the time.
  const auto by_time = [](const Backup& one) { return one.time; };
  const auto is_later = [time](const Backup& one, const Period& period) {
    return std::max(one.time, period.from) > time;
  };
  const auto before = backups_where(catalog, std::not_fn(is_later));
  const auto previous = std::ranges::max_element(before, {}, by_time);
  found = backups_where(catalog, [&](const Backup& one, const Period& period) {
    return is_later(one, period) && (before.empty() || history_of(one) == history_of(*previous));
  });
  if (found.empty()) return found;
  return copies_of(catalog, *std::ranges::min_element(found, {}, by_time));
}

std::vector<Backup> backups_for_revision(const Catalog& catalog, std::int64_t revision) {
  auto found = backups_where(catalog, [](const Backup&, const Period&) { return true; });
  const Backup oldest = *std::ranges::min_element(found, {}, &Backup::revision);
  std::erase_if(found, [&](const Backup& one) { return one.revision > revision; });
  if (found.empty()) found = copies_of(catalog, oldest);
  const Backup nearest = *std::ranges::max_element(found, {}, &Backup::revision);
  std::erase_if(found,
                [&](const Backup& one) { return nearest.revision - one.revision >= kFixedIncrease / 2; });
  // Branches have the same revisions.
  std::ranges::copy_if(catalog.backups, std::back_inserter(found), [&](const Backup& one) {
    return one.cluster == nearest.cluster && one.branch != nearest.branch;
  });
  return found;
}

raft::Result<void> check_nothing_newer(const Catalog& catalog, const Period& newest,
                                       bool is_earlier_history) {
  for (const Unreadable& one : catalog.unreadable) {
    const bool is_own = one.cluster == newest.cluster;
    if (is_earlier_history && !is_own) continue;
    if (one.time && *one.time <= newest.until && !(is_own && one.index > newest.last)) continue;
    return raft::fail(
        raft::ErrorCode::kMismatch, one.path,
        "may have the newest state, but is damaged or from a later version of kvsnap; use that version, or "
        "choose an older state with --at or --rev; " +
            describe_periods(catalog));
  }
  return {};
}

}  // namespace

std::optional<ClockFault> ClockWatch::compare(Time time, Time now) {
  if (time <= now + kClockSlack || time <= seen_.until) return std::nullopt;
  if (seen_.until < now) seen_.seen = now;
  seen_.until = time;
  return seen_;
}

std::optional<ClockFault> ClockWatch::add(raft::Term term, Time time) {
  const Time previous = std::exchange(time_, time);
  const bool is_new_term = std::exchange(term_, term) != term;
  // A pause looks like a jump, and clocks differ a little. So a mistake must not affect a long period.
  if (time > before_jump_ + 2 * jump_) jump_ = 0;
  if (previous != Time() && time > previous + std::max(kClockSlack, jump_)) {
    before_jump_ = previous;
    jump_ = time - previous;
  }
  if (jump_ == 0 || !is_new_term || time != previous) return std::nullopt;
  return ClockFault{.cluster = seen_.cluster, .seen = before_jump_, .until = time};
}

bool is_newer(const Backup& one, const Backup& other) {
  return std::tie(one.index, one.time) > std::tie(other.index, other.time);
}

Time time_of_state(const Catalog& catalog, const Backup& backup) {
  if (!catalog.is_past(backup.time) && backup.changed > Time()) return *backup.changed;
  return has_wrong_times(backup) ? backup.time : std::max(backup.time, backup.changed.value_or(Time()));
}

Catalog part_of(const Catalog& catalog, std::uint64_t cluster, std::optional<std::uint64_t> branch,
                std::optional<KeyId> key) {
  Catalog part{.is_remote = catalog.is_remote, .now = catalog.now};
  const auto is_in = [&](const auto& one) {
    return one.cluster == cluster && branch.value_or(one.branch) == one.branch;
  };
  const auto has_key = [&](const auto& one) { return is_in(one) && key.value_or(one.key) == one.key; };
  std::ranges::copy_if(catalog.backups, std::back_inserter(part.backups), has_key);
  std::ranges::copy_if(catalog.pieces, std::back_inserter(part.pieces), has_key);
  std::ranges::copy_if(catalog.confirmations, std::back_inserter(part.confirmations), is_in);
  std::ranges::copy_if(catalog.clock_faults, std::back_inserter(part.clock_faults), is_in);
  std::ranges::copy_if(catalog.unfinished, std::back_inserter(part.unfinished),
                       [&](const Unfinished& one) { return one.cluster.value_or(cluster) == cluster; });
  return part;
}

std::size_t leave_out_cold(Catalog& catalog) {
  const auto is_cold = [](const auto& one) { return one.is_cold; };
  return std::erase_if(catalog.backups, is_cold) + std::erase_if(catalog.pieces, is_cold);
}

Mark last_mark(const std::vector<Piece>& pieces) {
  const auto last = std::ranges::max_element(pieces, {}, [](const Piece& one) { return one.last.index; });
  return last == pieces.end() ? Mark() : last->last;
}

Mark last_undated(const std::vector<Piece>& pieces) {
  Mark found;
  for (const Piece& one : pieces) found.index = std::max(found.index, one.undated.index);
  for (const Piece& one : pieces) {
    const bool is_exact = one.undated.index == found.index && one.undated.time != Time();
    const Time time = is_exact ? one.undated.time : one.last.time;
    if (one.last.index > found.index && (found.time == Time() || time < found.time)) found.time = time;
  }
  return found;
}

IndexSet::IndexSet(const std::vector<Piece>& pieces) {
  for (const Piece& piece : pieces) add(piece.first, piece.last.index);
}

void IndexSet::add(raft::Index first, raft::Index last) {
  auto at = ranges_.upper_bound(first);
  if (at != ranges_.begin() && std::prev(at)->second + 1 >= first) --at;
  while (at != ranges_.end() && at->first <= last + 1) {
    first = std::min(first, at->first);
    last = std::max(last, at->second);
    at = ranges_.erase(at);
  }
  ranges_.emplace(first, last);
}

raft::Index IndexSet::reach(raft::Index after) const {
  const auto later = ranges_.upper_bound(after + 1);
  return later == ranges_.begin() ? after : std::max(after, std::prev(later)->second);
}

std::optional<IndexSet::Range> IndexSet::first_not_in(const IndexSet& other, raft::Index after) const {
  for (const auto& [first, last] : ranges_) {
    const raft::Index known = other.reach(std::max(after, first - 1));
    if (known >= last) continue;
    const auto next = other.ranges_.upper_bound(known);
    return Range{known + 1, next == other.ranges_.end() ? last : std::min(last, next->first - 1)};
  }
  return std::nullopt;
}

std::vector<Confirmed> confirmations_of(const Catalog& catalog) {
  std::vector<Confirmed> all;
  for (const auto& [history, times] : complete_times(catalog)) {
    for (const auto& [index, time] : times) all.push_back({history.cluster, history.branch, index, time});
  }
  return all;
}

std::vector<ClockFault> clock_faults_of(const Catalog& catalog) {
  std::vector<ClockFault> all = catalog.clock_faults;
  for (const Piece& piece : catalog.pieces) {
    const Time seen = std::min(piece.time, catalog.now);
    if (piece.last.time > seen + kClockSlack)
      all.push_back(
          {.cluster = piece.cluster, .branch = piece.branch, .seen = seen, .until = piece.last.time});
  }
  std::ranges::sort(all, {}, [](const ClockFault& one) { return std::pair(history_of(one), one.seen); });
  std::vector<ClockFault> joined;
  for (const ClockFault& fault : all) {
    if (joined.empty() || history_of(joined.back()) != history_of(fault) || joined.back().until < fault.seen)
      joined.push_back(fault);
    joined.back().until = std::max(joined.back().until, fault.until);
  }
  return joined;
}

bool is_misdated(const std::vector<ClockFault>& faults, Time time) {
  return std::ranges::any_of(faults,
                             [time](const ClockFault& one) { return one.seen < time && time <= one.until; });
}

std::vector<Period> periods_of(const Catalog& catalog) {
  std::vector<Period> all = periods_by_backup(catalog);
  std::ranges::sort(all, {},
                    [](const Period& one) { return std::tuple(history_of(one), one.first, one.from); });
  std::vector<Period> joined;
  for (const Period& period : all) {
    if (joined.empty() || history_of(joined.back()) != history_of(period) ||
        joined.back().last < period.first)
      joined.push_back(period);
    joined.back().from = std::min(joined.back().from, period.from);
    joined.back().until = std::max(joined.back().until, period.until);
    joined.back().last = std::max(joined.back().last, period.last);
  }
  std::ranges::stable_sort(joined, {}, &Period::until);
  return joined;
}

const Backup* first_backup(const Catalog& catalog, const Period& period) {
  const Backup* first = nullptr;
  for (const Backup& one : catalog.backups) {
    if (history_of(one) == history_of(period) && one.index >= period.first &&
        (first == nullptr || is_newer(*first, one)))
      first = &one;
  }
  return first;
}

std::vector<Period> misdated_periods(const Catalog& catalog) {
  std::vector<Period> periods;
  for (const ClockFault& fault : clock_faults_of(catalog)) {
    // The clock was wrong at the earliest after the last entry whose time is right.
    Time begin = fault.until;
    Time from;
    for (const Backup& one : catalog.backups) {
      if (history_of(one) == history_of(fault)) begin = std::min(begin, one.time);
    }
    for (const Piece& one : catalog.pieces) {
      if (history_of(one) == history_of(fault) && one.last.time <= fault.seen)
        from = std::max(from, one.last.time);
    }
    if (begin == fault.until) continue;  // no period begins before its end
    periods.push_back({.cluster = fault.cluster,
                       .branch = fault.branch,
                       .from = std::max(from, begin),
                       .until = fault.until});
  }
  const std::vector<Period> begun = periods_by_backup(catalog);
  for (std::size_t i = 0; i < begun.size(); ++i) {
    const Backup& one = catalog.backups[i];
    const Time until = has_wrong_times(one) ? *one.changed : time_of_state(catalog, one);
    const auto is_named = [&](const Period& period) {
      return history_of(period) == history_of(one) && period.from <= begun[i].from && until <= period.until;
    };
    if ((has_wrong_times(one) || !catalog.is_past(until)) && std::ranges::none_of(periods, is_named))
      periods.push_back(
          {.cluster = one.cluster, .branch = one.branch, .from = begun[i].from, .until = until});
  }
  for (const Period& period : periods_of(catalog)) {
    if (const auto part = undated_part(catalog, period)) periods.push_back(*part);
  }
  return periods;
}

std::optional<Period> newest_period(const Catalog& catalog, const History& history) {
  // This is called for each pair of histories, so it must not compute the periods of all.
  const bool is_alone =
      std::ranges::count(catalog.backups, history, history_of<Backup>) == std::ssize(catalog.backups);
  std::optional<Period> newest;
  for (const Period& period :
       is_alone ? periods_of(catalog) : periods_of(part_of(catalog, history.cluster, history.branch))) {
    if (!newest || period.last > newest->last) newest = period;
  }
  return newest;
}

History newest_history(const Catalog& catalog) {
  std::pair<Time, History> newest;
  for (const auto& [history, times] : complete_times(catalog))
    newest = std::max(newest, std::pair(times.rbegin()->second, history));
  return newest.second;
}

const Backup* newest_backup(const Catalog& catalog, const History& history) {
  const Backup* newest = nullptr;
  for (const Backup& backup : catalog.backups) {
    if (history_of(backup) == history && (newest == nullptr || is_newer(backup, *newest))) newest = &backup;
  }
  return newest;
}

std::string history_name(const Catalog& catalog, const History& history) {
  const auto is_later = [&](const auto& one) { return one.cluster == history.cluster && one.branch > 1; };
  const bool has_branches = is_later(history) || std::ranges::any_of(catalog.backups, is_later) ||
                            std::ranges::any_of(catalog.pieces, is_later);
  return raft::format_hex(history.cluster) + (has_branches ? "." + std::to_string(history.branch) : "");
}

std::string describe_periods(const Catalog& catalog) {
  std::string text;
  for (const Period& period : periods_of(catalog)) {
    text += text.empty() ? "these can be restored: " : ", ";
    text += format_time(period.from) + " to " + format_time(period.until) + " of cluster " +
            history_name(catalog, history_of(period)) + (period.lacks_times ? " (with --rev)" : "");
  }
  return text.empty() ? "nothing can be restored" : text;
}

raft::Result<std::vector<Backup>> choose_backups(const Catalog& catalog, const WantedState& wanted) {
  if (catalog.backups.empty())
    return raft::fail(raft::ErrorCode::kNotFound, "", "there is no backup; kvsnap backup makes one");
  const Catalog part = wanted.cluster ? part_of(catalog, *wanted.cluster, wanted.branch) : catalog;
  const History newest =
      part.backups.empty() ? History{*wanted.cluster, wanted.branch.value_or(1)} : newest_history(part);
  if (part.backups.empty() || (!wanted.time && !wanted.revision && newest_backup(part, newest) == nullptr)) {
    return raft::fail(raft::ErrorCode::kNotFound, "",
                      "there is no backup of cluster " + history_name(catalog, newest) +
                          "; choose another one with --history; " + describe_periods(catalog));
  }
  if (!wanted.time && !wanted.revision)
    RETURN_IF_ERROR(
        check_nothing_newer(catalog, *newest_period(part, newest), newest != newest_history(catalog)));
  std::vector<Backup> found = wanted.time       ? backups_for_time(part, *wanted.time)
                              : wanted.revision ? backups_for_revision(part, *wanted.revision)
                                                : backups_for_newest(part, newest);
  if (found.empty()) {
    const bool has_wrong_clock = std::ranges::any_of(misdated_periods(part), [&](const Period& one) {
      return !one.lacks_times && one.from <= *wanted.time && *wanted.time <= one.until;
    });
    return raft::fail(raft::ErrorCode::kLimit, "",
                      "the state at " + format_time(*wanted.time) + " is not known" +
                          (has_wrong_clock ? ", because a clock was wrong, so use --rev" : "") +
                          "; without --at, the newest one is restored" +
                          (catalog.is_remote ? ", which is that state if the cluster was idle; " : "; ") +
                          describe_periods(catalog));
  }
  if (std::ranges::all_of(found, [&](const Backup& one) { return history_of(one) == history_of(found[0]); }))
    return found;
  return raft::fail(raft::ErrorCode::kInvalidArgument, "",
                    std::string(wanted.time || wanted.revision ? "several histories may have had this state"
                                                               : "several histories may still be in use") +
                        "; choose one with --history; " + describe_periods(catalog));
}

std::vector<Backup> backups_after_gap(const Catalog& catalog, const WantedState& wanted) {
  const auto usual = choose_backups(catalog, wanted);
  if (!usual || !wanted.revision || usual->front().revision > *wanted.revision) return {};
  const auto later = backups_where(catalog, [&](const Backup& one, const Period&) {
    return history_of(one) == history_of(usual->front()) && one.revision > *wanted.revision;
  });
  return later.empty() ? later : copies_of(catalog, later.back());
}

raft::Result<void> check_chosen(const Catalog& catalog, const History& history) {
  const std::set<History> histories = histories_with_backups(catalog);
  if (!histories.contains(history)) return {};
  if (histories.size() == 1 && catalog.unreadable.empty() && newest_history(catalog) == history) return {};
  RETURN_IF_ERROR(choose_backups(catalog, {.cluster = history.cluster, .branch = history.branch}));
  const auto chosen = choose_backups(catalog, {});
  // A restore that asks for --history loses no data.
  if (!chosen && chosen.error().code != raft::ErrorCode::kInvalidArgument) return raft::fail(chosen.error());
  if (!chosen || history_of(chosen->front()) == history) return {};
  return raft::fail(raft::ErrorCode::kMismatch, "",
                    "a restore would take cluster " + history_name(catalog, history_of(chosen->front())) +
                        " for the successor of " + history_name(catalog, history) +
                        "; make a new backup, or move the files of that cluster away");
}

std::vector<EndMarker> succeeded_histories(const Catalog& catalog) {
  const std::set<History> histories = histories_with_backups(catalog);
  std::vector<EndMarker> found;
  for (const History& earlier : histories) {
    const auto later =
        std::ranges::find_if(histories, [&](const History& one) { return succeeds(catalog, one, earlier); });
    if (later != histories.end())
      found.push_back(
          {earlier.cluster, earlier.branch, oldest_backup(catalog, *later).time + kBackupTimeStep});
  }
  return found;
}

std::vector<Piece> choose_pieces(const std::vector<Piece>& pieces, raft::Index after,
                                 std::optional<Time> time) {
  std::vector<const Piece*> sorted;
  for (const Piece& piece : pieces) {
    if (piece.last.index > after) sorted.push_back(&piece);
  }
  std::ranges::sort(sorted, {}, &Piece::first);
  std::vector<Piece> chosen;
  for (auto next = sorted.begin(); next != sorted.end() && (*next)->first <= after + 1;) {
    const Piece* furthest = *next;
    for (; next != sorted.end() && (*next)->first <= after + 1; ++next) {
      if ((*next)->last.index > furthest->last.index) furthest = *next;
    }
    if (furthest->last.index <= after) break;  // the parts of a merged piece
    chosen.push_back(*furthest);
    after = furthest->last.index;
    if (time && furthest->last.time > *time) break;
  }
  return chosen;
}

std::optional<std::int64_t> increase_by_clock(std::int64_t revision, Time now) {
  const std::int64_t by_clock = (static_cast<std::int64_t>(now.value()) - kRevisionEpochMilliseconds) * 1000;
  return by_clock > std::max(revision, 2 * kFixedIncrease) ? std::optional(by_clock - revision)
                                                           : std::nullopt;
}

Time time_for_name(Time confirmed, Time changed, Time read) {
  // A state has all writes that were acknowledged before its last one.
  const bool has_stalled =
      changed + kBackupTimeStep > confirmed + kClockSlack && changed <= read + kClockSlack;
  return has_stalled ? std::max(confirmed, std::min(changed, read)) : confirmed;
}

std::string backup_name(Time time) {
  const auto seconds = static_cast<std::time_t>(time.value() / 1000);
  std::tm parts{};
  ::gmtime_r(&seconds, &parts);
  std::array<char, 64> name{};
  return {name.data(), std::strftime(name.data(), name.size(), kBackupNameFormat, &parts)};
}

std::optional<Time> parse_backup_name(std::string_view name) {
  std::tm parts{};
  if (::strptime(std::string(name).c_str(), kBackupNameFormat, &parts) == nullptr) return std::nullopt;
  const std::time_t seconds = ::timegm(&parts);
  const Time time(static_cast<std::uint64_t>(seconds) * 1000);
  return seconds > 0 && backup_name(time) == name ? std::optional(time) : std::nullopt;
}

}  // namespace kv::backup
