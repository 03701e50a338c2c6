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
class Snapshot;
}  // namespace leveldb

namespace kv {

/// Based on LevelDB's snapshots, so creating one is cheap and writes can continue. Rows that are deleted
/// meanwhile use disk space until this object is destroyed. Thread: one at a time.
class KV_EXPORT DatabaseSnapshot {
 public:
  /// Captures the current rows. `path` names the database in error messages. `owner` keeps the database open.
  DatabaseSnapshot(leveldb::DB& database, std::string path, std::shared_ptr<const void> owner);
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
  [[nodiscard]] std::unique_ptr<leveldb::Iterator> iterator() const;

  const std::shared_ptr<const void> owner_;  // shared by all readers; keeps the database open
  leveldb::DB& database_;
  const std::string path_;
  const leveldb::Snapshot* const snapshot_;  // belongs to the database; released by the destructor
  std::unique_ptr<leveldb::Iterator> at_;
  std::size_t bytes_read_ = 0;  // with this iterator
};

}  // namespace kv
