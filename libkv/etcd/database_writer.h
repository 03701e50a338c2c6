// Converts a state to the database in an etcd snapshot (FORMAT.md).
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "libkv/auth/auth_rows.h"
#include "libkv/etcd/bbolt/writer.h"
#include "libkv/export.h"
#include "libkv/mvcc/database_snapshot.h"
#include "libkv/mvcc/rows/recover.h"
#include "libkv/snapshot/format.h"
#include "libraft/base/result.h"

namespace kv {

/// Takes the rows of a state or of a snapshot, and returns the pages of the database. The same rows always
/// give the same bytes. Holds a few pages in memory, and what was not taken yet. Thread: one.
class KV_EXPORT EtcdDatabaseWriter {
 public:
  explicit EtcdDatabaseWriter(const SnapshotHeader& header);

  /// Adds a row. Rows must be added in ascending order of their keys. Returns kCorruption if a row is
  /// damaged.
  [[nodiscard]] raft::Result<void> add(std::string_view key, std::string_view value);
  /// Has to be called after the last row.
  void finish();

  /// The functions for the pages of the result are those of bbolt::Writer.
  bbolt::Writer& pages() { return pages_; }

 private:
  void put(std::string_view bucket, std::string_view key, std::string_view value);
  void mark_increased_revision();
  [[nodiscard]] raft::Result<void> add_record(std::string_view key, std::string_view value);
  [[nodiscard]] raft::Result<void> add_lease(std::string_view key, std::string_view value);
  [[nodiscard]] raft::Result<void> add_user(std::string_view key, std::string_view value);
  [[nodiscard]] raft::Result<void> add_role(std::string_view key, std::string_view value);

  const SnapshotHeader header_;
  bbolt::Writer pages_;
  std::string_view bucket_;  // the open bucket; empty: none
  std::set<std::string_view> missing_buckets_;
  AuthState auth_;
  std::int64_t newest_revision_ = 0;  // of the records so far
  std::string scratch_key_;
  std::string scratch_value_;
};

/// Reads a state as the bytes of an etcd snapshot.
/// An etcd database begins with its size and the location of its root, so all rows are read twice: first to
/// determine these, and then to return the bytes. This needs no disk space, and memory for a few pages only.
/// The state may be written meanwhile. Thread: one at a time.
class KV_EXPORT EtcdSnapshotStream {
 public:
  /// `rows` must be those of a complete state; otherwise this returns kCorruption.
  static raft::Result<std::unique_ptr<EtcdSnapshotStream>> open(std::unique_ptr<DatabaseSnapshot> rows);
  /// Only for open().
  EtcdSnapshotStream(std::unique_ptr<DatabaseSnapshot> rows, const SnapshotHeader& header);

  /// Returns the next bytes of the database, at most `bytes_max`. Returns an empty string as long as the size
  /// is not known: each call then reads some of the rows. The checksum that follows the database in a file
  /// is not included.
  [[nodiscard]] raft::Result<std::string> read(std::size_t bytes_max);
  /// The number of bytes that were not returned yet. Returns nothing as long as the size is not known.
  [[nodiscard]] std::optional<std::uint64_t> bytes_left() const { return left_; }

 private:
  /// Adds rows until the writer has a piece ready, or until the last row.
  [[nodiscard]] raft::Result<void> write_rows();
  [[nodiscard]] raft::Result<void> measure_some();

  const std::unique_ptr<DatabaseSnapshot> rows_;
  const SnapshotHeader header_;
  Recovery check_;  // of the first pass, so that nothing of a damaged state is returned
  std::unique_ptr<EtcdDatabaseWriter> writer_;
  bool finished_ = false;              // the writer has all rows
  std::optional<std::uint64_t> left_;  // set by the second pass
  std::string ready_;                  // bytes from `returned_` on have not been returned yet
  std::size_t returned_ = 0;
};

}  // namespace kv
