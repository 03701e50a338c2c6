// Writes the history of a large snapshot as sealed generations, and verifies it meanwhile.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "libkv/mvcc/rows/recover.h"
#include "libkv/mvcc/storage/row_batch.h"
#include "libkv/mvcc/storage/sealed_generation.h"
#include "libkv/mvcc/store.h"
#include "libkv/snapshot/format.h"
#include "libraft/disk/table_writer.h"

namespace kv {

/// The rows of a snapshot are sorted already, so they need not pass through LevelDB's write buffer. While one
/// table is written, a second thread reads the previous one back, verifies its rows as a starting member
/// would, and adds them to the key index. The last rows, with the end mark, are written to the database as
/// usual, and the tables then become the generations before them. Thread: one at a time.
class BuiltHistory {
 public:
  /// `header` describes the new state, whose directory must exist.
  BuiltHistory(StoreOptions options, const SnapshotHeader& header);

  /// Adds rows of the history, which must follow the earlier ones.
  [[nodiscard]] raft::Result<void> add(const RowBatch& rows);
  /// Puts the tables in front of the history of `database`.
  [[nodiscard]] raft::Result<void> move_into(Database& database);
  /// Opens the state after move_into(), and verifies the rest of it. May be called once.
  [[nodiscard]] raft::Result<std::unique_ptr<Store>> open_store();

 private:
  [[nodiscard]] std::string staged_path(std::size_t table) const;
  [[nodiscard]] raft::Result<void> end_table();
  [[nodiscard]] raft::Result<void> end_generation();
  [[nodiscard]] raft::Result<void> check_table(const std::string& path, std::uint64_t bytes);
  [[nodiscard]] raft::Result<void> await_check();
  [[nodiscard]] raft::Error with_path(raft::Error error) const;

  const StoreOptions options_;
  std::vector<SealedGeneration> sealed_;
  Generation generation_{.first = std::string(kRecordPrefix)};  // the next one
  std::vector<raft::TableFile> tables_;                         // of generation_
  std::unique_ptr<raft::TableWriter> table_;
  std::uint64_t table_bytes_ = 0;  // of its rows
  std::size_t table_count_ = 0;    // of all finished tables
  std::string last_key_;

  // Only used by checker_ while that runs.
  std::shared_ptr<StoreCore> core_;  // passed on to the store
  Recovery recovery_;
  std::string content_;
  raft::Result<void> checked_;
  std::jthread checker_;  // last, because it uses other members
};

}  // namespace kv
