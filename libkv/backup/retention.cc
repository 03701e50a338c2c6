#include "libkv/backup/retention.h"

#include <algorithm>
#include <cstddef>
#include <map>
#include <set>
#include <utility>

#include "libraft/base/check.h"

namespace kv::backup {
namespace {

/// After so long without any file, the clock is not trusted until it has run for kClockProbation.
constexpr std::uint64_t kSuspiciousPause = 60 * kDayMilliseconds;
constexpr std::uint64_t kSuspiciousPauseOfArchive = 2 * kDayMilliseconds;
constexpr std::uint64_t kClockProbation = kDayMilliseconds / 2;

/// Whether a slow clock may have given a name before `cutoff` to a later state. A backup that was renamed
/// looks the same, but must expire by its name, so this needs a fault that was seen in the log. On a remote,
/// the names of the pieces show such faults, so all members come to the same result. A change that is still
/// in the future does not count: a leader's clock that is years ahead would stop all pruning.
bool may_be_named_too_early(const Catalog& catalog, const Backup& backup, std::uint64_t cutoff) {
  const std::uint64_t changed = backup.changed.value_or(0);
  return changed > cutoff && catalog.is_past(changed) &&
         is_misdated(clock_faults_of(part_of(catalog, backup.cluster, backup.branch)), changed);
}

/// Of the backups of one history and key, in order, returns the number of those that are not needed. Neither
/// a time in the future nor one that goes back makes a backup replace those before it.
std::size_t count_expired(const Catalog& catalog, const std::vector<const Backup*>& backups,
                          std::uint64_t cutoff) {
  std::size_t base = 0;
  std::uint64_t latest = 0;
  for (std::size_t i = 0; i < backups.size(); ++i) {
    const std::uint64_t time = std::max(backups[i]->time, time_of_state(catalog, *backups[i]));
    if (!catalog.is_past(time) || time < latest) continue;
    if (time > cutoff) break;
    if (may_be_named_too_early(catalog, *backups[i], cutoff)) break;
    base = i;
    latest = time;
  }
  return base;
}

std::set<const Backup*> needed_backups(const Catalog& catalog, std::uint64_t cutoff) {
  using Copy = std::pair<History, std::uint64_t>;  // with its key
  std::map<Copy, std::vector<const Backup*>> copies;
  std::map<Copy, std::uint64_t> ends;
  for (const Backup& one : catalog.backups) copies[{history_of(one), one.key}].push_back(&one);
  for (const Piece& one : catalog.pieces) {
    std::uint64_t& end = ends[{history_of(one), one.key}];
    end = std::max(end, one.written);
  }
  std::map<History, std::uint64_t> newest_base;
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
    // Its key was given up before the cutoff.
    if (backups.back()->index < newest_base[copy.first] &&
        std::max(backups.back()->time, ends[copy]) < cutoff)
      continue;
    needed.insert(backups.begin(), backups.end());
  }
  std::map<History, std::uint64_t> newest_kept;  // the index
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

std::uint64_t expiry_cutoff(const Catalog& catalog, std::uint64_t days) {
  if (days > catalog.now / kDayMilliseconds) return 0;
  const std::uint64_t kept = days * kDayMilliseconds;
  std::uint64_t trusted = 0;
  const auto add = [&](std::uint64_t time) {
    if (time + kClockProbation < catalog.now) trusted = std::max(trusted, time);
  };
  for (const Backup& one : catalog.backups) add(one.time);
  for (const Piece& one : catalog.pieces) add(std::min(one.time, one.written));
  const std::uint64_t pause = catalog.pieces.empty() ? kSuspiciousPause : kSuspiciousPauseOfArchive;
  const std::uint64_t now = trusted != 0 && catalog.now - trusted > pause ? trusted : catalog.now;
  return now - std::min(now, kept);
}

std::vector<std::string> expired_files(const Catalog& catalog, std::uint64_t cutoff) {
  std::vector<std::string> files;
  const std::set<const Backup*> needed = needed_backups(catalog, cutoff);
  std::map<History, std::uint64_t> oldest_kept;  // the index
  for (const Backup& backup : catalog.backups) {
    if (!needed.contains(&backup)) {
      files.push_back(backup.path);
      continue;
    }
    std::uint64_t& oldest = oldest_kept.try_emplace(history_of(backup), backup.index).first->second;
    oldest = std::min(oldest, backup.index);
  }
  // Without any segment, the archiver and kvsnap restore --archive would take the history for an unknown one.
  std::map<History, std::uint64_t> last;
  for (const Piece& one : catalog.pieces)
    last[history_of(one)] = std::max(last[history_of(one)], one.last.index);
  std::map<std::string, bool> is_needed;  // a damaged segment has several pieces
  for (const Piece& piece : catalog.pieces) {
    is_needed[piece.path] |=
        (piece.written >= cutoff && catalog.is_past(piece.written)) ||
        piece.last.index >= std::min(oldest_kept[history_of(piece)], last[history_of(piece)]);
    // Retention never removes the last entry of a backup that it keeps, or a later one.
    RAFT_CHECK(is_needed[piece.path] || piece.last.index < oldest_kept[history_of(piece)]);
  }
  for (const auto& [path, is] : is_needed) {
    if (!is) files.push_back(path);
  }
  for (const Unfinished& file : catalog.unfinished) {
    if (file.written + kDayMilliseconds < cutoff) files.push_back(file.path);
  }
  return files;
}

}  // namespace kv::backup
