#include "libkv/salvage/member_salvager.h"

#include <ranges>

#include "libkv/machine/states/state_directory.h"
#include "libkv/mvcc/table_row.h"
#include "libkv/snapshot/state_sink.h"
#include "libraft/log/inspect.h"

namespace kv {
namespace {

raft::Result<void> read_rows(const Database& database, const DamagedStateVisitor& visit) {
  const auto snapshot = database.snapshot();
  DatabaseSnapshot& rows = *snapshot;
  for (rows.seek(""); rows.valid(); rows.next()) {
    if (rows.key() == kFormatKey) continue;
    if (is_intact_row(rows.key(), rows.value())) {
      RETURN_IF_ERROR(visit.row(rows.key(), rows.value()));
    } else {
      visit.gap();
    }
  }
  return rows.status();
}

/// The ends of the history in a damaged database.
struct HistoryEnd {
  std::optional<EndMark> mark;
  std::int64_t revision = 0;  // of the last record
};

raft::Result<HistoryEnd> find_end(const Database& database) {
  HistoryEnd end;
  const auto row = [&](std::string_view key, std::string_view value) -> raft::Result<void> {
    if (!key.starts_with(kRecordPrefix)) return {};
    ASSIGN_OR_RETURN(const ParsedKey parsed, parse_key(key));
    if (parsed.is_mark) {
      ASSIGN_OR_RETURN(end.mark, decode_mark(value));
    } else {
      end.revision = parsed.revision.main;
    }
    return {};
  };
  RETURN_IF_ERROR(read_rows(database, {.row = row, .gap = [] {}}));
  return end;
}

/// Passes the entries of a damaged log that can be read to `visit`.
raft::Result<void> read_entries(leveldb::Env& files, const std::string& log,
                                const raft::EntryVisitor& visit) {
  const auto read = raft::inspect_log(files, log, visit);
  if (!read && read.error().code != raft::ErrorCode::kNotFound) return raft::fail(read.error());
  return {};
}

raft::Result<RebuiltState> rebuild_from(leveldb::Env& files, const std::string& path, const std::string& log,
                                        std::uint64_t cluster_id, leveldb::Env& disk,
                                        const std::string& work) {
  ASSIGN_OR_RETURN(const auto opened, Database::open(&files, path, Database::Access::kSalvage));
  const Database& database = *opened;
  ASSIGN_OR_RETURN(const HistoryEnd end, find_end(database));
  SnapshotHeader header{.cluster_id = cluster_id,
                        .revision = kRevisionOfEmptyStore,
                        .compacted = kNeverCompacted,
                        .configuration = {}};
  std::int64_t revision_max = std::numeric_limits<std::int64_t>::max();
  if (end.mark) {
    header.last = end.mark->applied;
    header.revision = end.mark->revision;
    header.compacted = end.mark->compacted;
    // The end marks of the last changes are missing. If the log has these changes, they must not be applied
    // twice.
    if (end.revision > end.mark->revision && !log.empty()) {
      RETURN_IF_ERROR(read_entries(files, log, [&](const raft::Entry& entry) {
        if (entry.index == end.mark->applied.index.next()) revision_max = end.mark->revision;
      }));
    }
  }
  StateSalvager salvager(
      {.read = [&](const DamagedStateVisitor& visit) { return read_rows(database, visit); },
       .header = header,
       .tables_damaged = true});
  RETURN_IF_ERROR(salvager.survey(revision_max));
  StateSink sink({.env = &disk, .path = state_path(work, header.last.index), .cluster_id = cluster_id});
  RebuiltState rebuilt;
  ASSIGN_OR_RETURN(rebuilt.content,
                   salvager.write([&](std::string_view bytes) { return sink.write(bytes); }));
  RETURN_IF_ERROR(sink.finish());
  sink.take().reset();
  ASSIGN_OR_RETURN(rebuilt.machine, KvStateMachine::open({.env = &disk,
                                                          .path = work,
                                                          .members = {},
                                                          .cluster_id = cluster_id,
                                                          .log_base = header.last.index,
                                                          .first = {}}));
  return rebuilt;
}

}  // namespace

raft::Result<RebuiltState> rebuild_state(leveldb::Env& files, const MemberPaths& paths,
                                         std::uint64_t cluster_id, leveldb::Env& disk,
                                         const std::string& work) {
  ASSIGN_OR_RETURN(const auto directories, state_directories(files, paths.states));
  raft::Error fault{raft::ErrorCode::kNotFound, paths.states, "contains no state"};
  for (const raft::Index number : directories | std::views::reverse) {
    auto rebuilt = rebuild_from(files, state_path(paths.states, number), paths.log, cluster_id, disk, work);
    if (rebuilt) return rebuilt;
    fault = std::move(rebuilt.error());
  }
  return raft::fail(std::move(fault));
}

raft::Result<void> apply_damaged_log(KvStateMachine& machine, leveldb::Env& files, const std::string& log) {
  LogApplier applier(machine);
  RETURN_IF_ERROR(read_entries(files, log, [&](const raft::Entry& entry) { applier.add(entry); }));
  return applier.flush();
}

}  // namespace kv
