// Reads a state as the bytes of an etcd snapshot.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "libkv/etcd/database_writer.h"
#include "libkv/export.h"
#include "libkv/mvcc/database_snapshot.h"
#include "libkv/mvcc/rows/recover.h"
#include "libkv/snapshot/format.h"
#include "libraft/base/result.h"

namespace kv {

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
  [[nodiscard]] std::optional<std::uint64_t> bytes_left() const;

 private:
  /// Adds rows until the writer has this number of bytes, or until the last row.
  [[nodiscard]] raft::Result<void> write_rows(std::size_t bytes);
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
