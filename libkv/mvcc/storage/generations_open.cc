// Opens the generations of a state, also of a damaged one.
#include <leveldb/env.h>

#include <algorithm>
#include <map>
#include <utility>

#include "libkv/mvcc/database_snapshot.h"
#include "libkv/mvcc/storage/generations.h"
#include "libraft/disk/database.h"
#include "libraft/disk/env_wrappers.h"
#include "libraft/disk/open_files.h"
#include "libraft/disk/read_only.h"

namespace kv {
namespace {

using Access = Database::Access;

/// LevelDB ends a table where it would overlap ten others. With larger tables, the deletions of old records
/// in the root would share one with new records, and all history between them would be rewritten.
constexpr std::size_t kTableBytes = 8U << 20U;

/// Old journal rows can make up for a usage that is lost.
void mark_deletions_of_journal(DatabaseSnapshot& rows, GenerationUsage& usage) {
  for (; rows.valid() && is_history(rows.key()); rows.next()) {
    if (!is_journal(rows.key())) continue;
    for_each_change(decode_journal(rows.key(), rows.value()).value_or(""), [&usage](const RowChange& change) {
      if (is_history(change.key)) usage.mark_dead(change.key, 0);
    });
  }
}

}  // namespace

raft::Result<std::shared_ptr<leveldb::DB>> open_leveldb(leveldb::Env& env, const std::string& path,
                                                        Access access, std::size_t write_buffer_bytes,
                                                        leveldb::CompressionType compression) {
  // Whatever follows the last complete batch in the logs can be dropped: the Raft log still has the entries.
  constexpr auto kMode = raft::LogRecoveryMode::kPointInTime;
  if (access == Access::kWrite) {
    leveldb::Options options = raft::database_options(&env);
    options.write_buffer_size = write_buffer_bytes;
    options.max_file_size = kTableBytes;
    options.compression = compression;
    ASSIGN_OR_RETURN(std::shared_ptr<leveldb::DB> database, raft::open_database(options, path, kMode));
    return database;
  }
  const auto open =
      access == Access::kRead ? raft::ReadOnlyDatabase::open : raft::ReadOnlyDatabase::open_damaged;
  ASSIGN_OR_RETURN(const std::shared_ptr<raft::ReadOnlyDatabase> owner, open(env, path, kMode));
  return std::shared_ptr<leveldb::DB>(owner, &owner->database());
}

raft::Result<std::string> last_history_key(leveldb::DB& database, const std::string& path) {
  ASSIGN_OR_RETURN(const auto last, DatabaseSnapshot(database, path, nullptr).last(kRecordPrefix));
  return last ? last->first : std::string(kRecordPrefix);
}

Generations::Generations(leveldb::Env* env, std::string path, std::shared_ptr<leveldb::DB> root,
                         std::size_t write_buffer_bytes)
    : env_(raft::make_pooled_env(env, static_cast<std::size_t>(raft::database_files_max()))),
      path_(std::move(path)),
      root_(std::move(root)),
      write_buffer_bytes_(write_buffer_bytes),
      list_(std::make_shared<const GenerationList>(
          1, Generation{.first = std::string(kRecordPrefix), .rows = root_})) {}

std::string Generations::directory(const Generation& generation) const {
  return generation_path(path_, generation.number);
}

raft::Result<void> Generations::open_rows(Generation& generation, Access access) const {
  generation.rows = root_;
  if (generation.number == Generation::kRoot) return {};
  ASSIGN_OR_RETURN(generation.rows, open_leveldb(*env_, directory(generation), access, write_buffer_bytes_));
  return {};
}

raft::Result<Generation> Generations::create() {
  Generation created{.number = next_number_++, .first = {}};
  RETURN_IF_ERROR(remove_database(*env_, directory(created)));  // left by a crash in begin()
  RETURN_IF_ERROR(open_rows(created, Access::kWrite));
  return created;
}

raft::Result<void> Generations::open(Access access) {
  ASSIGN_OR_RETURN(const auto row, DatabaseSnapshot(*root_, path_, nullptr).get(kCatalogPrefix));
  auto catalog = decode_catalog(row.value_or(""));
  if (access == Access::kSalvage) {
    ASSIGN_OR_RETURN(const auto numbers, generation_numbers(*env_, path_));
    if (!row && numbers.empty()) return {};
    ASSIGN_OR_RETURN(catalog, salvage(catalog ? std::optional(*catalog) : std::nullopt, numbers));
  } else if (!row) {
    return {};
  } else if (!catalog) {
    return raft::fail(catalog.error().code, path_, "the list of generations: " + catalog.error().what,
                      catalog.error().cause);
  } else {
    RETURN_IF_ERROR(open_listed(*catalog, access));
  }
  last_key_ = std::move(catalog->last_key);
  list_ = std::make_shared<const GenerationList>(std::move(catalog->generations));
  RETURN_IF_ERROR(replay(access));
  return access == Access::kSalvage ? raft::Result<void>() : check_opened();
}

raft::Result<void> Generations::check_opened() const {
  if (const auto wrong = std::ranges::find_if_not(*list_, has_valid_size); wrong != list_->end())
    return raft::fail(raft::ErrorCode::kCorruption, directory(*wrong),
                      "has fewer rows than were deleted from it");
  if (last_key_ == kRecordPrefix) return {};
  const Generation& last = (*list_)[generation_of(*list_, last_key_)];
  std::string value;
  const leveldb::Status found = last.rows->Get(raft::scan_options(), last_key_, &value);
  if (found.IsNotFound())
    return raft::fail(raft::ErrorCode::kCorruption, directory(last), "lacks the last row that was written");
  return raft::to_result(found, directory(last));
}

raft::Result<void> Generations::open_listed(GenerationCatalog& catalog, Access access) {
  ASSIGN_OR_RETURN(std::vector<std::uint64_t> unlisted, generation_numbers(*env_, path_));
  if (!unlisted.empty()) next_number_ = unlisted.back() + 1;
  const DatabaseSnapshot root(*root_, path_, nullptr);
  for (Generation& one : catalog.generations) {
    std::erase(unlisted, one.number);
    if (!raft::database_exists(*env_, directory(one)))
      return raft::fail(raft::ErrorCode::kCorruption, directory(one) + "/CURRENT", "is missing");
    const std::string key = numbered_key(kCatalogPrefix, one.number);
    ASSIGN_OR_RETURN(const auto usage, root.get(key));
    RETURN_IF_ERROR(one.usage->add_row(key, usage.value_or("")));
    if (&one != &catalog.generations.back()) RETURN_IF_ERROR(open_rows(one, Access::kRead));
  }
  // These were replaced, or never completed. Opening the newest one may need their space.
  for (const std::uint64_t number : unlisted) {
    if (access == Access::kWrite) RETURN_IF_ERROR(remove_database(*env_, generation_path(path_, number)));
  }
  return open_rows(catalog.generations.back(), access);
}

/// The catalog may be an old one. Then unlisted generations may be needed, although they can overlap others.
raft::Result<GenerationCatalog> Generations::salvage(std::optional<GenerationCatalog> stored,
                                                     const std::vector<std::uint64_t>& numbers) const {
  const auto dead = std::make_shared<GenerationUsage>();
  DatabaseSnapshot root(*root_, path_, nullptr);
  for (root.seek(kCatalogPrefix); root.valid() && root.key().starts_with(kCatalogPrefix); root.next())
    static_cast<void>(dead->add_row(root.key(), root.value()));

  std::map<std::uint64_t, std::string> listed_first{{Generation::kRoot, ""}};  // empty: not listed
  for (const std::uint64_t number : numbers) listed_first[number];
  bool is_complete = stored.has_value();
  for (const Generation& one : stored ? stored->generations : GenerationList())
    is_complete &= !listed_first.insert_or_assign(one.number, one.first).second;

  GenerationList found;
  for (const auto& [number, first] : listed_first) {
    Generation one{.number = number, .first = {}, .usage = dead};
    const auto opened = open_rows(one, Access::kSalvage);
    if (!opened && opened.error().code == raft::ErrorCode::kNotFound) continue;
    RETURN_IF_ERROR(opened);
    DatabaseSnapshot rows(*one.rows, path_, nullptr);
    rows.seek(std::max<std::string_view>(first, kRecordPrefix));
    if (!rows.valid() || !is_history(rows.key())) continue;
    one.first = rows.key();
    mark_deletions_of_journal(rows, *dead);
    if (!first.empty() || !is_complete || one.first > stored->last_key) found.push_back(std::move(one));
  }
  std::ranges::stable_sort(found, {}, &Generation::first);
  std::string end(kRecordPrefix);
  std::string before_last = end;
  for (Generation& one : found) {
    one.first = std::max(one.first, key_after(end));
    before_last = std::exchange(end, std::max(end, last_history_key(*one.rows, path_).value_or("")));
  }
  // An empty last one, so that the root is never taken for the whole state.
  found.push_back({.number = UINT64_MAX, .first = std::string(kAfterHistory), .usage = dead, .rows = root_});
  return GenerationCatalog{.last_key = stored ? stored->last_key : before_last,
                           .generations = std::move(found)};
}

/// Reads what was written since the last checkpoint.
raft::Result<void> Generations::replay(Access access) {
  const std::string from = key_after(last_key_);
  for (const Generation& one : std::span(*list_).subspan(generation_of(*list_, from))) {
    const std::unique_ptr<leveldb::Iterator> rows(one.rows->NewIterator(raft::scan_options()));
    for (rows->Seek(std::max(from, one.first)); rows->Valid() && is_history(view(rows->key()));
         rows->Next()) {
      const std::string_view key = view(rows->key());
      const std::uint64_t bytes = key.size() + plain_row_bytes(view(rows->value()));
      one.usage->add({.bytes = bytes, .dead = is_journal(key) ? bytes : 0});
      if (!is_journal(key)) {
        last_key_ = key;
      } else if (const auto changes = decode_journal(key, view(rows->value()))) {
        apply(*changes);
      } else if (access != Access::kSalvage) {
        return raft::fail(changes.error().code, directory(one), changes.error().text(),
                          changes.error().cause);
      }
    }
    RETURN_IF_ERROR(raft::to_result(rows->status(), directory(one)));
  }
  return {};
}

}  // namespace kv
