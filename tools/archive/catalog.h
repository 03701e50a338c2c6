// What a set of backups and archived entries can restore, and what it no longer needs. Pure functions. Times
// are in milliseconds since 1970.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "libkv/directory/backup_notes.h"
#include "tools/common/outcome.h"

namespace tools {

/// A snapshot that has all writes up to `time`.
struct Backup {
  std::uint64_t cluster = 0;
  std::uint64_t index = 0;
  std::int64_t revision = 0;
  std::uint64_t time = 0;
  std::uint64_t written = 0;  ///< determines its age
  std::string path;
};

/// Consecutive intact entries in a file. Together with those before them, they have all writes up to `time`.
struct Piece {
  std::uint64_t cluster = 0;
  std::uint64_t first = 0;
  std::uint64_t last = 0;
  std::uint64_t time = 0;
  std::uint64_t written = 0;  ///< determines its age
  std::string path;
};

/// The content of a directory of backups, or of its remote copy. Each cluster ID is a history of its own.
struct Catalog {
  std::vector<Backup> backups;
  std::vector<Piece> pieces;
  std::vector<kv::Confirmation> confirmations;
  std::map<std::string, std::uint64_t> unfinished;  ///< files whose writing was interrupted, and when
  std::vector<std::string> damage;
};

/// A set of log indexes.
class IndexSet {
 public:
  using Range = std::pair<std::uint64_t, std::uint64_t>;  ///< the first and the last index

  IndexSet() = default;
  IndexSet(const std::vector<Piece>& pieces, std::uint64_t cluster);

  void add(std::uint64_t first, std::uint64_t last);
  /// Returns the highest index up to which all after `after` are in the set; `after` if the next one is not.
  [[nodiscard]] std::uint64_t reach(std::uint64_t after) const;
  /// Returns the lowest range after `after` that is in this set, but not in `other`.
  [[nodiscard]] std::optional<Range> first_not_in(const IndexSet& other, std::uint64_t after) const;
  /// Returns 0 if the set is empty.
  [[nodiscard]] std::uint64_t last() const { return ranges_.empty() ? 0 : ranges_.rbegin()->second; }

 private:
  std::map<std::uint64_t, std::uint64_t> ranges_;  // they do not touch each other
};

/// A period of one history, of which every moment can be restored.
struct Period {
  std::uint64_t cluster = 0;
  std::uint64_t from = 0;
  std::uint64_t until = 0;
  std::uint64_t first = 0;  ///< the last entry of the state at `from`
  std::uint64_t last = 0;
};

/// Returns the periods that can be restored, in the order in which they end.
std::vector<Period> periods_of(const Catalog& catalog);
/// Returns the last one of a history.
std::optional<Period> newest_period(const Catalog& catalog, std::uint64_t cluster);
/// Returns the cluster that was archived or backed up last; 0 if there is none.
std::uint64_t newest_history(const Catalog& catalog);
/// Returns null if the cluster has no backup.
const Backup* newest_backup(const Catalog& catalog, std::uint64_t cluster);
/// For error messages: "these can be restored: TIME to TIME of cluster ID, ...".
std::string describe_periods(const Catalog& catalog);

/// A state that is to be restored. Without a time and a revision, it is the newest one.
struct WantedState {
  std::optional<std::uint64_t> cluster;
  std::optional<std::uint64_t> time;
  std::optional<std::int64_t> revision;
};
/// Returns the backups from which the state can be restored, the best one first. Exit codes of failures: 64
/// if several histories have it, 66 if its history has no backup, 79 if the time is after all periods.
Outcome<std::vector<Backup>> choose_backups(const Catalog& catalog, const WantedState& wanted);

/// Returns the files that were written before `cutoff` and are not needed by newer backups. The newest backup
/// of each history and the entries after it are never among them. Backups come first.
std::vector<std::string> expired_files(const Catalog& catalog, std::uint64_t cutoff);

/// Returns the name of a backup, such as 2026-12-17T020000Z.snap.
std::string backup_name(std::uint64_t time);
/// Returns the time in such a name, or nothing if it is another one.
std::optional<std::uint64_t> parse_backup_name(std::string_view name);

}  // namespace tools
