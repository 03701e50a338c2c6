// Opens LevelDB databases with safe options, and converts LevelDB's errors.
#pragma once

#include <leveldb/env.h>
#include <leveldb/options.h>
#include <leveldb/status.h>

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "libraft/base/result.h"
#include "libraft/disk/repair.h"
#include "libraft/export.h"

namespace leveldb {
class DB;
}

namespace raft {

/// Options with which LevelDB reports damage instead of dropping data silently: paranoid_checks is on and
/// reuse_logs is off (libraft/disk/README.md#f3 and #f4). No compression; 32 MiB for the write buffer and for
/// each table.
RAFT_EXPORT leveldb::Options database_options(leveldb::Env* env);
/// Options with which LevelDB verifies the checksum of every block that it reads.
RAFT_EXPORT leveldb::ReadOptions read_options();
/// The same for scans. They read each block only once, so caching these blocks would only evict others.
RAFT_EXPORT leveldb::ReadOptions scan_options();

/// Converts a status to a Result. `where` is the path of the database or file.
RAFT_EXPORT Result<void> to_result(const leveldb::Status& status, const std::string& where);
RAFT_EXPORT Error database_error(const leveldb::Status& status, const std::string& where);
RAFT_EXPORT Cause cause_of(const leveldb::Status& status);

inline std::string_view as_view(const leveldb::Slice& slice) {
  return {slice.data(), slice.size()};
}

RAFT_EXPORT Result<std::string> read_file(leveldb::Env& env, const std::string& path);
RAFT_EXPORT Result<std::unique_ptr<leveldb::RandomAccessFile>> open_for_reading(leveldb::Env& env,
                                                                                const std::string& path);
/// Returns fewer bytes at the end of the file. `path` is for errors.
Result<std::string> read_at(const leveldb::RandomAccessFile& file, std::uint64_t offset, std::size_t bytes,
                            const std::string& path);
/// Reads a log file, but only one block of the zeros at its end: it may have megabytes of preallocated space.
leveldb::Status read_log_file(leveldb::Env& env, const std::string& path, std::string& bytes);
Result<std::vector<std::string>> names_in(leveldb::Env& env, const std::string& directory);
/// Returns the file_number() of all names in `directory` that have one, in ascending order.
RAFT_EXPORT Result<std::vector<std::uint64_t>> numbers_in(leveldb::Env& env, const std::string& directory,
                                                          std::string_view prefix, std::string_view suffix);

RAFT_EXPORT Result<void> write_synced_file(leveldb::Env& env, const std::string& path,
                                           std::string_view bytes);
/// Replaces a file atomically: writes and syncs `content` to the file `temporary`, and renames that to
/// `path`.
RAFT_EXPORT Result<void> replace_file(leveldb::Env& env, const std::string& path,
                                      const std::string& temporary, std::string_view content);

/// Repairs the log files in `path` as `mode` allows (repair.h), then opens the database, or creates it if
/// there is none. `options` must come from database_options, but sizes may be changed. If `truncated_files`
/// is given, the truncated files are added to it.
RAFT_EXPORT Result<std::unique_ptr<leveldb::DB>> open_database(
    const leveldb::Options& options, const std::string& path, LogRecoveryMode mode,
    std::vector<TruncatedFile>* truncated_files = nullptr);

/// Makes all earlier writes durable in tables, so that they need no log file. Other threads may write
/// meanwhile. Requires an Env with a background thread.
RAFT_EXPORT Result<void> flush_database(leveldb::Env& env, const std::string& path, leveldb::DB& database);

/// Reads a table file, or only its index and its footer. kCorruption if it is damaged.
Result<void> read_table(leveldb::Env& env, const std::string& path, bool with_rows = true);

/// Reads all tables of the database in `directory`. Returns an error that names the first damaged one, since
/// LevelDB's own errors do not name the file. If the database is open, it must be passed as `open`: then only
/// the tables that it uses are read, because it may be writing others.
RAFT_EXPORT Result<void> check_tables(leveldb::Env& env, const std::string& directory,
                                      leveldb::DB* open = nullptr);

}  // namespace raft
