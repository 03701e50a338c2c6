// What a set of backups and archived entries can restore, and from which files. Pure functions.
#pragma once

#include <compare>
#include <cstdint>
#include <limits>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "libkv/export.h"
#include "libraft/base/result.h"
#include "libraft/base/strong.h"
#include "libraft/base/timestamp.h"
#include "libraft/core/types.h"

namespace kv::backup {

/// In milliseconds since 1970. Time() is before all others: an entry without a time has it, and a file that
/// has all writes up to it proves nothing.
using Time = raft::Strong<std::uint64_t, struct TimeTag>;
/// Covers all fields of a log entry.
using EntryHash = raft::Strong<std::uint64_t, struct EntryHashTag>;
/// Tells apart the keys to which files are encrypted.
using KeyId = raft::Strong<std::uint64_t, struct KeyIdTag>;

/// For files in a directory, and for those whose names on a remote have the short form.
inline constexpr KeyId kUnnamedKey{0};
/// For files that are not encrypted.
inline constexpr KeyId kNoKey{1};

inline Time time_of(const raft::Entry& entry) {
  return Time(entry.time);
}
inline std::string format_time(Time time) {
  return raft::format_timestamp(time.value());
}

/// States that have followed each other. A cluster that is put back to an older copy of its data uses the
/// same log indexes again, and so begins its next branch.
struct History {
  std::uint64_t cluster = 0;
  std::uint64_t branch = 1;

  auto operator<=>(const History&) const = default;
};

/// The history of one of the following types.
template <class File>
History history_of(const File& file) {
  return {file.cluster, file.branch};
}

/// A snapshot that has all writes up to `time`, and may have some of the following seconds.
struct Backup {
  std::uint64_t cluster = 0;
  std::uint64_t branch = 1;
  raft::Index index;
  std::int64_t revision = 0;
  Time time;
  KeyId key = kUnnamedKey;
  /// Its state has been the same since this time. Not set until the file has been read.
  std::optional<Time> changed;
  std::string path;
  bool is_cold = false;  ///< in a storage class from which it must be retrieved before it can be read
};

/// Identifies a log entry by its content.
struct Mark {
  raft::Index index;
  Time time;                      ///< by the clock of the leader
  std::optional<EntryHash> hash;  ///< if it is not known, `time` may be later than that of the entry
  std::optional<raft::Term> term;
};

/// Consecutive intact entries in a file. Together with those before them, they have all writes up to `time`.
struct Piece {
  std::uint64_t cluster = 0;
  std::uint64_t branch = 1;
  raft::Index first;
  std::optional<EntryHash> before;  ///< of the entry before the first one
  Mark last;
  /// The last entry of the log that has no time, with the time of the next one if that is known.
  Mark undated;
  Time time;
  Time written;  ///< determines its age
  KeyId key = kUnnamedKey;
  std::uint64_t bytes = 0;
  std::string path;
  bool is_cold = false;
};

/// The entries up to `index` have all writes up to `time`.
struct Confirmed {
  std::uint64_t cluster = 0;
  std::uint64_t branch = 1;
  raft::Index index;
  Time time;
};

/// A leader's clock was ahead: when it was `seen`, there were entries with times up to `until`.
struct ClockFault {
  std::uint64_t cluster = 0;
  std::uint64_t branch = 1;
  Time seen;
  Time until;
};

/// A file whose writing was interrupted.
struct Unfinished {
  std::optional<std::uint64_t> cluster;
  Time written;
  std::string path;
};

/// A file that looks like a backup or a segment, but is damaged or has a later format. The numbers are those
/// that its name suggests.
struct Unreadable {
  std::uint64_t cluster = 0;
  raft::Index index;
  std::optional<Time> time;
  std::string path;
};

/// On a remote: uploads have used `key` since the history had the entry `index`.
struct KeyMarker {
  std::uint64_t cluster = 0;
  std::uint64_t branch = 1;
  std::uint64_t number = 0;  ///< the highest one counts
  KeyId key;
  raft::Index index;
  std::string path;
};

/// A file on a remote which says that at `time`, a restored cluster replaced this history in the directory
/// from which it was uploaded.
struct EndMarker {
  std::uint64_t cluster = 0;
  std::uint64_t branch = 1;
  Time time;
};

/// On a remote: the uploader of one directory of backups has a retention of so many days.
struct KeepMarker {
  std::uint64_t days = 0;
  std::uint64_t owner = 0;  ///< tells apart the directories
  std::string path;
};

inline constexpr std::uint64_t kDayMilliseconds = 86'400'000;
/// Clocks that differ by more than this are not both right.
inline constexpr std::uint64_t kClockSlack = 10'000;

/// Finds the faults of clocks in one log, whose times no longer show them once they have passed. Both
/// functions return a fault if it is new or has become longer.
class KV_EXPORT ClockWatch {
 public:
  explicit ClockWatch(std::uint64_t cluster) : seen_{.cluster = cluster} {}

  /// Compares the time of the newest entry with the clock.
  std::optional<ClockFault> compare(Time time, Time now);
  /// Takes the entries in order. A leader repeats the last time while its clock is behind it. If a term
  /// begins like that soon after the times have jumped ahead, the jump was wrong.
  std::optional<ClockFault> add(raft::Term term, Time time);

 private:
  ClockFault seen_;
  raft::Term term_;  // of the last entry, like the next one
  Time time_;
  Time before_jump_;
  std::uint64_t jump_ = 0;  // its length; 0: there was no recent one
};

/// The content of a directory of backups, or of its remote copy.
struct Catalog {
  std::vector<Backup> backups;
  std::vector<Piece> pieces;
  std::vector<Confirmed> confirmations;
  std::vector<ClockFault> clock_faults;
  std::vector<Unfinished> unfinished;
  std::vector<Unreadable> unreadable;
  std::vector<KeyMarker> key_markers;
  std::vector<EndMarker> end_markers;
  std::vector<KeepMarker> keep_markers;
  std::vector<std::string> damage;
  /// An idle cluster confirms its state in a directory every second, but leaves no trace on a remote.
  bool is_remote = false;
  Time now{std::numeric_limits<std::int64_t>::max()};  ///< when it was read

  /// A time in the future proves nothing.
  [[nodiscard]] bool is_past(Time time) const { return time <= now + kClockSlack; }
};

/// Orders the backups of one history by their last entries, and then by their names.
bool is_newer(const Backup& one, const Backup& other);
/// Returns a time at which the cluster had the state of a backup. Earlier ones need the history of its keys,
/// which may be compacted, so the time in its name is not enough.
Time time_of_state(const Catalog& catalog, const Backup& backup);

/// Returns the files of a cluster: those of all branches and keys, or only of the given ones.
KV_EXPORT Catalog part_of(const Catalog& catalog, std::uint64_t cluster,
                          std::optional<std::uint64_t> branch = {}, std::optional<KeyId> key = {});

/// Leaves out the files in cold storage, and returns their number.
KV_EXPORT std::size_t leave_out_cold(Catalog& catalog);

/// Returns the last entry of the pieces; its index is 0 if there are none.
KV_EXPORT Mark last_mark(const std::vector<Piece>& pieces);
/// Returns the last entry without a time in the pieces of one history, with a time by which the next one was
/// written. Both are 0 if they are not known.
KV_EXPORT Mark last_undated(const std::vector<Piece>& pieces);

/// A set of log indexes.
class KV_EXPORT IndexSet {
 public:
  using Range = std::pair<raft::Index, raft::Index>;  ///< the first and the last index

  IndexSet() = default;
  /// The pieces must be of one history.
  explicit IndexSet(const std::vector<Piece>& pieces);

  void add(raft::Index first, raft::Index last);
  /// Returns the highest index up to which all after `after` are in the set; `after` if the next one is not.
  [[nodiscard]] raft::Index reach(raft::Index after) const;
  /// Returns the lowest range after `after` that is in this set, but not in `other`.
  [[nodiscard]] std::optional<Range> first_not_in(const IndexSet& other, raft::Index after) const;
  /// Returns 0 if the set is empty.
  [[nodiscard]] raft::Index last() const {
    return ranges_.empty() ? raft::Index() : ranges_.rbegin()->second;
  }

 private:
  std::map<raft::Index, raft::Index> ranges_;  // they do not touch each other
};

/// Returns, in order, up to when the entries up to each index are known to have all writes.
KV_EXPORT std::vector<Confirmed> confirmations_of(const Catalog& catalog);
/// Returns the faults that are noted in the catalog or that its times show, without overlaps.
KV_EXPORT std::vector<ClockFault> clock_faults_of(const Catalog& catalog);
/// Whether an entry with this time may have been written earlier. The faults are those of its history.
KV_EXPORT bool is_misdated(const std::vector<ClockFault>& faults, Time time);

/// A period of one history.
struct Period {
  std::uint64_t cluster = 0;
  std::uint64_t branch = 1;
  Time from;
  Time until;
  raft::Index first;  ///< the last entry of the state at `from`
  raft::Index last;
  bool lacks_times = false;  ///< the files do not say when its states began
};

/// Returns the periods of which every state can be restored, in the order in which they end.
KV_EXPORT std::vector<Period> periods_of(const Catalog& catalog);
/// Returns the backup with which one of them begins.
KV_EXPORT const Backup* first_backup(const Catalog& catalog, const Period& period);
/// Returns those in which a state may only be found by its revision, because times are wrong or missing.
KV_EXPORT std::vector<Period> misdated_periods(const Catalog& catalog);
/// Returns the last one of a history.
KV_EXPORT std::optional<Period> newest_period(const Catalog& catalog, const History& history);
/// Returns the history that was archived or backed up last. Its cluster is 0 if there is none.
KV_EXPORT History newest_history(const Catalog& catalog);
/// Returns null if the history has no backup.
KV_EXPORT const Backup* newest_backup(const Catalog& catalog, const History& history);
/// Returns the ID of the cluster and, if it has several branches, a dot and the number of this one.
KV_EXPORT std::string history_name(const Catalog& catalog, const History& history);
/// For error messages: "these can be restored: TIME to TIME of cluster ID, ...".
KV_EXPORT std::string describe_periods(const Catalog& catalog);

/// A state that is to be restored. Without a time and a revision, it is the newest one.
struct WantedState {
  std::optional<std::uint64_t> cluster;
  std::optional<std::uint64_t> branch;
  std::optional<Time> time;
  std::optional<std::int64_t> revision;
};
/// Returns the backups from which the state can be restored, the best one first. Errors: kInvalidArgument
/// if the history is not obvious, kNotFound if it has no backup, kLimit if the time is in no period,
/// kMismatch if the newest state may be in an unreadable file.
KV_EXPORT raft::Result<std::vector<Backup>> choose_backups(const Catalog& catalog, const WantedState& wanted);
/// Returns the copies of the first backup after a wanted revision. The history of their keys may have a
/// revision that the archive lacks.
KV_EXPORT std::vector<Backup> backups_after_gap(const Catalog& catalog, const WantedState& wanted);
/// Fails if the backups of a history must not be called complete, because a restore of the newest state would
/// take another history without asking, or would refuse an unreadable file.
KV_EXPORT raft::Result<void> check_chosen(const Catalog& catalog, const History& history);
/// Returns the histories that have stored nothing since a restored cluster began, each with that time.
KV_EXPORT std::vector<EndMarker> succeeded_histories(const Catalog& catalog);
/// Returns few pieces of one history with the entries after `after`, in order: up to a gap, or to an entry
/// that is later than `time`.
KV_EXPORT std::vector<Piece> choose_pieces(const std::vector<Piece>& pieces, raft::Index after,
                                           std::optional<Time> time);

/// By how much a restore or a recovery increases the revision if the clock cannot be used.
inline constexpr std::int64_t kFixedIncrease = 1'000'000'000;
/// Otherwise they continue with the number of microseconds since 2026-01-01. No cluster writes a million
/// times a second, so this is beyond the revisions of all earlier ones. It is below 2^53 for centuries.
/// Returns the increase of `revision`, or nothing if the clock is behind it.
KV_EXPORT std::optional<std::int64_t> increase_by_clock(std::int64_t revision, Time now);

/// Returns the time for the name of a backup that has all writes up to `confirmed`, whose last write is dated
/// `changed`, and whose state was read by `read`. If the backup has stalled in between, the first of these
/// would make the second look like that of a wrong clock.
KV_EXPORT Time time_for_name(Time confirmed, Time changed, Time read);
/// Returns the name of a backup, such as 2026-12-17T020000Z.snap.
KV_EXPORT std::string backup_name(Time time);
/// Returns the time in such a name, or nothing if it is another one.
KV_EXPORT std::optional<Time> parse_backup_name(std::string_view name);

}  // namespace kv::backup
