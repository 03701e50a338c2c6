// Reads and verifies a whole log, and returns its content or the first damage with its location. Changes
// nothing.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "libraft/base/result.h"
#include "libraft/disk/read_only.h"
#include "libraft/disk/repair.h"
#include "libraft/export.h"
#include "libraft/log/log_files.h"
#include "libraft/log/log_store.h"
#include "libraft/log/record.h"

namespace raft {

struct RecoveredLog {
  bool is_new = false;  ///< nothing was ever written to the log, and all other fields are empty
  LogState state;
  StateRecord record;
  std::uint64_t entries = 0;
  /// Incomplete last writes; removed when a member opens the log.
  std::vector<TruncatedFile> truncated_files;
};

/// Returns the log that `record` describes, before any of its entries were read.
RecoveredLog log_without_entries(const StateRecord& record);
/// Makes `entry` the last one of `log`. If it has an invalid configuration, that is left out and reported.
Result<void> note_entry(RecoveredLog& log, const Entry& entry);

using EntryVisitor = std::function<void(const Entry&)>;

/// The newest entries of a log: those from `from` on, but no more than `count`.
struct LogEnd {
  Index from;
  std::uint64_t count = UINT64_MAX;

  bool operator==(const LogEnd&) const = default;
};

/// Verifies the log in the directory `path`: every record, the hash chain, the order of indexes and terms,
/// and that no entries are missing at the beginning or at the end. Calls `visit`, if given, for each valid
/// entry in order, up to the first damage. Only reads the files, through `env`, and takes no lock: the member
/// may be running. kNotFound if there is no log; kCorruption names the damaged file or entry.
///
/// With an `end`, only the newest segments are read. `visit` and the result then cover these entries, and
/// those just before them that have the same time as the first.
RAFT_EXPORT Result<RecoveredLog> verify_log(leveldb::Env& env, const std::string& path,
                                            const EntryVisitor& visit = {}, const LogEnd& end = {});
/// The same for the log of a running member, which must reach the last entry that it has `applied`.
RAFT_EXPORT Result<void> verify_log_reaches(leveldb::Env& env, const std::string& path, Index applied);

/// What a member needs to continue a log.
struct LoadedLog {
  RecoveredLog recovered;
  std::unique_ptr<ReadOnlyDatabase> root;
  std::unique_ptr<LogFiles> files;  ///< reads from `root`
  bool has_segments = false;
  bool root_is_marked = false;     ///< its version says that the log has segments
  bool root_has_records = false;   ///< entries or state records, needed or not
  std::uint64_t last_written = 0;  ///< the segment that contains the newest state record
};

/// Like verify_log(), but the files must not change meanwhile.
Result<LoadedLog> load_log(leveldb::Env& env, const std::string& path, const EntryVisitor& visit = {});

}  // namespace raft
