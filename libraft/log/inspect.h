// Reads a log for the tools of operators: as much of it as possible, even if it is damaged. Changes nothing.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "libraft/base/result.h"
#include "libraft/export.h"
#include "libraft/log/recover.h"

namespace raft {

/// Entries from `first` to `last`.
struct EntryRange {
  Index first;
  Index last;

  bool operator==(const EntryRange&) const = default;
};

/// The content of a log. If it is damaged, a member does not start with it.
struct InspectedLog {
  /// If the log is damaged, `log` describes what could be read. If all state records are damaged,
  /// `log.record.sequence` is 0, and the hard state, the base and the commit index are unknown.
  RecoveredLog log;
  /// Size of an incomplete last write, which was never acknowledged. The member's next start removes it.
  std::uint64_t torn_bytes = 0;
  std::optional<Error> damage;  ///< the first damage, with the file or the entry; not set if there is none
  std::vector<EntryRange> missing;  ///< the entries that were lost with it, in ascending order
  /// Whether the log still has the end of its last write, and the readable entries fit it. If not, an unknown
  /// number of entries may be lost besides the `missing` ones.
  bool end_is_known = true;
};

/// Reads the log in the directory `path`, and calls `visit`, if given, for each valid entry in order, also
/// for those after a damaged place. Takes no lock: the member may be running. kNotFound if there is no log,
/// or an empty one; kMismatch if a newer version wrote it. For `end`, see verify_log(); if that part is
/// damaged, the whole log is read.
RAFT_EXPORT Result<InspectedLog> inspect_log(leveldb::Env& env, const std::string& path,
                                             const EntryVisitor& visit = {}, const LogEnd& end = {});

}  // namespace raft
