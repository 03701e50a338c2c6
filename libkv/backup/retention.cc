// Decides which backups and which pieces of the archive are deleted.
//
// Every state since the cutoff, the beginning of the retention period, must remain restorable. A restore
// needs a backup from before that state and all entries in between, so the age of a file alone cannot decide.
// In each history:
//   - The base is the newest backup that is not later than the cutoff. It stays with all later backups, and
//     the earlier ones expire.
//   - Backups that are encrypted to different keys each have their own base, because an operator may have
//     only one of the keys. A key's backups all expire if no file has used that key since the cutoff, and the
//     base of another key has a later entry than all of them.
//   - A piece expires if it was written before the cutoff, and ends before the last entry of the oldest
//     backup that stays. A piece that is dated in the future is treated as written before the cutoff. The
//     last piece always stays.
//
// A wrong clock must not make needed files look old. So a backup whose time is doubtful is no base, and for
// 12 hours after a long gap between files, the retention period is counted back from the start of the gap
// (FORMAT.md#retention).
//
// Two invariants are asserted: each history keeps a backup with the newest state that its backups have,
// however old that is; and the last entry of a backup that stays is never deleted from the archive, nor is a
// later one.
//
// For example, the backups of days 8, 12 and 16 end with the entries 100, 200 and 300, and the cutoff is day
// 13. The base is that of day 12, so only the backup of day 8 expires. A piece with the entries 101 to 150
// expires too, but one with 151 to 200 stays.
#include "libkv/backup/retention.h"

#include <algorithm>
#include <cstddef>
#include <map>
#include <set>
#include <utility>

#include "libraft/base/check.h"

namespace kv::backup {
namespace {

/// After so long without a new file, the clock may have jumped ahead. It is trusted again once a file that
/// was written after the gap is older than kClockProbation. An archive gets new files more often, so it has a
/// shorter limit.
constexpr std::uint64_t kSuspiciousPause = 60 * kDayMilliseconds;
constexpr std::uint64_t kSuspiciousPauseOfArchive = 2 * kDayMilliseconds;
constexpr std::uint64_t kClockProbation = kDayMilliseconds / 2;
/// A file whose writing was interrupted is kept for so long beyond the retention period.
constexpr std::uint64_t kUnfinishedGrace = kDayMilliseconds;

/// Whether the backup may have a state from after `cutoff`, although a slow clock has given it an earlier
/// name.
///
/// The sign is that its last write is later than the cutoff. But that is also true of a backup that was
/// renamed, which must expire by its name. So a fault of a clock must also have been recorded for the time of
/// that write. On a remote, the names of the pieces show such faults, so all members come to the same result.
/// A write that is dated in the future does not count, because a leader whose clock is years ahead would
/// otherwise stop all pruning.
bool may_be_named_too_early(const Catalog& catalog, const Backup& backup, Time cutoff) {
  const Time changed = backup.changed.value_or(Time());
  return changed > cutoff && catalog.is_past(changed) &&
         is_misdated(clock_faults_of(part_of(catalog, backup.cluster, backup.branch)), changed);
}

/// `backups` are those of one history and key, in the order of their last entries. Returns the position of
/// the base, which is the number of backups that expire. A backup is no base if its time is in the future, or
/// earlier than that of a backup before it.
std::size_t count_expired(const Catalog& catalog, const std::vector<const Backup*>& backups, Time cutoff) {
  std::size_t base = 0;
  Time latest;
  for (std::size_t i = 0; i < backups.size(); ++i) {
    const Time time = std::max(backups[i]->time, time_of_state(catalog, *backups[i]));
    if (!catalog.is_past(time) || time < latest) continue;
    if (time > cutoff) break;
    if (may_be_named_too_early(catalog, *backups[i], cutoff)) break;
    base = i;
    latest = time;
  }
  return base;
}

/// Returns the backups that stay, by the first two rules at the top of this file.
std::set<const Backup*> needed_backups(const Catalog& catalog, Time cutoff) {
  using Copy = std::pair<History, KeyId>;  // the files of a history that have one key
  std::map<Copy, std::vector<const Backup*>> copies;
  std::map<Copy, Time> ends;  // when the last piece was written
  for (const Backup& one : catalog.backups) copies[{history_of(one), one.key}].push_back(&one);
  for (const Piece& one : catalog.pieces) {
    Time& end = ends[{history_of(one), one.key}];
    end = std::max(end, one.written);
  }
  std::map<History, raft::Index> newest_base;  // the highest index of a base, with any key
  for (auto& [copy, backups] : copies) {
    std::ranges::sort(backups, [](const Backup* one, const Backup* other) { return is_newer(*other, *one); });
    const auto expired = static_cast<std::ptrdiff_t>(count_expired(catalog, backups, cutoff));
    backups.erase(backups.begin(), backups.begin() + expired);
    const Backup& base = *backups.front();
    if (std::max(base.time, time_of_state(catalog, base)) <= cutoff &&
        !may_be_named_too_early(catalog, base, cutoff))
      newest_base[copy.first] = std::max(newest_base[copy.first], base.index);
  }
  std::set<const Backup*> needed;
  for (const auto& [copy, backups] : copies) {
    // This key has not been used since the cutoff, and the base of another key replaces its backups.
    if (backups.back()->index < newest_base[copy.first] &&
        std::max(backups.back()->time, ends[copy]) < cutoff)
      continue;
    needed.insert(backups.begin(), backups.end());
  }
  std::map<History, raft::Index> newest_kept;  // the index
  for (const Backup* one : needed)
    newest_kept[history_of(*one)] = std::max(newest_kept[history_of(*one)], one->index);
  // Retention never removes the newest state that the backups of a history have.
  for (const Backup& one : catalog.backups) RAFT_CHECK(one.index <= newest_kept[history_of(one)]);
  return needed;
}

}  // namespace

RetentionPlan plan_retention(const std::vector<KeepMarker>& markers, std::uint64_t owner,
                             std::optional<std::uint64_t> chosen) {
  RetentionPlan plan{.days = chosen};
  const auto is_own = [owner](const KeepMarker& one) { return one.owner == owner; };
  if (!chosen && std::ranges::all_of(markers, is_own)) return plan;
  const KeepMarker* current = nullptr;
  for (const KeepMarker& one : markers) {
    if (chosen && is_own(one)) {
      if (one.days == *chosen && (current == nullptr || one.path < current->path)) current = &one;
    } else if (one.days > plan.days.value_or(0)) {
      plan.days = one.days;
      plan.longer = one.path;
    }
  }
  if (!chosen) return plan;
  // Until the new marker is listed, the old one protects the files from the other uploaders.
  if (current == nullptr && *chosen > 0) {
    plan.missing = KeepMarker{.days = *chosen, .owner = owner, .path = {}};
    return plan;
  }
  for (const KeepMarker& one : markers) {
    if (is_own(one) && &one != current) plan.obsolete.push_back(one.path);
  }
  return plan;
}

Time expiry_cutoff(const Catalog& catalog, std::uint64_t days) {
  if (days > catalog.now.value() / kDayMilliseconds) return {};
  const std::uint64_t kept = days * kDayMilliseconds;
  Time trusted;
  const auto add = [&](Time time) {
    if (time + kClockProbation < catalog.now) trusted = std::max(trusted, time);
  };
  for (const Backup& one : catalog.backups) add(one.time);
  for (const Piece& one : catalog.pieces) add(std::min(one.time, one.written));
  const std::uint64_t pause = catalog.pieces.empty() ? kSuspiciousPause : kSuspiciousPauseOfArchive;
  const Time now = trusted != Time() && catalog.now - trusted > pause ? trusted : catalog.now;
  return now - std::min(now.value(), kept);
}

std::vector<std::string> expired_files(const Catalog& catalog, Time cutoff, Time since) {
  std::vector<std::string> files;
  const std::set<const Backup*> needed = needed_backups(catalog, cutoff);
  std::map<History, raft::Index> oldest_kept;  // the index
  for (const Backup& backup : catalog.backups) {
    if (!needed.contains(&backup)) {
      if (backup.time >= since) files.push_back(backup.path);
      continue;
    }
    raft::Index& oldest = oldest_kept.try_emplace(history_of(backup), backup.index).first->second;
    oldest = std::min(oldest, backup.index);
  }
  // Without any segment, the archiver and kvsnap restore --archive would take the history for an unknown one.
  std::map<History, raft::Index> last;
  for (const Piece& one : catalog.pieces)
    last[history_of(one)] = std::max(last[history_of(one)], one.last.index);
  std::map<std::string, bool> is_needed;  // a damaged segment has several pieces
  for (const Piece& piece : catalog.pieces) {
    is_needed[piece.path] |=
        piece.written < since || (piece.written >= cutoff && catalog.is_past(piece.written)) ||
        piece.last.index >= std::min(oldest_kept[history_of(piece)], last[history_of(piece)]);
    // Retention never removes the last entry of a backup that it keeps, or a later one.
    RAFT_CHECK(is_needed[piece.path] || piece.last.index < oldest_kept[history_of(piece)]);
  }
  for (const auto& [path, is] : is_needed) {
    if (!is) files.push_back(path);
  }
  for (const Unfinished& file : catalog.unfinished) {
    if (file.written + kUnfinishedGrace < cutoff) files.push_back(file.path);
  }
  return files;
}

bool keeps_newest_states(const Catalog& catalog, const std::vector<std::string>& deleted) {
  if (deleted.empty()) return true;
  const auto last_entries = [](const Catalog& files) {
    std::map<History, raft::Index> last;
    for (const Period& one : periods_of(files))
      last[history_of(one)] = std::max(last[history_of(one)], one.last);
    return last;
  };
  const std::set<std::string> gone(deleted.begin(), deleted.end());
  const auto is_gone = [&](const auto& one) { return gone.contains(one.path); };
  Catalog kept = catalog;
  std::erase_if(kept.backups, is_gone);
  std::erase_if(kept.pieces, is_gone);
  return last_entries(kept) == last_entries(catalog);
}

}  // namespace kv::backup
