// Chooses the sources from which a damaged member gets its data back. Pure functions.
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
  std::uint64_t last = 0;  ///< an entry that the source is known to have had, even if it is lost
};

struct SourceState {
  enum class Kind : std::uint8_t {
    kFirst,     ///< the empty state with which the cluster began
    kBackup,    ///< may be from another history, if the cluster was put back to an older copy of its data
    kDatabase,  ///< of the member
  };

  Kind kind = Kind::kBackup;
  backup::StateEnd end;     ///< of a backup that has not been read, only the index is known
  std::uint64_t saved = 0;  ///< the time in the name of a backup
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
    std::uint64_t last = 0;
  };

  std::size_t state = 0;  ///< in SalvageSources::states
  std::vector<Span> spans;
  std::uint64_t last = 0;
};

struct SalvagePlan {
  std::optional<Replay> exact;  ///< gets furthest from an intact state
  /// Begins with what is readable of the damaged database. Not set if `exact` is known to have all of that.
  std::optional<Replay> last_resort;
  std::uint64_t known_last = 0;  ///< the last entry that is known to have existed
  /// A replay that reaches `known_last` has every entry that this member had. Other members may have more.
  bool is_end_known = false;
  bool is_archive_foreign = false;  ///< it has another history
  std::vector<std::size_t> foreign_backups;
};

/// Call it again after reading a backup, because that may show it to be damaged or from another history.
KV_EXPORT SalvagePlan plan_salvage(const SalvageSources& sources);

}  // namespace kv
