// What the core knows about its log: the term of every entry, the newest entries themselves, and the cluster
// configurations.
#pragma once

#include <cstddef>
#include <deque>
#include <optional>
#include <vector>

#include "libraft/core/membership.h"
#include "libraft/core/types.h"

namespace raft {

/// The log from `base` (exclusive) to `last`. Terms never decrease along the log, so a few TermRuns describe
/// a log of any length.
class LogView {
 public:
  LogView() = default;
  /// A log that was found on disk. None of its entries are in memory yet.
  LogView(EntryId base, Index last, std::vector<TermRun> runs);

  [[nodiscard]] EntryId base() const { return base_; }
  [[nodiscard]] EntryId last() const;
  /// Returns the term of the entry at `index`, or nothing if `index` is before base or after last.
  [[nodiscard]] std::optional<Term> term_at(Index index) const;
  /// True if the log contains the entry `id`; all entries before it then match as well (§5.3). {0,0} always
  /// matches.
  [[nodiscard]] bool matches(EntryId id) const;
  /// Returns the newest entry at or before `index` whose term is at most `term`, or base if there is none.
  [[nodiscard]] EntryId newest_at_most(Index index, Term term) const;

  /// Appends an entry. Its index must be last + 1, and its term at least that of the last entry.
  void append(const Entry& entry);
  /// Removes `first` and all entries after it. Requires base < first.
  void truncate_from(Index first);

  /// Removes all entries up to and including `upto`, which must be in this log.
  void compact_to(Index upto);

  /// Returns the entries [first, last] from memory: at least one, and not more than `bytes_max` payload bytes
  /// otherwise. Returns nothing if `first` is no longer in memory.
  [[nodiscard]] std::optional<std::vector<Entry>> cached(Index first, Index last,
                                                         std::size_t bytes_max) const;
  /// Removes the oldest entries from memory until they use at most `bytes_max` bytes. Entries after
  /// `keep_after` always stay.
  void trim_cache(Index keep_after, std::size_t bytes_max);

 private:
  void drop_oldest();

  EntryId base_;
  Index last_;
  std::vector<TermRun> runs_;  // ascending by first and by term
  std::deque<Entry> cache_;    // contiguous; ends at last_ if not empty
  std::size_t cache_bytes_ = 0;
};

/// The newest committed configuration and all later ones in the log. A member uses the newest one, even
/// before it is committed (§6).
class ConfigurationLog {
 public:
  /// `found` is ascending, and its first configuration is committed. It is empty for a new member, which
  /// knows no other members.
  explicit ConfigurationLog(std::vector<Configuration> found);

  [[nodiscard]] const Configuration& newest() const { return known_.back(); }
  /// Returns the newest configuration at or before `index`, which must not be before the committed one.
  [[nodiscard]] const Configuration& at(Index index) const;
  void append(Configuration configuration);
  /// Removes the configurations at or after `first`, when the log removes these entries because they conflict
  /// with the leader's.
  void truncate_from(Index first);
  void commit_to(Index index);
  /// Takes that of a snapshot, unless a later one is known to be committed.
  void add_committed(Configuration configuration);

 private:
  std::vector<Configuration> known_ = {{}};  // ascending; all but the first may be uncommitted
};

}  // namespace raft
