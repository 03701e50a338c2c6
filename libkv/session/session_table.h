// The results of the writes that were made in sessions. A retry gets the result of the first attempt and
// changes nothing (section 6.3 of the Raft thesis). The table is part of the replicated state, has a limited
// size and uses no clock.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "libkv/mvcc/rows/record.h"
#include "libkv/mvcc/table_row.h"
#include "libkv/session/session.h"
#include "libkv/session/session_limits.h"
#include "libraft/base/result.h"

namespace kv {

/// The stored result of a write (libkv/mvcc/FORMAT.md).
struct SessionRow {
  SessionId session;
  std::uint64_t sequence = 0;
  std::uint64_t write_index = 0;      ///< index of the entry with the write
  std::uint64_t discarded_up_to = 0;  ///< results up to this sequence number had been discarded at that time
  std::string result;                 ///< encoded by libkv/machine

  bool operator==(const SessionRow&) const = default;
};

std::string session_key(const SessionId& session, std::uint64_t sequence);
TableRow session_row(const SessionRow& row);
/// Returns kCorruption, or kMismatch if the version of the row is unknown.
raft::Result<SessionRow> decode_session(std::string_view key, std::string_view value);

/// Returns the row under kSessionPrefix itself, which contains the horizon: the index of the newest write of
/// all sessions that have been removed.
TableRow session_horizon_row(std::uint64_t horizon);
raft::Result<std::uint64_t> decode_session_horizon(std::string_view value);

/// The same on every member that has applied the same entries. If a limit is exceeded, the sessions that have
/// not been used for the longest time are removed. Later writes of a removed session are rejected, so that no
/// write is applied twice. Thread: one at a time.
class SessionTable {
 public:
  explicit SessionTable(const SessionLimits& limits = {}) : limits_(limits) {}
  /// Loads the table from the rows under kSessionPrefix, in key order. `applied` is the last applied entry of
  /// the state. Returns kCorruption with the location of the error.
  static raft::Result<SessionTable> from_rows(const std::vector<TableRow>& rows, std::uint64_t applied,
                                              const SessionLimits& limits = {});

  /// The write has not been applied yet.
  struct New {};
  /// The write has been applied, and its result is known.
  struct Completed {
    std::string_view result;  ///< valid until the table changes
  };
  /// The write may have been applied, but its result has been discarded.
  struct Discarded {};
  /// The session has been removed, and it is unknown which of its writes were applied.
  struct Expired {};
  using WriteStatus = std::variant<New, Completed, Discarded, Expired>;

  /// Returns what is known about a write. `index` is the index of the entry that contains it.
  [[nodiscard]] WriteStatus status_of(const SessionTag& tag, std::uint64_t index) const;

  /// Stores the result of a write that was New. `index` is the index of the entry that contained it, and must
  /// be greater than that of all earlier writes.
  RowChanges add_result(const SessionTag& tag, std::uint64_t index, std::string result);
  /// Replaces the results for which `replace` returns another one, and returns their rows.
  std::vector<TableRow> replace_results(
      const std::function<std::optional<std::string>(std::string_view)>& replace);

  /// Compares the contents, but not the limits.
  bool operator==(const SessionTable& other) const {
    return horizon_ == other.horizon_ && sessions_ == other.sessions_;
  }
  [[nodiscard]] const SessionLimits& limits() const { return limits_; }
  [[nodiscard]] std::size_t sessions() const { return sessions_.size(); }
  [[nodiscard]] std::size_t bytes() const { return bytes_; }

 private:
  struct Session {
    std::uint64_t write_index = 0;      // index of the entry with the newest write
    std::uint64_t discarded_up_to = 0;  // results up to this sequence number have been discarded
    std::map<std::uint64_t, std::string> results;

    bool operator==(const Session&) const = default;
  };

  void discard_results(const SessionId& id, Session& session, std::uint64_t up_to, RowChanges& changes);
  void remove_old_sessions(RowChanges& changes);
  void set_result(Session& session, std::uint64_t sequence, std::string result);

  SessionLimits limits_;
  std::map<SessionId, Session> sessions_;
  std::map<std::uint64_t, SessionId> by_write_index_;  // sessions by the index of their newest write
  /// The index of the newest write of all sessions that have been removed. An unknown session that was opened
  /// before it may be one of them.
  std::uint64_t horizon_ = 0;
  std::size_t bytes_ = 0;
};

}  // namespace kv
