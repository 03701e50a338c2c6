#include "tools/archive/catalog.h"

#include <algorithm>
#include <array>
#include <ctime>
#include <functional>
#include <set>
#include <tuple>

#include "tools/common/escape.h"
#include "tools/common/timestamp.h"

namespace tools {
namespace {

constexpr const char* kBackupNameFormat = "%Y-%m-%dT%H%M%SZ.snap";
/// Histories whose revisions are closer than the usual increase of a restore may have the same ones.
constexpr std::int64_t kDistinctRevisions = 1'000'000'000;

bool is_newer(const Backup& one, const Backup& other) {
  return std::tie(one.index, one.time) > std::tie(other.index, other.time);
}

/// Returns the period that begins with each backup.
std::vector<Period> periods_by_backup(const Catalog& catalog) {
  std::map<std::uint64_t, IndexSet> archived;
  for (const Piece& piece : catalog.pieces) archived[piece.cluster].add(piece.first, piece.last);
  std::vector<Period> periods;
  periods.reserve(catalog.backups.size());
  for (const Backup& backup : catalog.backups) {
    Period period{.cluster = backup.cluster,
                  .from = backup.time,
                  .until = backup.time,
                  .first = backup.index,
                  .last = archived[backup.cluster].reach(backup.index)};
    const auto extend = [&](std::uint64_t cluster, std::uint64_t index, std::uint64_t time) {
      if (cluster == period.cluster && index <= period.last) period.until = std::max(period.until, time);
    };
    for (const Piece& piece : catalog.pieces) extend(piece.cluster, piece.last, piece.time);
    for (const kv::Confirmation& one : catalog.confirmations) extend(one.cluster, one.index, one.time);
    periods.push_back(period);
  }
  return periods;
}

using BackupFilter = std::function<bool(const Backup&, const Period&)>;

std::vector<Backup> backups_where(const Catalog& catalog, const WantedState& wanted,
                                  const BackupFilter& filter) {
  const std::vector<Period> periods = periods_by_backup(catalog);
  std::vector<Backup> found;
  for (std::size_t i = 0; i < periods.size(); ++i) {
    const Backup& backup = catalog.backups[i];
    if (wanted.cluster.value_or(backup.cluster) == backup.cluster && filter(backup, periods[i]))
      found.push_back(backup);
  }
  std::ranges::sort(found, is_newer);
  return found;
}

std::vector<Backup> backups_for_time(const Catalog& catalog, const WantedState& wanted) {
  const std::uint64_t time = *wanted.time;
  auto found = backups_where(catalog, wanted, [time](const Backup&, const Period& period) {
    return period.from <= time && time <= period.until;
  });
  if (!found.empty()) return found;
  // The history of the keys in the next backup may go back far enough.
  found =
      backups_where(catalog, wanted, [time](const Backup& one, const Period&) { return one.time > time; });
  if (found.empty()) return found;
  return {*std::ranges::min_element(found, {}, &Backup::time)};
}

std::vector<Backup> backups_for_revision(const Catalog& catalog, const WantedState& wanted) {
  auto found = backups_where(catalog, wanted, [](const Backup&, const Period&) { return true; });
  if (found.empty()) return found;
  const Backup oldest = *std::ranges::min_element(found, {}, &Backup::revision);
  std::erase_if(found, [&](const Backup& one) { return one.revision > *wanted.revision; });
  if (found.empty()) return {oldest};
  const std::int64_t nearest = std::ranges::max_element(found, {}, &Backup::revision)->revision;
  std::erase_if(found,
                [nearest](const Backup& one) { return nearest - one.revision >= kDistinctRevisions / 2; });
  return found;
}

}  // namespace

IndexSet::IndexSet(const std::vector<Piece>& pieces, std::uint64_t cluster) {
  for (const Piece& piece : pieces) {
    if (piece.cluster == cluster) add(piece.first, piece.last);
  }
}

void IndexSet::add(std::uint64_t first, std::uint64_t last) {
  auto at = ranges_.upper_bound(first);
  if (at != ranges_.begin() && std::prev(at)->second + 1 >= first) --at;
  while (at != ranges_.end() && at->first <= last + 1) {
    first = std::min(first, at->first);
    last = std::max(last, at->second);
    at = ranges_.erase(at);
  }
  ranges_.emplace(first, last);
}

std::uint64_t IndexSet::reach(std::uint64_t after) const {
  const auto later = ranges_.upper_bound(after + 1);
  return later == ranges_.begin() ? after : std::max(after, std::prev(later)->second);
}

std::optional<IndexSet::Range> IndexSet::first_not_in(const IndexSet& other, std::uint64_t after) const {
  for (const auto& [first, last] : ranges_) {
    const std::uint64_t known = other.reach(std::max(after, first - 1));
    if (known >= last) continue;
    const auto next = other.ranges_.upper_bound(known);
    return Range{known + 1, next == other.ranges_.end() ? last : std::min(last, next->first - 1)};
  }
  return std::nullopt;
}

std::vector<Period> periods_of(const Catalog& catalog) {
  std::vector<Period> all = periods_by_backup(catalog);
  std::ranges::sort(all, {}, [](const Period& one) { return std::tuple(one.cluster, one.first, one.from); });
  std::vector<Period> joined;
  for (const Period& period : all) {
    if (joined.empty() || joined.back().cluster != period.cluster || joined.back().last < period.first) {
      joined.push_back(period);
      continue;
    }
    joined.back().until = std::max(joined.back().until, period.until);
    joined.back().last = std::max(joined.back().last, period.last);
  }
  std::ranges::sort(joined, {}, &Period::until);
  return joined;
}

std::optional<Period> newest_period(const Catalog& catalog, std::uint64_t cluster) {
  std::optional<Period> newest;
  for (const Period& period : periods_of(catalog)) {
    if (period.cluster == cluster && (!newest || period.last > newest->last)) newest = period;
  }
  return newest;
}

std::uint64_t newest_history(const Catalog& catalog) {
  std::pair<std::uint64_t, std::uint64_t> newest;
  for (const Backup& one : catalog.backups) newest = std::max(newest, std::pair(one.time, one.cluster));
  for (const Piece& one : catalog.pieces) newest = std::max(newest, std::pair(one.time, one.cluster));
  for (const kv::Confirmation& one : catalog.confirmations)
    newest = std::max(newest, std::pair(one.time, one.cluster));
  return newest.second;
}

const Backup* newest_backup(const Catalog& catalog, std::uint64_t cluster) {
  const Backup* newest = nullptr;
  for (const Backup& backup : catalog.backups) {
    if (backup.cluster == cluster && (newest == nullptr || is_newer(backup, *newest))) newest = &backup;
  }
  return newest;
}

std::string describe_periods(const Catalog& catalog) {
  std::string text;
  for (const Period& period : periods_of(catalog)) {
    text += text.empty() ? "these can be restored: " : ", ";
    text += format_timestamp(period.from) + " to " + format_timestamp(period.until) + " of cluster " +
            id_text(period.cluster);
  }
  return text.empty() ? "nothing can be restored" : text;
}

Outcome<std::vector<Backup>> choose_backups(const Catalog& catalog, const WantedState& wanted) {
  const std::uint64_t cluster = wanted.cluster.value_or(newest_history(catalog));
  const Backup* const newest = newest_backup(catalog, cluster);
  if (catalog.backups.empty()) return refuse(kExitNoInput, "there is no backup; kvsnap backup makes one");
  if (newest == nullptr && (wanted.cluster || (!wanted.time && !wanted.revision))) {
    return refuse(kExitNoInput, "there is no backup of cluster " + id_text(cluster) +
                                    "; choose another one with --history; " + describe_periods(catalog));
  }
  if (!wanted.time && !wanted.revision) {
    return backups_where(catalog, {.cluster = cluster}, [newest](const Backup&, const Period& period) {
      return period.last >= newest->index;
    });
  }
  std::vector<Backup> found =
      wanted.time ? backups_for_time(catalog, wanted) : backups_for_revision(catalog, wanted);
  if (found.empty()) {
    return refuse(kExitLimit, "the state at " + format_timestamp(*wanted.time) +
                                  " is not known; without --at, the newest one is restored; " +
                                  describe_periods(catalog));
  }
  if (std::ranges::any_of(found, [&](const Backup& one) { return one.cluster != found.front().cluster; })) {
    return refuse_usage("several clusters may have had this state; choose one with --history; " +
                        describe_periods(catalog));
  }
  return found;
}

std::vector<std::string> expired_files(const Catalog& catalog, std::uint64_t cutoff) {
  std::vector<std::string> files;
  std::map<std::uint64_t, std::uint64_t> oldest_kept;  // the index, by cluster
  for (const Backup& backup : catalog.backups) {
    if (backup.written < cutoff && &backup != newest_backup(catalog, backup.cluster)) {
      files.push_back(backup.path);
      continue;
    }
    std::uint64_t& oldest = oldest_kept.try_emplace(backup.cluster, backup.index).first->second;
    oldest = std::min(oldest, backup.index);
  }
  // Without any segment, the archiver and kvsnap restore --archive would take the history for an unknown one.
  std::map<std::uint64_t, std::uint64_t> last;
  for (const Piece& piece : catalog.pieces) last[piece.cluster] = std::max(last[piece.cluster], piece.last);
  std::map<std::string, bool> is_needed;  // a damaged segment has several pieces
  for (const Piece& piece : catalog.pieces) {
    is_needed[piece.path] |=
        piece.written >= cutoff || piece.last >= std::min(oldest_kept[piece.cluster], last[piece.cluster]);
  }
  for (const auto& [path, needed] : is_needed) {
    if (!needed) files.push_back(path);
  }
  for (const auto& [path, written] : catalog.unfinished) {
    if (written < cutoff) files.push_back(path);
  }
  return files;
}

std::string backup_name(std::uint64_t time) {
  const auto seconds = static_cast<std::time_t>(time / 1000);
  std::tm parts{};
  ::gmtime_r(&seconds, &parts);
  std::array<char, 64> name{};
  return {name.data(), std::strftime(name.data(), name.size(), kBackupNameFormat, &parts)};
}

std::optional<std::uint64_t> parse_backup_name(std::string_view name) {
  std::tm parts{};
  if (::strptime(std::string(name).c_str(), kBackupNameFormat, &parts) == nullptr) return std::nullopt;
  const std::time_t seconds = ::timegm(&parts);
  const std::uint64_t time = static_cast<std::uint64_t>(seconds) * 1000;
  return seconds > 0 && backup_name(time) == name ? std::optional(time) : std::nullopt;
}

}  // namespace tools
