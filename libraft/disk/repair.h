// Checks the MANIFEST and the log files of a database before LevelDB opens it, and truncates damaged log
// files.
#pragma once

#include <compare>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "libraft/base/result.h"
#include "libraft/export.h"

namespace leveldb {
class Env;
}

namespace raft {

/// A file that was truncated.
struct TruncatedFile {
  std::string file;
  std::uint64_t offset = 0;  ///< new size of the file
  std::uint64_t bytes = 0;   ///< number of removed bytes, without the zeros at the end of the file
  /// The file was damaged after it was written. Otherwise, a part of it never reached the disk.
  bool damaged = false;

  bool operator==(const TruncatedFile&) const = default;
};

/// A table file of a database.
struct TableFile {
  std::uint64_t level = 0;
  std::uint64_t bytes = 0;
  std::string first_key;
  std::string last_key;
};

/// What the records of a MANIFEST say about the files of a database.
struct Manifest {
  std::uint64_t oldest_log = 0;  ///< number of the oldest log file that is needed; 0: there has been none yet
  /// Number of the newest log file when the record was written. LevelDB always writes 0 here, but honours
  /// other numbers. So this also shows whether release 588fb1c has written the MANIFEST.
  std::uint64_t newest_log = 0;
  std::uint64_t last_sequence = 0;            ///< of the last change before the record was written
  std::map<std::uint64_t, TableFile> tables;  ///< those in use, by their numbers
  std::set<std::uint64_t> replaced;           ///< the numbers of those that compactions have replaced
  std::optional<TruncatedFile> torn_end;      ///< set if the last record is incomplete
};

/// Applies a record to `manifest`. Returns false if it cannot be decoded.
bool apply_manifest_record(std::string_view record, Manifest& manifest);

/// How damage in the log files of a database is treated.
enum class LogRecoveryMode {
  /// Every record may have been acknowledged. Only an incomplete last record is removed; any other damage is
  /// an error.
  kTolerateTornTail,
  /// The content can be restored from another source. The log is truncated at the first invalid record.
  kPointInTime,
};

/// Reads the MANIFEST and the log files of the database in `directory`, and truncates damaged log files as
/// `mode` allows. LevelDB must not see them: it takes an incomplete record in front of preallocated zeros for
/// damage, and some damaged records for the end of the log. A file is truncated by renaming a shorter, synced
/// copy to its name. Damage that `mode` does not allow to be removed is reported as kCorruption with file and
/// offset, and nothing is changed. Does nothing if there is no database in `directory`. If only CURRENT is
/// missing, the result is kCorruption, because LevelDB would silently create a new database.
Result<std::vector<TruncatedFile>> repair_logs(leveldb::Env& env, const std::string& directory,
                                               LogRecoveryMode mode);

/// The error for a log file or a MANIFEST that is damaged at `offset`.
Error damaged_log_file(const std::string& path, std::uint64_t offset);

struct NumberedFile {
  std::uint64_t number = 0;
  std::string path;

  auto operator<=>(const NumberedFile&) const = default;
};

/// Returns the log files of the database in `directory` that are needed, oldest first. kCorruption if the
/// MANIFEST is damaged, or if a file that it names is missing.
Result<std::vector<NumberedFile>> list_log_files(leveldb::Env& env, const std::string& directory);

/// Reads the MANIFEST of the database in `directory`, which may be open. kCorruption if it is damaged.
RAFT_EXPORT Result<Manifest> load_manifest(leveldb::Env& env, const std::string& directory);
/// Its steps before and after reading the file.
RAFT_EXPORT Result<std::string> manifest_path(leveldb::Env& env, const std::string& directory);
RAFT_EXPORT Result<Manifest> decode_manifest(std::string_view bytes, const std::string& path);

/// Truncates the log files in `directory` at the first damage, without reading the MANIFEST, which may be
/// damaged too.
Result<void> truncate_damaged_logs(leveldb::Env& env, const std::string& directory);

/// True if there is a database in `directory`.
RAFT_EXPORT bool database_exists(leveldb::Env& env, const std::string& directory);

}  // namespace raft
