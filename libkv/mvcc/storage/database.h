// The rows of the applied state, in LevelDB databases (libkv/mvcc/FORMAT.md). Converts LevelDB's errors to
// the project's.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "libkv/export.h"
#include "libkv/mvcc/database_snapshot.h"
#include "libkv/mvcc/storage/held_batches.h"
#include "libraft/base/result.h"

namespace leveldb {
class DB;
class Env;
class Iterator;
class Status;
class WriteBatch;
}  // namespace leveldb

namespace raft {
class OverlayEnv;
}

namespace kv {

class Generations;

/// The command version from which on a state has generations, which older programs cannot read.
inline constexpr std::uint32_t kGenerationsVersion = 7;

/// The name of the file with the saved index (saved_index.h).
inline constexpr std::string_view kSavedIndexName = "index";

/// Thread: any for reads, one for writes.
class KV_EXPORT Database {
 public:
  enum class Access : std::uint8_t {
    kWrite,
    kRead,     ///< as it is at this moment, also beside a running member; no file is changed
    kSalvage,  ///< the same for what is readable of a damaged one; deleted rows may reappear
  };

  /// Opens the database, or creates it if there is none. Truncates its logs at the first invalid record; the
  /// entries that are lost with it are applied again from the Raft log (libkv/README.md#design-decisions).
  /// `env` is not owned and must outlive the database. `write_buffer_bytes` is the amount of data that
  /// LevelDB collects in memory before it writes a table file.
  static raft::Result<std::unique_ptr<Database>> open(leveldb::Env* env, const std::string& path,
                                                      std::size_t write_buffer_bytes = 16U << 20U,
                                                      Access access = Access::kWrite);
  static raft::Result<std::unique_ptr<Database>> open(leveldb::Env* env, const std::string& path,
                                                      Access access) {
    return open(env, path, 0, access);
  }
  /// Only for open().
  Database(leveldb::Env* env, std::string path);
  ~Database();
  Database(const Database&) = delete;
  Database& operator=(const Database&) = delete;

  [[nodiscard]] raft::Result<std::optional<std::string>> get(std::string_view key) const;

  /// For live records, which have a checksum of their own: skips that of LevelDB, which takes several times
  /// as long, and its cache. Returns nothing for any failure; get() then tells why.
  [[nodiscard]] std::optional<std::string> get_unverified(std::string_view key) const;

  /// All rows as they are now, without those that are held. `owner` keeps this object alive.
  [[nodiscard]] std::unique_ptr<DatabaseSnapshot> snapshot(std::shared_ptr<const void> owner = nullptr) const;

  /// Writes the batch, atomically if it has an end mark, and clears it. It is durable after the next sync().
  [[nodiscard]] raft::Result<void> write(RowBatch& batch);
  /// Like write(), but only in memory: reads of the history find its rows, and nothing else changes. Only the
  /// thread of write_held() may write until all such batches are written.
  void hold(RowBatch& batch);
  /// Writes the oldest batch that is held.
  [[nodiscard]] raft::Result<void> write_held();
  [[nodiscard]] raft::Result<void> sync();
  /// From now on, the history is written to generations (libkv/mvcc/FORMAT.md#generations). There is no way
  /// back.
  [[nodiscard]] raft::Result<void> use_generations();
  /// The value for kFormatKey.
  [[nodiscard]] std::uint8_t format() const;

  // The next three may run on any thread beside writes, but only one at a time. They require an Env with a
  // background thread. They call `go_on` from time to time; false ends the work with kCancelled. Work for
  // which the disk has no room is left undone (raft::is_postponed).

  /// Does one step of the regular work: begins the next generation, or replaces some that have many dead
  /// rows. Returns true if there may be more.
  [[nodiscard]] raft::Result<bool> collect_garbage(const std::function<bool()>& go_on);
  /// Rewrites files until the rows that were deleted before the call are at most this share of them, and no
  /// more than the disk budget allows.
  [[nodiscard]] raft::Result<void> reclaim(const std::function<bool()>& go_on, double dead_share_max = 0);
  /// Removes the files that were replaced while a reader had them. Returns the size of those that are still
  /// being read.
  [[nodiscard]] raft::Result<std::uint64_t> remove_replaced_tables();

  struct Size {
    /// Of the root's files, without the saved index, and of the live and dead rows of the generations before
    /// compression.
    std::uint64_t used = 0;
    std::uint64_t unused = 0;  ///< of the tables that were replaced, or are being written
    std::uint64_t dead = 0;    ///< the part of `used` that the dead rows of the generations have
  };
  [[nodiscard]] Size size() const;
  [[nodiscard]] std::uint64_t bytes_on_disk() const { return size().used; }
  /// As of the last measurement, by any thread. Does not use the disk.
  [[nodiscard]] std::uint64_t last_bytes_on_disk() const { return last_bytes_on_disk_; }
  [[nodiscard]] const std::string& path() const { return path_; }
  /// Those of the root and of the generations.
  [[nodiscard]] std::vector<std::string> directories() const;
  [[nodiscard]] Generations& generations() const { return *generations_; }
  /// Has all rows until use_generations().
  [[nodiscard]] leveldb::DB& root() const { return *root_; }
  [[nodiscard]] raft::Result<void> write_to_root(leveldb::WriteBatch& batch);
  /// LevelDB's errors do not name a damaged table. If `error` may be due to one, returns an error that does.
  /// The search begins at the row `near`.
  [[nodiscard]] raft::Error explain(raft::Error error, std::string_view near = {}) const;
  /// Returns the damage that a reader has met since the last call, if any.
  [[nodiscard]] std::optional<raft::Error> take_damage() const;

 private:
  friend class RowCursor;

  [[nodiscard]] raft::Result<void> check_status(const leveldb::Status& status,
                                                std::string_view near = {}) const;
  [[nodiscard]] raft::Result<void> rewrite_root(const std::function<bool()>& go_on);

  std::unique_ptr<raft::OverlayEnv> pinned_;  // unless it is written
  leveldb::Env* env_;
  const std::string path_;
  std::shared_ptr<leveldb::DB> root_;  // shared with generations_
  std::unique_ptr<Generations> generations_;
  HeldBatches held_;
  mutable std::atomic<std::uint64_t> last_bytes_on_disk_ = 0;
};

/// Reads the rows whose keys start with `prefix` in key order, from the key `from` on. It may or may not see
/// writes that are made meanwhile. The database and the prefix must outlive it. Thread: one.
class KV_EXPORT RowCursor {
 public:
  RowCursor(const Database& database, std::string_view prefix, std::string_view from = {});
  ~RowCursor();

  [[nodiscard]] bool valid() const { return !key_.empty(); }
  /// Valid until the position changes.
  [[nodiscard]] std::string_view key() const { return key_; }
  [[nodiscard]] std::string_view value() const;
  void next();
  void seek(std::string_view target);
  /// LevelDB skips blocks that it cannot read, and reports this only here. So it has to be checked even if
  /// not all rows are read.
  [[nodiscard]] raft::Result<void> status() const;

 private:
  void read_key();

  const Database& database_;
  const std::string_view prefix_;
  const std::string from_;
  const std::unique_ptr<HeldBatches::Cursor> held_;  // may be null; created before rows_
  const std::unique_ptr<leveldb::Iterator> rows_;
  bool is_in_held_ = false;
  std::string_view key_;  // empty at the end; no row has that key
};

/// Returns the directory of a generation of the state in `path`.
std::string generation_path(const std::string& path, std::uint64_t number);
/// Returns the numbers of all such directories in ascending order, whether or not they are in use.
raft::Result<std::vector<std::uint64_t>> generation_numbers(leveldb::Env& env, const std::string& path);

/// Pins the files of a state, which a member may be writing, if it exists (raft::OverlayEnv::pin).
raft::Result<void> pin_database(raft::OverlayEnv& env, const std::string& path);

/// Removes the database in `path` durably, with its generations. The file CURRENT is removed first, so that
/// the files that remain after a crash are not opened as a database. The database must not be open. It is not
/// an error if the directory does not exist.
raft::Result<void> remove_database(leveldb::Env& env, const std::string& path);

}  // namespace kv
