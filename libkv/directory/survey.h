// What is in a data directory, and the decision whether a member may start there. Pure functions, which
// kvd and all tools share. MemberFiles::survey() reads the facts.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <variant>

#include "libkv/export.h"
#include "libraft/base/result.h"
#include "libraft/directory/parts.h"
#include "libraft/directory/procedure.h"

namespace kv {

struct Survey {
  raft::MemberParts parts;

  // Work that a start has to resume.
  raft::Result<std::optional<raft::Procedure>> pending;  ///< an error stops only a start
  bool is_moving = false;

  /// The folder `member` has no data, but the file beside it shows that a member has run here.
  bool was_emptied = false;

  // Files of etcd.
  bool is_of_etcd = false;  ///< the directory has data of etcd, and no member of kvd
  bool has_etcd_database = false;
  bool has_only_log_of_etcd = false;  ///< the separate log has files of etcd, and the directory is unused

  // Files in the wrong place.
  bool is_swapped = false;  ///< the separate log is a data directory, and this one is empty
  bool has_only_placeholders = false;
  bool is_too_deep = false;
  bool is_mixed = false;  ///< a restored member was copied over an older one
  bool has_usual_log = false;
  bool is_restored_elsewhere = false;  ///< the usual log is that of a restore, and `log` is another directory
  std::optional<std::string> unfinished_restore;
  std::optional<std::string> copied_backup;

  // The verdict depends on the following fields only for the text of a refusal.
  std::string root;
  std::string member;
  std::string home;
  std::string log;
  std::string usual_log;  ///< where the log is without --wal-dir
  bool has_separate_log = false;
  bool has_ignored_identity = false;
  std::optional<std::string> nested_log;  ///< this member's log, if it is in a subdirectory of `log`
  /// The --wal-dir of the last start, even if the data directory was in another place then.
  std::optional<std::string> last_separate_log;
  /// The log of the last start, if that is not `log`. Nothing for a copy of the data directory, which must
  /// not use the log of the original.
  std::optional<std::string> own_log_elsewhere;
  bool has_log_elsewhere = false;  ///< `own_log_elsewhere` still contains a log
  /// The file `owner` in the log of the last start, if it is intact.
  std::optional<std::string> copy_of_identity;
  std::optional<raft::Error> damage_of_log;  ///< set if MemberParts::has_rest_of_log
};

struct Refusal {
  raft::Error fault;
  std::string remedy;

  [[nodiscard]] raft::Error error() const { return fault.with_remedy(remedy); }
};

struct MayStart {};
/// The database of etcd must be converted, or read to tell whose data is newer.
struct ResumeMove {};
/// A restore has put the log into the data directory, and --wal-dir has none (restored_log.h).
struct MoveRestoredLog {};
using Verdict = std::variant<MayStart, raft::Procedure, ResumeMove, MoveRestoredLog, Refusal>;

/// Decides what a start does next. Call it again after a procedure, and once MemberParts::opened is known.
KV_EXPORT Verdict judge(const Survey& survey);

// The steps of judge(), for callers that need only one of them.

/// Whether --data-dir and --wal-dir lead to a place that kvd can use.
KV_EXPORT std::optional<Refusal> judge_options(const Survey& survey);
/// Whether the directory can be given to a member, or has one.
KV_EXPORT std::optional<Refusal> judge_layout(const Survey& survey);
/// Whether the identity, the log and the database of a member are there, and belong together.
KV_EXPORT std::optional<Refusal> judge_parts(const Survey& survey);

/// Returns the message and the remedy for `fault`, which must have been found in survey.parts.
KV_EXPORT Refusal explain(raft::PartFault fault, const Survey& survey);
/// Says what to do about damage in the log, or else in the database.
KV_EXPORT std::string remedy_for_damage(const Survey& survey, bool is_in_log);

}  // namespace kv
