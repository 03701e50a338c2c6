// The LevelDB database of the applied state. Converts LevelDB's errors to the project's.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "libraft/base/result.h"
#include "libraft/disk/skippable_log.h"

namespace leveldb {
class DB;
class Env;
class Status;
class WriteBatch;
}  // namespace leveldb

namespace kv {

/// The name of the file with the saved index (saved_index.h).
inline constexpr std::string_view kSavedIndexName = "index";

/// Thread: any for reads, one for writes.
class Database {
 public:
  /// Opens the database, or creates it if there is none. Truncates its logs at the first invalid record; the
  /// entries that are lost with it are applied again from the Raft log (libkv/README.md#design-decisions).
  /// `env` is not owned and must outlive the database. `write_buffer_bytes` is the amount of data that
  /// LevelDB collects in memory before it writes a table file.
  static raft::Result<std::unique_ptr<Database>> open(leveldb::Env* env, const std::string& path,
                                                      std::size_t write_buffer_bytes = 16U << 20U);
  /// Only for open().
  Database(std::unique_ptr<raft::SkippableLogEnv> env, std::string path, std::unique_ptr<leveldb::DB> db);
  ~Database();
  Database(const Database&) = delete;
  Database& operator=(const Database&) = delete;

  [[nodiscard]] raft::Result<std::optional<std::string>> get(std::string_view key) const;

  /// For rows that have a checksum of their own: skips that of LevelDB, which takes several times as long,
  /// and its cache. Returns nothing for any failure; get() then tells why.
  [[nodiscard]] std::optional<std::string> get_unverified(std::string_view key) const;

  /// Writes the batch atomically. It is durable after the next sync().
  [[nodiscard]] raft::Result<void> write(leveldb::WriteBatch& batch);
  /// Makes all earlier writes durable. Resumes the log.
  [[nodiscard]] raft::Result<void> sync();

  /// Lets the writes skip LevelDB's log files (FORMAT.md#skipping-the-log-files).
  [[nodiscard]] raft::SkippableLogEnv& log() const { return *env_; }
  [[nodiscard]] raft::Result<void> resume_log();

  /// How a scan continues after a row.
  struct Step {
    bool stop = false;
    std::string seek;  ///< if not empty: continue at this key, which must be greater than the current one
  };
  using Visit = std::function<raft::Result<Step>(std::string_view key, std::string_view value)>;
  /// Calls `visit` for the rows in key order, beginning at `from`, until the last row, Step::stop or an
  /// error. It may or may not see writes that are made meanwhile.
  [[nodiscard]] raft::Result<void> scan(std::string_view from, const Visit& visit) const;

  enum class Files : std::uint8_t {
    kAll,
    /// Those that LevelDB has not merged with the deletions yet. Others contain a deleted row only if it was
    /// written and deleted in the same write buffer.
    kUnmerged,
  };
  /// Rewrites the files with the rows up to revision `last`, so that they contain no deleted rows. Works in
  /// steps and calls `go_on` before each one; false ends the work with kCancelled. Requires an Env with a
  /// background thread. Thread: any, but only one call at a time; writes may continue.
  [[nodiscard]] raft::Result<void> reclaim(const std::function<bool()>& go_on, std::int64_t last = INT64_MAX,
                                           Files files = Files::kAll);
  /// Removes the tables that were replaced while a reader had them; LevelDB would do so only when it writes
  /// the next one. Returns the size of those that are still being read. Requirements as for reclaim().
  [[nodiscard]] raft::Result<std::uint64_t> remove_replaced_tables();

  struct Size {
    /// Of the files that the database needs, without the saved index, and of what was left out of the log
    /// files.
    std::uint64_t used = 0;
    std::uint64_t unused = 0;  ///< of the tables that were replaced, or are being written
  };
  [[nodiscard]] Size size() const;
  [[nodiscard]] std::uint64_t bytes_on_disk() const { return size().used; }
  [[nodiscard]] const std::string& path() const { return path_; }
  /// For DatabaseSnapshot.
  [[nodiscard]] leveldb::DB& rows() const { return *db_; }

 private:
  void flush();
  /// Converts a status. LevelDB's corruption errors do not name the damaged table file, so this function
  /// looks for it.
  [[nodiscard]] raft::Result<void> check_status(const leveldb::Status& status) const;

  const std::unique_ptr<raft::SkippableLogEnv> env_;
  const std::string path_;
  const std::unique_ptr<leveldb::DB> db_;
};

/// Removes the database in `path` durably. The file CURRENT is removed first, so that the files that remain
/// after a crash are not opened as a database. The database must not be open. It is not an error if the
/// directory does not exist.
raft::Result<void> remove_database(leveldb::Env& env, const std::string& path);

}  // namespace kv
