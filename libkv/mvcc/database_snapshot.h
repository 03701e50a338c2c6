// All rows of the state as they were at one moment. Snapshots are created from them.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "libkv/export.h"
#include "libraft/base/result.h"

namespace leveldb {
class DB;
class Iterator;
}  // namespace leveldb

namespace kv {

/// Creating one is cheap, and writes can continue. It uses iterators of LevelDB, and not its
/// snapshots, with which deleted rows can come back (libraft/disk/README.md#f5). So it keeps the files that
/// the database had at that moment, even if they are rewritten meanwhile. Thread: one at a time.
class KV_EXPORT DatabaseSnapshot {
 public:
  /// Captures the current rows. `path` names the database in error messages. `owner` keeps the database open.
  DatabaseSnapshot(leveldb::DB& database, std::string path, std::shared_ptr<const void> owner);
  DatabaseSnapshot(std::unique_ptr<leveldb::Iterator> rows, std::string path,
                   std::shared_ptr<const void> owner);
  ~DatabaseSnapshot();
  DatabaseSnapshot(const DatabaseSnapshot&) = delete;
  DatabaseSnapshot& operator=(const DatabaseSnapshot&) = delete;

  [[nodiscard]] raft::Result<std::optional<std::string>> get(std::string_view key) const;
  /// Returns the last row whose key starts with `prefix`.
  [[nodiscard]] raft::Result<std::optional<std::pair<std::string, std::string>>> last(
      std::string_view prefix) const;

  /// Moves to the first row whose key is not less than `key`.
  void seek(std::string_view key);
  void next();
  /// False after the last row and after an error; status() tells which.
  [[nodiscard]] bool valid() const;
  /// Valid until the position changes.
  [[nodiscard]] std::string_view key() const;
  [[nodiscard]] std::string_view value() const;
  [[nodiscard]] raft::Result<void> status() const;

  [[nodiscard]] const std::string& path() const { return path_; }

 private:
  /// For a lookup, which moves it away from the position.
  [[nodiscard]] leveldb::Iterator& iterator() const;
  void copy_row();

  const std::shared_ptr<const void> owner_;  // shared by all readers; keeps the database open
  const std::string path_;
  const std::unique_ptr<leveldb::Iterator> rows_;
  // The row at the position. get() and last() move the iterator away from it.
  bool valid_ = false;
  std::string key_;
  std::string value_;
  mutable bool has_moved_ = false;
};

}  // namespace kv
