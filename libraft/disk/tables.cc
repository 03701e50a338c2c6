#include "libraft/disk/tables.h"

#include <leveldb/db.h>
#include <leveldb/env.h>

#include <charconv>
#include <set>
#include <sstream>
#include <utility>

#include "libraft/disk/database.h"
#include "libraft/disk/file_names.h"
#include "libraft/disk/read_only.h"

namespace raft {
namespace {

/// The tables of level 0 overlap by design, and LevelDB compacts them together.
std::set<std::string> split_keys(const Manifest& manifest) {
  std::map<std::pair<std::uint64_t, std::string_view>, std::uint64_t> table_with;
  std::set<std::string> split;
  for (const auto& [number, table] : manifest.tables) {
    if (table.level == 0) continue;
    for (const std::string* key : {&table.first_key, &table.last_key}) {
      if (table_with.try_emplace({table.level, *key}, number).first->second != number) split.insert(*key);
    }
  }
  return split;
}

}  // namespace

std::optional<std::uint64_t> table_number(std::string_view name) {
  return file_number(name, "", name.ends_with(".sst") ? ".sst" : ".ldb");
}

std::string table_path(const std::string& directory, std::uint64_t number) {
  return directory + "/" + numbered_name("", number, ".ldb");
}

/// In LevelDB's list, the line of a table begins with a space, its number and its size: " 18:1234['a' ...".
std::map<std::uint64_t, std::uint64_t> tables_in_use(leveldb::DB& database) {
  std::string list;
  database.GetProperty("leveldb.sstables", &list);
  std::map<std::uint64_t, std::uint64_t> tables;
  std::istringstream lines(list);
  for (std::string line; std::getline(lines, line);) {
    if (!line.starts_with(' ')) continue;
    const char* const end = line.data() + line.size();
    std::uint64_t number = 0;
    const char* const colon = std::from_chars(line.data() + 1, end, number).ptr;
    if (colon != end) std::from_chars(colon + 1, end, tables[number]);
  }
  return tables;
}

Result<void> check_database_files(leveldb::Env& env, const std::string& directory) {
  RETURN_IF_ERROR(list_log_files(env, directory));
  ASSIGN_OR_RETURN(const Manifest manifest, load_manifest(env, directory));
  for (const auto& [number, table] : manifest.tables)
    RETURN_IF_ERROR(read_table(env, table_path(directory, number), false));
  return {};
}

Result<std::optional<leveldb::WriteBatch>> rewrite_of_split_keys(leveldb::Env& env,
                                                                 const std::string& directory,
                                                                 LogRecoveryMode mode) {
  if (!database_exists(env, directory)) return std::nullopt;
  ASSIGN_OR_RETURN(const Manifest manifest, load_manifest(env, directory));
  const std::set<std::string> keys = split_keys(manifest);
  if (keys.empty()) return std::nullopt;
  // A database that can be written would begin to compact at once.
  ASSIGN_OR_RETURN(const auto unchanged, ReadOnlyDatabase::open(env, directory, mode));
  leveldb::WriteBatch batch;
  for (const std::string& key : keys) {
    std::string value;
    const leveldb::Status status = unchanged->database().Get(read_options(), key, &value);
    if (status.IsNotFound()) {
      batch.Delete(key);
    } else {
      RETURN_IF_ERROR(to_result(status, directory));
      batch.Put(key, value);
    }
  }
  return batch;
}

}  // namespace raft
