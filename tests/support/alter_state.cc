// alter_state STATE KEY VALUE: changes the value of the latest record of KEY in the state directory of a
// stopped member. All checksums and the chain match the new value, so the member itself cannot detect the
// change.
// alter_state STATE OLD: brings back the records of the older copy OLD that STATE has deleted.
// As generations never change, both write the whole state to its root, as an older release had it.
// alter_state --empty-log DIR INDEX TERM: creates a log that begins after this entry, and has no entries.
#include <leveldb/env.h>
#include <leveldb/write_batch.h>

#include <cstdio>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "libkv/mvcc/rows/record.h"
#include "libkv/mvcc/storage/database.h"
#include "libraft/disk/disk_env.h"
#include "libraft/log/log_store.h"

namespace {

using Rows = std::vector<std::pair<std::string, std::string>>;

raft::Result<Rows> all_rows(const kv::Database& database) {
  Rows rows;
  kv::RowCursor stored(database, kv::kRecordPrefix);
  for (; stored.valid(); stored.next()) rows.emplace_back(stored.key(), stored.value());
  RETURN_IF_ERROR(stored.status());
  return rows;
}

raft::Result<std::optional<std::size_t>> newest_of(const Rows& rows, std::string_view key) {
  std::optional<std::size_t> found;
  for (std::size_t i = 0; i < rows.size(); ++i) {
    ASSIGN_OR_RETURN(const kv::ParsedKey parsed, kv::parse_key(rows[i].first));
    if (parsed.is_mark) continue;
    ASSIGN_OR_RETURN(const kv::DecodedRecord decoded, kv::decode_record(parsed.revision, rows[i].second));
    if (decoded.record.key == key) found = i;
  }
  return found;
}

/// Computes the chain of checksums again. The history must be complete, as the chain begins at 0.
raft::Result<void> write_chain(Rows& rows) {
  std::uint64_t chain = 0;
  for (auto& [key, value] : rows) {
    ASSIGN_OR_RETURN(const kv::ParsedKey parsed, kv::parse_key(key));
    if (parsed.is_mark) {
      ASSIGN_OR_RETURN(kv::EndMark mark, kv::decode_mark(value));
      mark.chain = chain;
      value = kv::encode_mark(mark);
    } else {
      ASSIGN_OR_RETURN(const kv::DecodedRecord decoded, kv::decode_record(parsed.revision, value));
      chain = kv::extend_chain(chain, decoded.checksum);
    }
  }
  return {};
}

raft::Result<Rows> history_of(const std::string& path) {
  ASSIGN_OR_RETURN(const auto database, kv::Database::open(leveldb::Env::Default(), path));
  return all_rows(*database);
}

/// Keeps the saved index.
raft::Result<void> rewrite_with(const std::string& path, const Rows& changed) {
  leveldb::Env* const env = leveldb::Env::Default();
  leveldb::WriteBatch batch;
  ASSIGN_OR_RETURN(auto database, kv::Database::open(env, path));
  {
    kv::RowCursor rows(*database, "");
    for (; rows.valid(); rows.next()) batch.Put(std::string(rows.key()), std::string(rows.value()));
    RETURN_IF_ERROR(rows.status());
  }
  for (const auto& [key, value] : changed) batch.Put(key, value);
  database.reset();
  std::string index;
  leveldb::ReadFileToString(env, path + "/index", &index);
  RETURN_IF_ERROR(kv::remove_database(*env, path));
  ASSIGN_OR_RETURN(database, kv::Database::open(env, path));
  if (!index.empty()) leveldb::WriteStringToFile(env, index, path + "/index");
  RETURN_IF_ERROR(database->write_to_root(batch));
  return database->sync();
}

raft::Result<void> alter(const std::string& path, std::string_view key, std::string_view text) {
  ASSIGN_OR_RETURN(Rows rows, history_of(path));
  ASSIGN_OR_RETURN(const auto at, newest_of(rows, key));
  if (!at) return raft::fail(raft::ErrorCode::kNotFound, path, "has no such key");
  auto& [row_key, row] = rows[*at];
  ASSIGN_OR_RETURN(const kv::ParsedKey parsed, kv::parse_key(row_key));
  const std::string before = row;
  ASSIGN_OR_RETURN(kv::DecodedRecord decoded, kv::decode_record(parsed.revision, before));
  decoded.record.value = text;
  decoded.record.compressed = {};
  row.clear();
  kv::encode_record(parsed.revision, decoded.record, row);
  RETURN_IF_ERROR(write_chain(rows));
  return rewrite_with(path, rows);
}

raft::Result<void> bring_back(const std::string& path, const std::string& old_path) {
  ASSIGN_OR_RETURN(const Rows rows, history_of(old_path));
  return rewrite_with(path, rows);
}

raft::Result<void> create_empty_log(const std::string& path, const std::string& index,
                                    const std::string& term) {
  const raft::EntryId base{.index = raft::Index(std::stoull(index)), .term = raft::Term(std::stoull(term))};
  const auto env = raft::make_disk_env({});
  ASSIGN_OR_RETURN(const auto log,
                   raft::open_log_store({.env = env.get(), .path = path, .first_base = base}));
  return log->append({.hard_state = raft::HardState{.term = base.term, .voted_for = std::nullopt},
                      .entries = {},
                      .commit = base.index});
}

}  // namespace

int main(int argc, char** argv) {
  const bool is_log = argc == 5 && std::string(argv[1]) == "--empty-log";
  if (argc != 3 && argc != 4 && !is_log)
    return std::fputs("usage: alter_state STATE KEY VALUE | STATE OLD | --empty-log DIR INDEX TERM\n",
                      stderr),
           64;
  const auto altered = is_log      ? create_empty_log(argv[2], argv[3], argv[4])
                       : argc == 3 ? bring_back(argv[1], argv[2])
                                   : alter(argv[1], argv[2], argv[3]);
  if (altered) return 0;
  std::fprintf(stderr, "alter_state: %s\n", altered.error().text().c_str());
  return 1;
}
