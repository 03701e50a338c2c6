#include "libkv/backup/remote_plan.h"

#include <algorithm>
#include <charconv>
#include <map>
#include <ranges>
#include <set>
#include <tuple>
#include <type_traits>

#include "libkv/backup/retention.h"
#include "libkv/backup/segment.h"
#include "libraft/base/check.h"
#include "libraft/base/units.h"

namespace kv::backup {
namespace {

constexpr std::string_view kPieceFolder = "log/";
constexpr std::string_view kKeyMarkerPrefix = "key-";
constexpr std::string_view kEndMarkerPrefix = "end-";
constexpr std::string_view kKeepMarkerPrefix = ".keep-";
/// The cluster in the name of a fence, which looks like a piece but has no entries (FORMAT.md#markers).
constexpr std::uint64_t kFenceCluster = ~std::uint64_t{0};
/// Indexes and revisions are below this, so sums of them cannot overflow.
constexpr std::uint64_t kNumberLimit = std::uint64_t{1} << 63U;

/// Removes a field and the character that ends it from `text`.
std::string_view take_field(std::string_view& text, char end) {
  const std::string_view field = text.substr(0, text.find(end));
  text.remove_prefix(std::min(text.size(), field.size() + 1));
  return field;
}

/// Returns 0 for invalid text. The caller notices that, because it formats the name again.
std::uint64_t take_number(std::string_view& text, char end, int base = 10) {
  const std::string_view field = take_field(text, end);
  std::uint64_t value = 0;
  std::from_chars(field.data(), field.data() + field.size(), value, base);
  return base == 10 && value >= kNumberLimit ? 0 : value;
}

template <class Number>
Number take(std::string_view& text, char end = '-') {
  return Number(take_number(text, end, std::is_same_v<Number, KeyId> ? 16 : 10));
}

/// A name has zeros for a hash that is not known.
std::optional<EntryHash> take_hash(std::string_view& text) {
  const std::uint64_t hash = take_number(text, '-', 16);
  return hash == 0 ? std::nullopt : std::optional(EntryHash(hash));
}

/// Return a field of a name, with the dash before it.
template <class Tag>
std::string field(raft::Strong<std::uint64_t, Tag> number) {
  return "-" + std::to_string(number.value());
}
std::string field(KeyId key) {
  return "-" + raft::format_hex(key.value());
}
std::string field(std::optional<EntryHash> hash) {
  return "-" + raft::format_hex(hash.value_or(EntryHash()).value());
}

/// Returns the size in `name`, or nothing if the name does not belong to `stem`.
std::optional<std::uint64_t> size_in(std::string_view name, const std::string& stem) {
  if (name.size() <= stem.size()) return std::nullopt;
  std::string_view rest = name.substr(stem.size() + 1);
  const bool is_encrypted = name.ends_with(kEncryptedSuffix);
  const bool has_writer = std::ranges::count(rest, '.') > (is_encrypted ? 1 : 0);
  const std::uint64_t writer = has_writer ? take_number(rest, '.', 16) : 0;
  const std::uint64_t bytes = take_number(rest, '.');
  return stored_name(stem, bytes, is_encrypted, writer) == name ? std::optional(bytes) : std::nullopt;
}

/// Returns whether the name is understood, like the next functions.
template <class Item>
bool add_if_complete(Catalog& catalog, std::vector<Item>& items, Item item, std::uint64_t bytes) {
  const auto expected = size_in(item.path, remote_stem(item));
  if (!expected) return false;
  if (!item.path.ends_with(kEncryptedSuffix)) item.key = kNoKey;
  if (*expected == bytes) {
    items.push_back(std::move(item));
  } else {
    catalog.unfinished.push_back({.cluster = item.cluster, .written = item.time, .path = item.path});
  }
  return true;
}

bool add_listed_piece(Catalog& catalog, std::string_view name, std::uint64_t bytes) {
  std::string_view rest = name.substr(kPieceFolder.size());
  rest = take_field(rest, '.');
  Piece piece{.bytes = bytes, .path = std::string(name)};
  piece.cluster = take_number(rest, '-', 16);
  piece.first = take<raft::Index>(rest);
  piece.last.index = take<raft::Index>(rest);
  piece.written = piece.last.time = piece.time = take<Time>(rest);
  if (!rest.empty()) {
    piece.branch = take_number(rest, '-');
    piece.key = take<KeyId>(rest);
    piece.before = take_hash(rest);
    piece.last.hash = take_hash(rest);
    piece.last.time = take<Time>(rest);
    piece.undated.index = take<raft::Index>(rest);
    piece.undated.time = take<Time>(rest);
  }
  if (piece.cluster == kFenceCluster && piece.key == kUnnamedKey) return true;
  return piece.first > raft::Index() && piece.first <= piece.last.index && piece.branch > 0 &&
         add_if_complete(catalog, catalog.pieces, std::move(piece), bytes);
}

bool add_listed_backup(Catalog& catalog, std::string_view name, std::uint64_t bytes) {
  std::string_view rest = name.substr(0, name.find('.'));
  const auto time = parse_backup_name(std::string(take_field(rest, 'Z')) + "Z.snap");
  if (!time) return false;
  take_field(rest, '-');
  Backup backup{.time = *time, .path = std::string(name)};
  backup.cluster = take_number(rest, '-', 16);
  backup.index = take<raft::Index>(rest);
  backup.revision = static_cast<std::int64_t>(take_number(rest, '-'));
  if (!rest.empty()) {
    backup.branch = take_number(rest, '-');
    backup.key = take<KeyId>(rest);
    backup.changed = take<Time>(rest);
  }
  return backup.branch > 0 && add_if_complete(catalog, catalog.backups, std::move(backup), bytes);
}

bool add_listed_end_marker(Catalog& catalog, std::string_view name) {
  std::string_view rest = name.substr(kEndMarkerPrefix.size());
  const EndMarker marker{
      .cluster = take_number(rest, '-', 16), .branch = take_number(rest, '-'), .time = take<Time>(rest, '.')};
  if (!size_in(name, remote_stem(marker))) return false;
  catalog.end_markers.push_back(marker);
  return true;
}

bool add_listed_keep_marker(Catalog& catalog, std::string_view name) {
  std::string_view rest = name.substr(kKeepMarkerPrefix.size());
  KeepMarker marker{
      .days = take_number(rest, '-'), .owner = take_number(rest, '.', 16), .path = std::string(name)};
  if (!size_in(name, remote_stem(marker))) return false;
  catalog.keep_markers.push_back(std::move(marker));
  return true;
}

bool add_listed_file(Catalog& catalog, std::string_view name, std::uint64_t bytes) {
  if (name.starts_with(kKeepMarkerPrefix)) return add_listed_keep_marker(catalog, name);
  if (name.starts_with(kEndMarkerPrefix)) return add_listed_end_marker(catalog, name);
  if (name.starts_with(kPieceFolder)) return add_listed_piece(catalog, name, bytes);
  if (!name.starts_with(kKeyMarkerPrefix)) return add_listed_backup(catalog, name, bytes);
  std::string_view rest = name.substr(kKeyMarkerPrefix.size());
  KeyMarker marker{.cluster = take_number(rest, '-', 16),
                   .branch = take_number(rest, '-'),
                   .number = take_number(rest, '-'),
                   .key = take<KeyId>(rest),
                   .index = take<raft::Index>(rest, '.'),
                   .path = std::string(name)};
  if (!size_in(name, remote_stem(marker))) return false;
  catalog.key_markers.push_back(std::move(marker));
  return true;
}

bool is_being_written(std::string_view name) {
  return name.ends_with(".part") || name.ends_with(".partial") || name.starts_with('.');
}

/// Merging sends entries a second time.
constexpr std::size_t kMergedPiecesMin = 4;

enum class Agreement : std::uint8_t { kSame, kUnknown, kAhead, kDifferent };

/// Without an archive, only the order of the backups shows that a cluster has gone back.
Agreement compare_backups(const Catalog& local, const Catalog& remote) {
  if (local.backups.empty()) return Agreement::kUnknown;
  const Backup& own = *newest_backup(local, history_of(local.backups.front()));
  const bool went_back =
      local.is_past(own.time) && std::ranges::any_of(remote.backups, [&](const Backup& one) {
        return one.time < own.time && has_gone_back({.index = one.index}, own.index);
      });
  return went_back ? Agreement::kDifferent : Agreement::kUnknown;
}

/// Logs that have one entry in common also have all before it.
Agreement compare_logs(const Catalog& local, const MarkAt& mark_at, const Catalog& remote) {
  if (local.pieces.empty()) return compare_backups(local, remote);
  const Mark own = last_mark(local.pieces);
  const IndexSet archived(local.pieces);
  std::optional<Mark> common;
  for (const Piece& piece : remote.pieces) {
    const raft::Index index = piece.last.index;
    if (index > own.index && contradicts(own, piece.last)) return Agreement::kDifferent;
    if ((!common || index > common->index) && archived.reach(index - 1) >= index) common = piece.last;
  }
  const std::optional<Mark> same = common ? mark_at(common->index) : std::nullopt;
  if (same && contradicts(*same, *common)) return Agreement::kDifferent;
  const raft::Index end = last_mark(remote.pieces).index;
  if (end <= own.index) return same ? Agreement::kSame : Agreement::kUnknown;
  // After a gap, only a backup has the newest state until the next write.
  const bool is_saved =
      std::ranges::any_of(local.backups, [end](const Backup& one) { return one.index >= end; });
  return is_saved ? Agreement::kUnknown : Agreement::kAhead;
}

bool shows_clock_fault(const Piece& piece) {
  return piece.last.time > piece.time + kClockSlack;
}

/// Whether the name of a piece proves as much as that of a part of it.
bool replaces(const Piece& whole, const Piece& part) {
  if (part.last.hash && contradicts(part.last, whole.last)) return false;  // it is of another branch
  return (shows_clock_fault(whole) || !shows_clock_fault(part)) &&
         (whole.last.index > part.last.index || whole.time >= part.time);
}

/// Returns the pieces that are in no other one, in order, and adds the others to `merged`. The order is
/// total, so uploaders with different listings never both delete what the other one keeps.
std::vector<const Piece*> largest_pieces(const Catalog& stored, std::vector<std::string>& merged) {
  std::vector<const Piece*> sorted;
  sorted.reserve(stored.pieces.size());
  for (const Piece& piece : stored.pieces) sorted.push_back(&piece);
  std::ranges::sort(sorted, [](const Piece* one, const Piece* other) {
    return std::tie(one->first, other->last.index, other->time, one->path) <
           std::tie(other->first, one->last.index, one->time, other->path);
  });
  std::vector<const Piece*> largest;
  for (const Piece* piece : sorted) {
    if (largest.empty() || piece->last.index > largest.back()->last.index) {
      largest.push_back(piece);
    } else if (replaces(*largest.back(), *piece)) {
      // A piece is only deleted as merged if one that stays has all its entries.
      RAFT_CHECK(largest.back()->first <= piece->first && piece->last.index <= largest.back()->last.index);
      merged.push_back(piece->path);
    }
  }
  return largest;
}

}  // namespace

std::string remote_stem(const Backup& backup) {
  const std::string name = backup_name(backup.time);
  std::string stem = name.substr(0, name.find('.')) + "-" + raft::format_hex(backup.cluster) +
                     field(backup.index) + "-" + std::to_string(backup.revision);
  if (backup.key != kUnnamedKey) {
    stem += "-" + std::to_string(backup.branch) + field(backup.key) + field(backup.changed.value_or(Time()));
  }
  return stem + ".snap";
}

std::string remote_stem(const Piece& piece) {
  std::string stem = std::string(kPieceFolder) + raft::format_hex(piece.cluster) + field(piece.first) +
                     field(piece.last.index) + field(piece.time);
  if (piece.key != kUnnamedKey) {
    stem += "-" + std::to_string(piece.branch) + field(piece.key) + field(piece.before) +
            field(piece.last.hash) + field(piece.last.time);
    if (piece.undated.index != raft::Index()) stem += field(piece.undated.index) + field(piece.undated.time);
  }
  return stem + ".kvlog";
}

std::string remote_stem(const KeyMarker& marker) {
  return std::string(kKeyMarkerPrefix) + raft::format_hex(marker.cluster) + "-" +
         std::to_string(marker.branch) + "-" + std::to_string(marker.number) + field(marker.key) +
         field(marker.index);
}

std::string remote_stem(const EndMarker& marker) {
  return std::string(kEndMarkerPrefix) + raft::format_hex(marker.cluster) + "-" +
         std::to_string(marker.branch) + field(marker.time);
}

std::string remote_stem(const KeepMarker& marker) {
  return std::string(kKeepMarkerPrefix) + std::to_string(marker.days) + "-" + raft::format_hex(marker.owner);
}

std::string stored_name(const std::string& stem, std::uint64_t bytes, bool is_encrypted,
                        std::uint64_t writer) {
  return stem + (writer == 0 ? "" : "." + raft::format_hex(writer)) + "." + std::to_string(bytes) +
         std::string(is_encrypted ? kEncryptedSuffix : "");
}

Catalog parse_listing(std::string_view listing) {
  Catalog catalog{.is_remote = true};
  std::vector<std::string_view> unknown;
  while (!listing.empty()) {
    std::string_view line = take_field(listing, '\n');
    const std::uint64_t bytes = take_number(line, ' ');
    if (!line.empty() && !add_listed_file(catalog, line, bytes) && !is_being_written(line))
      unknown.push_back(line);
  }
  for (const std::string_view name : unknown) {
    if (auto guess = guess_content(name)) catalog.unreadable.push_back(std::move(*guess));
  }
  if (!unknown.empty()) {
    catalog.damage.push_back(
        std::string(unknown.back()) + ": has a name that this version does not understand" +
        (unknown.size() > 1 ? ", like " + std::to_string(unknown.size() - 1) + " other files on the remote"
                            : ""));
  }
  return catalog;
}

std::optional<Unreadable> guess_content(std::string_view name) {
  Unreadable guess{.path = std::string(name)};
  const bool is_in_log = name.starts_with(kPieceFolder);
  if (is_in_log) name.remove_prefix(kPieceFolder.size());
  // Another folder may be the remote of another cluster.
  if (name.contains('/') || is_being_written(name)) return std::nullopt;
  // Somebody may have copied a segment here from a directory of backups.
  if (const auto copied = parse_segment_name(name)) {
    guess.cluster = copied->cluster;
    guess.index = copied->first;
    guess.time = Time(1);  // only its first entry can show that it is newer
    return guess;
  }
  std::string_view rest = name;
  const auto time = parse_backup_name(std::string(take_field(rest, 'Z')) + "Z.snap");
  if (time) take_field(rest, '-');
  if (!time) rest = name;
  guess.cluster = take_number(rest, '-', 16);
  guess.index = take<raft::Index>(rest);
  guess.time = time;
  if (!time && is_in_log) {
    guess.index = take<raft::Index>(rest);
    if (const Time named = take<Time>(rest); named != Time()) guess.time = named;
  }
  return guess.time || name.contains(".kvlog") ? std::optional(guess) : std::nullopt;
}

bool contradicts(const Mark& entry, const Mark& other) {
  if (entry.index == other.index && other.hash) return entry.hash != other.hash;
  return entry.index <= other.index && other.time != Time() && entry.time > other.time;
}

bool has_gone_back(const StoredLog& stored, std::optional<raft::Index> committed, const Mark& entry) {
  const Mark& last = stored.last;
  if (committed && *committed < stored.index) return true;
  if (!entry.hash) return entry.index == last.index && last.term && entry.term != last.term;
  if (entry.index > last.index) return false;
  return contradicts(entry, stored.mark_at ? stored.mark_at(entry.index).value_or(last) : last);
}

BranchChoice choose_branch(const Catalog& local, const MarkAt& mark_at, const Catalog& remote,
                           std::optional<std::uint64_t> current) {
  std::set<History> histories;
  for (const Backup& one : remote.backups) histories.insert(history_of(one));
  for (const Piece& one : remote.pieces) histories.insert(history_of(one));
  if (histories.empty()) return {.branch = current.value_or(1)};
  if (current) histories.insert({histories.begin()->cluster, *current});
  const std::uint64_t highest = histories.rbegin()->branch;
  for (const auto& [cluster, branch] : histories | std::views::reverse) {
    const Agreement found = compare_logs(local, mark_at, part_of(remote, cluster, branch));
    if (found == Agreement::kSame ||
        (found != Agreement::kDifferent && (branch == highest || branch == current)))
      return {.branch = branch, .is_ahead = found == Agreement::kAhead};
  }
  return {.branch = highest + 1};
}

bool is_of_later_branch(const Catalog& remote, const Piece& piece, const MarkAt& mark_at) {
  const auto is_later = [&](const Piece& one) {
    return one.cluster == piece.cluster && one.branch > piece.branch;
  };
  return std::ranges::any_of(remote.pieces, is_later) &&
         std::ranges::any_of(remote.pieces, [&](const Piece& one) {
           if (history_of(one) != history_of(piece) || one.last.index < piece.first ||
               one.last.time >= piece.last.time)
             return false;
           const auto entry = mark_at(std::min(one.last.index, piece.last.index));
           return entry && contradicts(*entry, one.last);
         });
}

Missing missing_files(const Catalog& local, const Catalog& stored, Time cutoff) {
  // Other members upload too, so their backups can make those in the directory unnecessary.
  Catalog both{.backups = stored.backups,
               .pieces = local.pieces,
               .clock_faults = clock_faults_of(stored),
               .now = local.now};
  std::ranges::copy_if(local.backups, std::back_inserter(both.backups), [&](const Backup& own) {
    return std::ranges::none_of(
        stored.backups, [&](const Backup& one) { return one.index == own.index && one.time == own.time; });
  });
  for (Backup& one : both.backups) std::tie(one.branch, one.key) = std::pair(1U, kNoKey);
  for (Piece& one : both.pieces) std::tie(one.branch, one.key) = std::pair(1U, kNoKey);
  for (ClockFault& one : both.clock_faults) one.branch = 1;
  const std::vector<std::string> paths = expired_files(both, cutoff);
  const std::set<std::string> expired(paths.begin(), paths.end());
  Missing missing;
  std::optional<raft::Index> oldest;
  raft::Index stored_base;
  raft::Index local_base;
  for (std::size_t i = 0; i < both.backups.size(); ++i) {
    const Backup& backup = both.backups[i];
    if (expired.contains(backup.path)) continue;
    oldest = std::min(backup.index, oldest.value_or(backup.index));
    raft::Index& base = i < stored.backups.size() ? stored_base : local_base;
    base = std::max(base, backup.index);
    if (i >= stored.backups.size()) missing.backups.push_back(backup);
  }
  std::ranges::sort(missing.backups, std::greater(),
                    [](const Backup& one) { return std::pair(one.index, one.time); });
  const IndexSet own(local.pieces);
  const IndexSet known(stored.pieces);
  const raft::Index base = stored_base != raft::Index() ? stored_base : local_base;
  missing.newest = own.first_not_in(known, base);
  // The entries before the oldest backup restore nothing, and are only sent as long as none can expire.
  const bool is_young =
      std::ranges::all_of(both.backups, [&](const Backup& one) { return one.time > cutoff; }) &&
      std::ranges::all_of(local.pieces, [&](const Piece& one) { return one.written > cutoff; });
  missing.older = own.first_not_in(known, is_young ? raft::Index() : oldest.value_or(raft::Index()));
  // A young segment can begin with old entries. Retention only keeps their piece if it reaches that backup.
  if (missing.older && missing.older->second < oldest.value_or(raft::Index()))
    missing.older = own.first_not_in(known, oldest.value_or(raft::Index()));
  if (missing.older) missing.older->second = std::min(missing.older->second, base);
  if (missing.older && missing.older->first > base) missing.older.reset();
  return missing;
}

bool needs_confirmation(Catalog remote, const History& history, const Confirmed& confirmed) {
  const auto is_misjudged = [&] {
    return !check_chosen(remote, history) ||
           std::ranges::count(succeeded_histories(remote), history, history_of<EndMarker>) != 0;
  };
  if (!is_misjudged()) return false;
  remote.confirmations.push_back(confirmed);
  return !is_misjudged();
}

Catalog take_files(Catalog& from, const std::function<bool(const std::string&)>& is_taken) {
  Catalog taken{.now = from.now};
  const auto has_path = [&](const auto& one) { return is_taken(one.path); };
  std::ranges::copy_if(from.backups, std::back_inserter(taken.backups), has_path);
  std::ranges::copy_if(from.pieces, std::back_inserter(taken.pieces), has_path);
  std::erase_if(from.backups, has_path);
  std::erase_if(from.pieces, has_path);
  return taken;
}

std::vector<std::string> replaced_files(const Catalog& damaged, const Catalog& intact) {
  std::vector<std::string> names;
  if (damaged.backups.empty() && damaged.pieces.empty()) return names;
  const std::vector<Period> periods = periods_of(intact);
  const auto has_states = [&](const History& history, raft::Index first, raft::Index last) {
    return std::ranges::any_of(periods, [&](const Period& one) {
      return history_of(one) == history && one.first <= first && last <= one.last;
    });
  };
  for (const Backup& one : damaged.backups) {
    if (has_states(history_of(one), one.index, one.index)) names.push_back(one.path);
  }
  for (const Piece& one : damaged.pieces) {
    // The entries before the oldest backup restore nothing.
    const Backup* const oldest = first_backup(intact, {.cluster = one.cluster, .branch = one.branch});
    if (oldest != nullptr &&
        has_states(history_of(one), std::max(one.first - 1, oldest->index), one.last.index))
      names.push_back(one.path);
  }
  return names;
}

Time time_of_piece(const Catalog& local, const Catalog& stored, Time begin, const Mark& last) {
  Time time;
  const auto add = [&](raft::Index index, Time until) {
    if (index <= last.index && local.is_past(until)) time = std::max(time, until);
  };
  for (const Confirmed& one : local.confirmations) add(one.index, one.time);
  for (const Backup& one : local.backups) add(one.index, one.time);
  for (const Piece& one : stored.pieces) add(one.last.index, one.time);
  for (const ClockFault& fault : clock_faults_of(local)) {
    if (is_misdated({fault}, last.time))
      return time + kClockSlack < last.time && time < begin ? time : fault.seen;
  }
  return std::max(time, last.time);
}

Mark undated_for(const Catalog& local, raft::Index first) {
  const Mark undated = last_undated(local.pieces);
  return undated.index != raft::Index() && undated.index + 1 >= first ? undated : Mark();
}

std::vector<IndexSet::Range> ranges_to_merge(const Catalog& local, const Catalog& stored,
                                             std::uint64_t span) {
  std::vector<std::string> ignored;
  const std::vector<const Piece*> pieces = largest_pieces(stored, ignored);
  const IndexSet own(local.pieces);
  const auto group_of = [span](const Piece* one) {
    return std::pair(one->time.value() / span, shows_clock_fault(*one));
  };
  std::vector<IndexSet::Range> ranges;
  for (std::size_t begin = 0, end = 0; begin < pieces.size(); begin = end) {
    const raft::Index first = pieces[begin]->first;
    std::uint64_t bytes = pieces[begin]->bytes;
    for (end = begin + 1; end < pieces.size(); ++end) {
      bytes += pieces[end]->bytes;
      if (group_of(pieces[end]) != group_of(pieces[begin]) || bytes > kPieceBytesMax ||
          own.reach(first - 1) < pieces[end]->last.index)
        break;
    }
    if (end - begin >= kMergedPiecesMin && pieces[begin]->time.value() / span < stored.now.value() / span)
      ranges.emplace_back(first, pieces[end - 1]->last.index);
  }
  return ranges;
}

std::vector<std::string> merged_files(const Catalog& stored) {
  std::vector<std::string> merged;
  largest_pieces(stored, merged);
  return merged;
}

std::vector<std::string> replacements_of(const Catalog& stored, const std::vector<std::string>& deleted) {
  const std::set<std::string> gone(deleted.begin(), deleted.end());
  std::map<History, IndexSet> entries;
  std::set<History> expiring;
  for (const Piece& one : stored.pieces) {
    if (gone.contains(one.path)) entries[history_of(one)].add(one.first, one.last.index);
  }
  for (const Backup& one : stored.backups) {
    if (gone.contains(one.path)) expiring.insert(history_of(one));
  }
  std::vector<std::string> names;
  for (const Piece& one : stored.pieces) {
    const IndexSet::Range whole(one.first, one.last.index);
    if (!gone.contains(one.path) &&
        IndexSet(std::vector{one}).first_not_in(entries[history_of(one)], raft::Index()) != whole)
      names.push_back(one.path);
  }
  for (const Backup& one : stored.backups) {
    if (!gone.contains(one.path) && expiring.contains(history_of(one))) names.push_back(one.path);
  }
  return names;
}

}  // namespace kv::backup
