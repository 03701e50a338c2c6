// The table files of a database: which are in use, and whether they are in a safe order.
#pragma once

#include <leveldb/write_batch.h>

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "libraft/base/result.h"
#include "libraft/disk/repair.h"
#include "libraft/export.h"

namespace leveldb {
class DB;
}

namespace raft {

/// Returns the number of a table file, such as 18 for "000018.ldb", and nothing for other files.
RAFT_EXPORT std::optional<std::uint64_t> table_number(std::string_view name);
RAFT_EXPORT std::string table_path(const std::string& directory, std::uint64_t number);

/// Returns the sizes of the tables that an open database uses, by their numbers. Its directory can have
/// others: those that are being written, and replaced ones that an iterator has kept.
RAFT_EXPORT std::map<std::uint64_t, std::uint64_t> tables_in_use(leveldb::DB& database);

/// Checks what an open database does not read again: that the MANIFEST is intact, that the files that it
/// names exist, and the indexes of the tables. If the database replaces a file meanwhile, this fails too, but
/// the next call does not return the same error.
RAFT_EXPORT Result<void> check_database_files(leveldb::Env& env, const std::string& directory);

/// Finds the keys whose versions lie in two tables of one level, so that a compaction could bring an old one
/// back (libraft/disk/README.md#f5). Returns a batch that writes their current versions again, which prevents
/// that. It must be the first write after the database was opened; at the time of this call, it must be
/// closed.
RAFT_EXPORT Result<std::optional<leveldb::WriteBatch>> rewrite_of_split_keys(leveldb::Env& env,
                                                                             const std::string& directory,
                                                                             LogRecoveryMode mode);

}  // namespace raft
