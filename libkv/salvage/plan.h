// Chooses the sources from which a damaged member gets its data back. Pure functions.
//
// A member may have several states: its database, backups, and the empty state with which the cluster began.
// Its log and the archive may each have gaps. Applying the entries that follow an intact state gives exactly
// what the member had, whereas a damaged database can lack any record. So each intact state is extended with
// consecutive entries, from the log or else from the archive, and the one that gets furthest wins. In a tie,
// the database or the empty state wins, because these are certain to have the member's history, and then the
// newest backup, which needs the least work. The damaged database remains as a last resort, unless the end of
// the member's log is known, and the winner reaches the last entry that any source knows.
//
// A cluster that was put back to an older copy of its data uses the same indexes again, so the archive and
// the backups can be from another history. The member's own files define the right one; the caller has
// checked that they belong together. Two invariants hold: a replay never skips an entry, and never uses an
// archive or a backup that contradicts the member's log or database. Beside an archive of another history, a
// backup counts only if the log has its last entry.
//
// For example, the database is damaged, backups end at the entries 100 and 200, the archive has 101 to 250,
// and an intact log has 240 to 300. The plan is the second backup, the archive up to 250, and the log up to
// 300. If the archive ended at 230, the exact replay would end there too, and the damaged database with the
// log would be the last resort.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "libkv/backup/catalog.h"
#include "libkv/backup/remote_plan.h"
#include "libkv/backup/restore.h"
#include "libkv/export.h"

namespace kv {

/// The intact entries of a log or of an archive.
struct StoredEntries {
  backup::IndexSet indexes;
  backup::MarkAt mark_at;  ///< only called for `indexes`
  raft::Index last;        ///< an entry that the source is known to have had, even if it is lost
};

struct SourceState {
  enum class Kind : std::uint8_t {
    kFirst,     ///< the empty state with which the cluster began
    kBackup,    ///< may be from another history, if the cluster was put back to an older copy of its data
    kDatabase,  ///< of the member
  };

  Kind kind = Kind::kBackup;
  backup::StateEnd end;  ///< of a backup that has not been read, only the index is known
  backup::Time saved;    ///< the time in the name of a backup
  bool is_damaged = false;
};

struct SalvageSources {
  std::vector<SourceState> states;  ///< at most one of them is a database
  StoredEntries log;                ///< empty if it does not belong to the database
  bool is_log_end_known = false;    ///< the member has written nothing after `log.last`
  StoredEntries archive;
};

/// A state, and the entries that follow it without a gap.
struct Replay {
  struct Span {
    bool is_archived = false;  ///< otherwise it is read from the log
    raft::Index last;
  };

  std::size_t state = 0;  ///< in SalvageSources::states
  std::vector<Span> spans;
  raft::Index last;
};

struct SalvagePlan {
  std::optional<Replay> exact;  ///< gets furthest from an intact state
  /// Begins with what is readable of the damaged database. Not set if `exact` is known to have all of that.
  std::optional<Replay> last_resort;
  raft::Index known_last;  ///< the last entry that is known to have existed
  /// A replay that reaches `known_last` has every entry that this member had. Other members may have more.
  bool is_end_known = false;
  bool is_archive_foreign = false;  ///< it has another history
  std::vector<std::size_t> foreign_backups;
};

/// Call it again after reading a backup, because that may show it to be damaged or from another history.
KV_EXPORT SalvagePlan plan_salvage(const SalvageSources& sources);

}  // namespace kv
