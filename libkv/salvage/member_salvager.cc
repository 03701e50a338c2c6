#include "libkv/salvage/member_salvager.h"

#include <algorithm>
#include <ranges>

#include "libkv/machine/states/complete_state.h"
#include "libkv/machine/states/state_directory.h"
#include "libkv/mvcc/storage/catalog.h"
#include "libkv/mvcc/storage/row_batch.h"
#include "libkv/mvcc/table_row.h"
#include "libkv/snapshot/state_sink.h"
#include "libraft/disk/read_only.h"

namespace kv {
namespace {

/// Returns the database in `path` if all its files are intact, and null otherwise.
std::unique_ptr<raft::ReadOnlyDatabase> open_intact(leveldb::Env& files, const std::string& path) {
  auto database = raft::ReadOnlyDatabase::open(files, path, raft::LogRecoveryMode::kPointInTime);
  return database && (*database)->verify() ? std::move(*database) : nullptr;
}

/// The rows outside the history are in the root, and their recent changes in the newest generation. If those
/// can be read, damage elsewhere has not affected users, roles, leases and members.
bool has_intact_tables(leveldb::Env& files, const std::string& path, const Database* checked) {
  if (checked != nullptr) {
    const auto rows = checked->snapshot();
    for (rows->seek(""); rows->valid() && rows->key() < kRecordPrefix;) rows->next();
    const bool has_first = rows->status().has_value();
    for (rows->seek(kAfterHistory); rows->valid();) rows->next();
    if (has_first && rows->status()) return true;
  }
  const auto root = open_intact(files, path);
  if (!root) return false;
  const auto row = DatabaseSnapshot(root->database(), path, nullptr).get(kCatalogPrefix);
  if (!row || !*row) return false;
  const auto catalog = decode_catalog(**row);
  return catalog && open_intact(files, generation_path(path, catalog->generations.back().number));
}

bool is_auth_row(std::string_view key) {
  return key == kAuthStateKey || key.starts_with(kRolePrefix) || key.starts_with(kUserPrefix);
}

/// Returns the revision of a record, and nothing for other rows.
std::optional<Revision> revision_of(std::string_view key) {
  if (!key.starts_with(kRecordPrefix)) return std::nullopt;
  const auto parsed = parse_key(key);
  return parsed && !parsed->is_mark ? std::optional(parsed->revision) : std::nullopt;
}

bool is_same_record(const Revision& revision, std::string_view bytes, std::string_view other_bytes) {
  if (bytes == other_bytes) return true;
  auto one = decode_record(revision, bytes);
  auto other = decode_record(revision, other_bytes);
  if (!one || !other) return false;
  one->record.compressed = other->record.compressed = {};
  return one->record == other->record;
}

}  // namespace

raft::Result<void> apply_entries(KvStateMachine& machine,
                                 const std::function<void(const raft::EntryVisitor&)>& read) {
  LogApplier applier(machine);
  read([&](const raft::Entry& entry) { applier.add(entry); });
  return applier.flush();
}

raft::Result<DamagedDatabase> DamagedDatabase::open(leveldb::Env& files, const std::string& states) {
  ASSIGN_OR_RETURN(const auto directories, state_directories(files, states));
  raft::Error fault{raft::ErrorCode::kNotFound, states, "contains no state"};
  for (const raft::Index number : directories | std::views::reverse) {
    const std::string path = state_path(states, number);
    auto rows = Database::open(&files, path, Database::Access::kSalvage);
    if (!rows) {
      fault = std::move(rows.error());
      continue;
    }
    DamagedDatabase found;
    found.rows_ = std::move(*rows);
    if (auto read = found.find_end(); !read) {
      fault = std::move(read.error());
      continue;
    }
    found.checked_ = Database::open(&files, path, Database::Access::kRead).value_or(nullptr);
    found.tables_damaged_ = !has_intact_tables(files, path, found.checked_.get());
    return found;
  }
  return raft::fail(std::move(fault));
}

raft::Result<void> DamagedDatabase::find_end() {
  bool has_rows = false;
  std::uint64_t time = 0;
  const auto row = [&](std::string_view key, std::string_view value) -> raft::Result<void> {
    has_rows = true;
    if (!key.starts_with(kRecordPrefix)) return {};
    ASSIGN_OR_RETURN(const ParsedKey parsed, parse_key(key));
    revision_ = parsed.revision.main;
    if (parsed.is_mark) {
      ASSIGN_OR_RETURN(mark_, decode_mark(value));
      return {};
    }
    ASSIGN_OR_RETURN(const DecodedRecord decoded, verify_record(parsed.revision, value));
    time = decoded.record.time;
    return {};
  };
  RETURN_IF_ERROR(read({}, false, {.row = row, .gap = [] {}}));
  if (!has_rows)
    return raft::fail(raft::ErrorCode::kCorruption, rows_->directories().front(), "nothing can be read");
  // As in backup::end_of(), the time only counts if an earlier one shows that it is not from before a
  // restore.
  if (!mark_ || mark_->revision != revision_ || time_of(revision_) != time) return {};
  for (std::int64_t earlier = revision_ - 1; earlier > mark_->compacted; --earlier) {
    const std::uint64_t before = time_of(earlier);
    if (before == time) continue;
    if (before != 0) written_ = time;
    break;
  }
  return {};
}

backup::StateEnd DamagedDatabase::end() const {
  return {.last = mark_ ? mark_->applied : raft::EntryId(), .written = backup::Time(written_)};
}

raft::Result<std::optional<EndMark>> DamagedDatabase::first_mark_from(raft::Index index) const {
  const auto rows = rows_->snapshot();
  for (rows->seek(kRecordPrefix); rows->valid() && rows->key().starts_with(kRecordPrefix); rows->next()) {
    if (revision_of(rows->key())) continue;
    if (const auto mark = decode_mark(rows->value()); mark && mark->applied.index >= index) return *mark;
  }
  RETURN_IF_ERROR(rows->status());
  return std::nullopt;
}

std::uint64_t DamagedDatabase::time_of(std::int64_t revision) const {
  const Revision first{.main = revision, .sub = 0};
  const auto bytes = rows_->snapshot()->get(record_key(first));
  if (!bytes || !*bytes) return 0;
  const auto decoded = verify_record(first, **bytes);
  return decoded ? decoded->record.time : 0;
}

// After the compacted revision, a state has every record, so one that is absent was lost. Before it, an
// absent record may also be that of a key that was deleted, which must not come back. It is only taken if
// keys are known to be missing, and its place in the database cannot be read.
bool DamagedDatabase::may_have_lost(std::string_view key, bool lacks_keys) const {
  if (is_auth_row(key)) return tables_damaged_;
  const auto revision = revision_of(key);
  if (!revision) return false;
  if (!mark_ || revision->main > mark_->compacted) return revision->main <= revision_;
  return lacks_keys && (!checked_ || !checked_->get(key));
}

raft::Result<void> DamagedDatabase::read(const std::vector<const KvStateMachine*>& donors, bool lacks_keys,
                                         const DamagedStateVisitor& visit) const {
  std::vector<std::unique_ptr<DatabaseSnapshot>> all;
  all.push_back(rows_->snapshot());
  for (const KvStateMachine* donor : donors) all.push_back(donor->open_rows());
  for (const auto& rows : all) rows->seek("");
  const DatabaseSnapshot& own = *all.front();
  for (;;) {
    const DatabaseSnapshot* lowest = nullptr;
    for (const auto& rows : all) {
      if (rows->valid() && (lowest == nullptr || rows->key() < lowest->key())) lowest = rows.get();
    }
    if (lowest == nullptr) break;
    const std::string key(lowest->key());
    const auto is_here = [&](const auto& rows) { return rows->valid() && rows->key() == key; };
    const auto donor = std::find_if(all.begin() + 1, all.end(), is_here);
    if (lowest == &own && (key == kFormatKey || is_intact_row(key, own.value()))) {
      if (key != kFormatKey) RETURN_IF_ERROR(visit.row(key, own.value()));
    } else if (donor != all.end() && may_have_lost(key, lacks_keys)) {
      RETURN_IF_ERROR(visit.row(key, (*donor)->value()));
    } else if (lowest == &own) {
      visit.gap();
    }
    for (const auto& rows : all) {
      if (is_here(rows)) rows->next();
    }
  }
  for (const auto& rows : all) RETURN_IF_ERROR(rows->status());
  return {};
}

raft::Result<bool> DamagedDatabase::agrees_with(const KvStateMachine& donor) const {
  const auto theirs = donor.open_rows();
  theirs->seek(kRecordPrefix);
  bool agrees = true;
  const auto compare = [&](std::string_view key, std::string_view value) -> raft::Result<void> {
    const auto revision = revision_of(key);
    if (!revision) return {};
    while (theirs->valid() && theirs->key() < key) theirs->next();
    if (theirs->valid() && theirs->key() == key && !is_same_record(*revision, value, theirs->value()))
      agrees = false;
    return {};
  };
  RETURN_IF_ERROR(read({}, false, {.row = compare, .gap = [] {}}));
  return agrees;
}

raft::Result<RebuiltState> DamagedDatabase::rebuild(const RebuildOptions& options) const {
  SnapshotHeader header{.cluster_id = options.cluster_id,
                        .revision = kRevisionOfEmptyStore,
                        .compacted = kNeverCompacted,
                        .configuration = {}};
  if (const auto& mark = options.until ? options.until : mark_) {
    header.last = mark->applied;
    header.revision = mark->revision;
    header.compacted = mark->compacted;
  }
  const std::int64_t revision_max = options.until ? options.until->revision : INT64_MAX;
  std::vector<const KvStateMachine*> donors;
  for (const KvStateMachine* donor : options.donors) {
    ASSIGN_OR_RETURN(const bool agrees, agrees_with(*donor));
    if (agrees) donors.push_back(donor);
  }
  bool lacks_keys = false;
  const DamagedState damaged{
      .read = [&](const DamagedStateVisitor& visit) { return read(donors, lacks_keys, visit); },
      .header = header,
      .tables_damaged = tables_damaged_};
  if (!donors.empty() && header.compacted != kNeverCompacted) {
    StateSalvager trial(damaged);
    RETURN_IF_ERROR(trial.survey(revision_max));
    ASSIGN_OR_RETURN(const SalvagedState found,
                     trial.write([](std::string_view) { return raft::Result<void>(); }));
    lacks_keys = !found.keys_before || found.keys < *found.keys_before;
  }
  StateSalvager salvager(damaged);
  RETURN_IF_ERROR(salvager.survey(revision_max));
  StateSink sink({.env = options.disk,
                  .path = state_path(options.work, header.last.index),
                  .cluster_id = options.cluster_id});
  RebuiltState rebuilt;
  ASSIGN_OR_RETURN(rebuilt.content,
                   salvager.write([&](std::string_view bytes) { return sink.write(bytes); }));
  RETURN_IF_ERROR(sink.finish());
  sink.take().reset();
  ASSIGN_OR_RETURN(rebuilt.machine, KvStateMachine::open({.env = options.disk,
                                                          .path = options.work,
                                                          .members = {},
                                                          .cluster_id = options.cluster_id,
                                                          .log_base = header.last.index,
                                                          .first = {}}));
  return rebuilt;
}

}  // namespace kv
