// Opens a database for reading, without changing any file in its directory.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "libraft/base/result.h"
#include "libraft/disk/bad_sectors.h"
#include "libraft/disk/repair.h"
#include "libraft/export.h"

namespace leveldb {
class DB;
class Env;
}  // namespace leveldb

namespace raft {

class OverlayEnv;

/// When LevelDB opens a database, it converts the log files to tables. Here, these tables stay in memory, and
/// need about as much as the log files. Takes no lock: a running member is not disturbed, and the database is
/// read as it was when it was opened.
class RAFT_EXPORT ReadOnlyDatabase {
 public:
  /// kNotFound if there is no database in `path`. Log files are repaired as `mode` allows, but only in
  /// memory.
  static Result<std::unique_ptr<ReadOnlyDatabase>> open(leveldb::Env& env, const std::string& path,
                                                        LogRecoveryMode mode);
  /// Opens a damaged database with everything that can still be read, in memory; see salvage.cc. With
  /// kPointInTime, the log ends at the first damage; otherwise the records after it are read too. Old values
  /// of keys may reappear, and records that were damaged may contain wrong bytes, so the caller needs
  /// checksums of its own. kNotFound if there are no files of a database.
  static Result<std::unique_ptr<ReadOnlyDatabase>> open_damaged(leveldb::Env& env, const std::string& path,
                                                                LogRecoveryMode mode);
  /// Used by open() and open_damaged().
  ReadOnlyDatabase(leveldb::Env& env, std::string path);
  ~ReadOnlyDatabase();
  ReadOnlyDatabase(const ReadOnlyDatabase&) = delete;
  ReadOnlyDatabase& operator=(const ReadOnlyDatabase&) = delete;

  [[nodiscard]] leveldb::DB& database() { return *database_; }
  /// The files that a member will truncate when it opens the directory.
  [[nodiscard]] const std::vector<TruncatedFile>& truncated_files() const { return truncated_files_; }
  /// What open_damaged() has left out because the disk cannot read it.
  [[nodiscard]] const BadSectors& bad_sectors() const { return bad_sectors_; }
  /// Reads everything. Returns kCorruption if a file was damaged after it was written; the error names it.
  [[nodiscard]] Result<void> verify();

 private:
  const std::unique_ptr<OverlayEnv> overlay_;
  const std::string path_;
  std::unique_ptr<leveldb::DB> database_;
  std::vector<TruncatedFile> truncated_files_;
  BadSectors bad_sectors_;
};

}  // namespace raft
