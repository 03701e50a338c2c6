// Removes deleted rows from the files of the database, and with them their disk space.
#include <leveldb/db.h>
#include <leveldb/write_batch.h>

#include <algorithm>
#include <optional>
#include <vector>

#include "libkv/mvcc/database.h"
#include "libkv/mvcc/record.h"
#include "libraft/disk/tables.h"

namespace kv {
namespace {

/// Approximate amount of data that is rewritten in one step. Each step needs some syncs, however small it is.
constexpr std::uint64_t kReclaimSliceBytes = 32U << 20U;
/// A table escapes a pass only if LevelDB moves it to a new level at that very moment.
constexpr int kReclaimPassesMax = 3;

/// Returns a key that directly follows the first one of a table, and that no row has: the longest keys are
/// those of users and roles, whose names have up to 1,024 bytes.
std::string unused_key_in(const raft::TableFile& table) {
  return table.first_key + std::string(1025, '\0');
}

/// Compacts all rows up to `limit`, in steps. LevelDB leaves the tables of its lowest level as they are
/// unless newer data is merged into them. So with kAll, a row that does not exist is deleted in each of
/// `tables`.
raft::Result<void> compact_in_steps(Database& database, std::vector<raft::TableFile> tables,
                                    const std::string& limit, Database::Files files,
                                    const std::function<bool()>& go_on) {
  std::ranges::sort(tables, {}, &raft::TableFile::first_key);
  std::string begin;
  for (auto table = tables.begin(); table != tables.end();) {
    if (!go_on())
      return raft::fail(raft::ErrorCode::kCancelled, database.path(), "was not completely rewritten");
    leveldb::WriteBatch deletions;
    std::string end;
    for (std::uint64_t bytes = 0; table != tables.end() && bytes < kReclaimSliceBytes; ++table) {
      bytes += table->bytes;
      end = std::max(end, unused_key_in(*table));
      deletions.Delete(unused_key_in(*table));
    }
    if (table == tables.end()) end = std::max(end, limit);
    if (files == Database::Files::kAll) RETURN_IF_ERROR(database.write(deletions));
    const leveldb::Slice from = begin;
    const leveldb::Slice to = end;
    database.rows().CompactRange(&from, &to);
    begin = end;
  }
  return {};
}

}  // namespace

/// LevelDB writes the write buffer to a table, and removes the files that nobody needs.
void Database::flush() {
  const leveldb::Slice nowhere;
  db_->CompactRange(&nowhere, &nowhere);
}

raft::Result<void> Database::reclaim(const std::function<bool()>& go_on, std::int64_t last, Files files) {
  flush();
  const std::string limit = last == INT64_MAX ? "\xff" : record_key({std::max<std::int64_t>(last + 1, 0), 0});
  std::optional<std::uint64_t> newest;  // of the tables that have to be replaced
  for (int pass = 0;; ++pass) {
    ASSIGN_OR_RETURN(const raft::Manifest manifest, raft::load_manifest(*env_, path_));
    if (manifest.tables.empty()) break;
    if (!newest) newest = manifest.tables.rbegin()->first;
    std::vector<raft::TableFile> tables;
    for (const auto& [number, table] : manifest.tables) {
      // A table with a single key has no older version of it, as every batch has two keys.
      const bool is_clean = pass > 0 && (number > *newest || unused_key_in(table) > table.last_key);
      if (!is_clean && table.first_key < limit) tables.push_back(table);
    }
    if (tables.empty()) break;
    if (pass == kReclaimPassesMax)
      return raft::fail(raft::ErrorCode::kIo, path_, "LevelDB did not rewrite all tables");
    RETURN_IF_ERROR(compact_in_steps(*this, std::move(tables), limit, files, go_on));
    if (files == Files::kUnmerged) break;
  }
  // CompactRange() returns no status. If LevelDB has stopped, a write tells why.
  leveldb::WriteBatch nothing;
  return write(nothing);
}

raft::Result<std::uint64_t> Database::remove_replaced_tables() {
  if (size().unused == 0) return 0;
  ASSIGN_OR_RETURN(const raft::Manifest manifest, raft::load_manifest(*env_, path_));
  flush();
  std::vector<std::string> files;
  RETURN_IF_ERROR(check_status(env_->GetChildren(path_, &files)));
  std::uint64_t total = 0;
  for (const std::string& file : files) {
    const auto table = raft::table_number(file);
    std::uint64_t bytes = 0;
    if (table && manifest.replaced.contains(*table) && env_->GetFileSize(path_ + "/" + file, &bytes).ok())
      total += bytes;
  }
  return total;
}

}  // namespace kv
