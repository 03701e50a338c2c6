// Removes deleted rows from the files of the database, and with them their disk space.
#include <leveldb/db.h>
#include <leveldb/env.h>
#include <leveldb/write_batch.h>

#include <algorithm>
#include <optional>
#include <vector>

#include "libkv/mvcc/storage/database.h"
#include "libkv/mvcc/storage/generations.h"
#include "libraft/disk/budget.h"
#include "libraft/disk/database.h"
#include "libraft/disk/disk_env.h"
#include "libraft/disk/space.h"
#include "libraft/disk/tables.h"

namespace kv {
namespace {

/// At most two bytes are copied for each one that is released.
constexpr double kUsualDeadShareMax = 1.0 / 3;
/// While readers keep as much as so many full generations, further copies would only fill the disk.
constexpr std::uint64_t kKeptGenerationsMax = 4;
/// Approximate amount of data that is rewritten in one step. Each step needs some syncs, however small it is.
constexpr std::uint64_t kReclaimSliceBytes = 32U << 20U;
/// A table escapes a pass only if LevelDB moves it to a new level at that very moment.
constexpr int kReclaimPassesMax = 3;

/// Returns a key that directly follows the first one of a table, and that no row has: the longest keys are
/// those of users and roles, whose names have up to 1,024 bytes.
std::string unused_key_in(const raft::TableFile& table) {
  return table.first_key + std::string(1025, '\0');
}

/// Compacts all rows of the root, in steps. LevelDB leaves the tables of its lowest level as they are
/// unless newer data is merged into them. So a row that does not exist is deleted in each of
/// `tables`.
raft::Result<void> compact_in_steps(Database& database, const Generations& generations,
                                    std::vector<raft::TableFile> tables, const std::function<bool()>& go_on) {
  std::ranges::sort(tables, {}, &raft::TableFile::first_key);
  std::string begin;
  for (auto table = tables.begin(); table != tables.end();) {
    if (!go_on())
      return raft::fail(raft::ErrorCode::kCancelled, database.path(), "was not completely rewritten");
    RETURN_IF_ERROR(generations.check_room(generations.root_step_bytes()));
    leveldb::WriteBatch deletions;
    std::string end;
    for (std::uint64_t bytes = 0; table != tables.end() && bytes < kReclaimSliceBytes; ++table) {
      bytes += table->bytes;
      end = std::max(end, unused_key_in(*table));
      deletions.Delete(unused_key_in(*table));
    }
    if (table == tables.end()) end = "\xff";
    RETURN_IF_ERROR(database.write_to_root(deletions));
    const leveldb::Slice from = begin;
    const leveldb::Slice to = end;
    database.root().CompactRange(&from, &to);
    begin = end;
  }
  return {};
}

}  // namespace

raft::Result<bool> Database::collect_garbage(const std::function<bool()>& go_on) {
  RETURN_IF_ERROR(generations_->remove_replaced());
  RETURN_IF_ERROR(generations_->roll_over(1));
  if (generations_->replaced_bytes() >= kKeptGenerationsMax * generations_->bytes_max()) return false;
  return generations_->copy_some(go_on, kUsualDeadShareMax);
}

raft::Result<void> Database::reclaim(const std::function<bool()>& go_on, double dead_share_max) {
  RETURN_IF_ERROR(generations_->remove_replaced());
  RETURN_IF_ERROR(generations_->roll_over(0));
  if (const auto disk = raft::disk_space(path_, {})) {
    const std::uint64_t allowed =
        raft::budget::garbage_max(raft::budget::headroom(disk->free, disk->required));
    dead_share_max =
        std::min(dead_share_max, static_cast<double>(allowed) / static_cast<double>(bytes_on_disk() + 1));
  }
  const std::uint64_t first_new = generations_->next_number();
  for (bool more = true; more;) {
    ASSIGN_OR_RETURN(more, generations_->copy_some(go_on, dead_share_max, first_new));
    // A generation without live rows is removed without a call of `go_on`, but with a checkpoint.
    if (more && !go_on())
      return raft::fail(raft::ErrorCode::kCancelled, path_, "was not completely rewritten");
  }
  return rewrite_root(go_on);
}

raft::Result<void> Database::rewrite_root(const std::function<bool()>& go_on) {
  RETURN_IF_ERROR(generations_->check_room(0));
  RETURN_IF_ERROR(raft::flush_database(*env_, path_, *root_));
  std::optional<std::uint64_t> newest;  // of the tables that have to be replaced
  for (int pass = 0;; ++pass) {
    ASSIGN_OR_RETURN(const raft::Manifest manifest, raft::load_manifest(*env_, path_));
    if (manifest.tables.empty()) break;
    if (!newest) newest = manifest.tables.rbegin()->first;
    std::vector<raft::TableFile> tables;
    for (const auto& [number, table] : manifest.tables) {
      // A table with a single key has no older version of it, as every batch has two keys.
      const bool is_clean = pass > 0 && (number > *newest || unused_key_in(table) > table.last_key);
      if (!is_clean) tables.push_back(table);
    }
    if (tables.empty()) break;
    if (pass == kReclaimPassesMax)
      return raft::fail(raft::ErrorCode::kIo, path_, "LevelDB did not rewrite all tables");
    RETURN_IF_ERROR(compact_in_steps(*this, *generations_, std::move(tables), go_on));
  }
  return {};
}

raft::Result<std::uint64_t> Database::remove_replaced_tables() {
  RETURN_IF_ERROR(generations_->remove_replaced());
  std::uint64_t total = generations_->replaced_bytes();
  if (size().unused == total) return total;
  ASSIGN_OR_RETURN(const raft::Manifest manifest, raft::load_manifest(*env_, path_));
  RETURN_IF_ERROR(generations_->check_room(0));
  // LevelDB removes the files that nobody needs only when it writes a table.
  RETURN_IF_ERROR(raft::flush_database(*env_, path_, *root_));
  std::vector<std::string> files;
  RETURN_IF_ERROR(check_status(env_->GetChildren(path_, &files)));
  for (const std::string& file : files) {
    const auto table = raft::table_number(file);
    std::uint64_t bytes = 0;
    if (table && manifest.replaced.contains(*table) && env_->GetFileSize(path_ + "/" + file, &bytes).ok())
      total += bytes;
  }
  return total;
}

}  // namespace kv
