#include "libkv/snapshot/snapshot_rewriter.h"

#include <limits>

#include "libkv/mvcc/rows/recover.h"
#include "libkv/mvcc/storage/database.h"
#include "libkv/mvcc/storage/row_batch.h"
#include "libraft/disk/database.h"

namespace kv {

/// Alarms name members that do not exist in the new cluster. The sessions belong to clients of the old
/// cluster. Their ids contain its cluster id, so the new cluster rejects them.
bool SnapshotRewriter::keeps(std::string_view key) const {
  if (key == kCommandVersionKey) return command_version.empty();
  return !key.starts_with(kMemberPrefix) && !key.starts_with(kAlarmPrefix) &&
         !key.starts_with(kSessionPrefix);
}

/// Above the compacted revision a state has no gaps. If the revision is increased, all older revisions
/// therefore count as compacted. This is stored only in the end mark.
raft::Result<EndMark> SnapshotRewriter::rewrite(EndMark mark) const {
  if (mark.revision > std::numeric_limits<std::int64_t>::max() - bump) {
    return raft::fail(raft::ErrorCode::kLimit, "revision " + std::to_string(mark.revision),
                      "cannot be moved forward by " + std::to_string(bump));
  }
  mark.applied = first;
  mark.revision += bump;
  if (bump > 0 || mark_compacted) mark.compacted = mark.revision;
  return mark;
}

raft::Result<SnapshotHeader> SnapshotRewriter::rewrite(const SnapshotHeader& header,
                                                       std::uint64_t cluster_id) const {
  ASSIGN_OR_RETURN(
      const EndMark mark,
      rewrite({.applied = header.last, .revision = header.revision, .compacted = header.compacted}));
  return SnapshotHeader{.cluster_id = cluster_id,
                        .last = mark.applied,
                        .revision = mark.revision,
                        .compacted = mark.compacted,
                        .configuration = configuration};
}

raft::Result<void> raise_revision(leveldb::Env& env, const std::string& path, std::int64_t revision) {
  if (!raft::database_exists(env, path))
    return raft::fail(raft::ErrorCode::kCorruption, path, "contains no database");
  ASSIGN_OR_RETURN(const auto database, Database::open(&env, path));
  ASSIGN_OR_RETURN(const bool is_empty, is_new_state(*database));
  ASSIGN_OR_RETURN(const auto last_row, database->snapshot()->last(kRecordPrefix));
  if (is_empty || !last_row) return raft::fail(raft::ErrorCode::kCorruption, path, "contains no state");
  ASSIGN_OR_RETURN(const ParsedKey last, parse_key(last_row->first));
  ASSIGN_OR_RETURN(EndMark mark, last_mark(*database->snapshot()));
  if (mark.revision < revision) {
    mark.revision = mark.compacted = revision;
    RowBatch batch;
    batch.put(mark_key(revision, last.batch + 1), encode_mark(mark));
    RETURN_IF_ERROR(database->write(batch));
  }
  return database->sync();  // also if a process that crashed has written the mark
}

}  // namespace kv
