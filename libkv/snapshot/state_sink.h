// Builds a state from the bytes of a snapshot, beside the state that is in use.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "libkv/export.h"
#include "libkv/mvcc/store.h"
#include "libkv/snapshot/snapshot_rewriter.h"
#include "libkv/snapshot/stream_reader.h"
#include "libraft/base/result.h"

namespace kv {

class BuiltHistory;
class CopiedHistory;

struct StateSinkOptions {
  leveldb::Env* env = nullptr;   ///< not owned
  std::string path;              ///< directory of the new state; its previous contents are removed
  std::uint64_t cluster_id = 0;  ///< a snapshot of another cluster is rejected with kMismatch
  std::size_t value_cache_bytes = 64U << 20U;
  std::size_t write_buffer_bytes =
      16U << 20U;  ///< data that LevelDB collects in memory before it writes a table file
  FileChecksum file_checksum =
      FileChecksum::kNone;  ///< kAllowed: the snapshot was received through the etcd API
  /// If set, a snapshot of any cluster becomes the first state of the cluster `cluster_id`.
  std::optional<SnapshotRewriter> rewriter = std::nullopt;
  /// Writes a large history as tables, verifies them on a second thread (built_history.h), and saves the key
  /// index for the first start. Not for the rest of a copy.
  bool builds_tables = false;
};

/// Writes the state row by row, and reads and verifies it at the end. If the state is not taken, the
/// destructor removes it. Thread: one at a time.
class KV_EXPORT StateSink {
 public:
  explicit StateSink(StateSinkOptions options);
  ~StateSink();
  StateSink(const StateSink&) = delete;
  StateSink& operator=(const StateSink&) = delete;

  /// Adds the next bytes of the snapshot. Nothing is written to disk before the header has been verified.
  [[nodiscard]] raft::Result<void> write(std::string_view bytes);
  /// Has to be called after the last byte. If it succeeds, the state is complete, verified and durable.
  /// Returns the header that a snapshot of it would have. With `earlier`, the bytes were the rest of a copy.
  [[nodiscard]] raft::Result<SnapshotHeader> finish(CopiedHistory* earlier = nullptr);
  /// Returns the finished state, which is then not removed. May be called once.
  [[nodiscard]] std::unique_ptr<Store> take();
  /// The finished state; null before finish() and after take().
  [[nodiscard]] const Store* store() const { return store_.get(); }

 private:
  [[nodiscard]] raft::Result<void> begin(const SnapshotHeader& header);
  [[nodiscard]] raft::Result<void> add_row(std::string_view key, std::string_view value);
  [[nodiscard]] raft::Result<void> add_to_history(std::string_view key, std::string_view value);
  [[nodiscard]] raft::Result<void> put(std::string_view key, std::string_view value);
  [[nodiscard]] raft::Result<void> check_room_for_rows();
  [[nodiscard]] raft::Result<void> write_rows();
  [[nodiscard]] StoreOptions store_options() const;
  [[nodiscard]] raft::Result<void> close_state(CopiedHistory* earlier);

  const StateSinkOptions options_;
  StreamReader reader_;
  const std::unique_ptr<leveldb::Env> env_;  // without log files, as an incomplete state is useless
  std::unique_ptr<Database> database_;
  std::unique_ptr<RowBatch> rows_;
  std::unique_ptr<BuiltHistory> built_;  // null until the first batch is full
  std::string last_history_key_;
  std::uint64_t written_bytes_ = 0;
  bool wants_generations_ = false;
  bool builds_tables_ = false;
  SnapshotHeader header_;  // of the new state
  EndMark mark_;
  bool marked_ = false;
  bool began_ = false;
  bool taken_ = false;
  std::unique_ptr<Store> store_;
};

/// Fails with kMismatch if the IDs differ.
raft::Result<void> check_snapshot_cluster(std::uint64_t found, std::uint64_t own);

}  // namespace kv
