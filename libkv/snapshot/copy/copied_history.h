// Receives the first part of a copy: the sealed generations (libkv/snapshot/FORMAT.md#copies).
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "libkv/mvcc/rows/recover.h"
#include "libkv/mvcc/storage/sealed_generation.h"
#include "libkv/snapshot/copy/copy_format.h"
#include "libkv/snapshot/copy/staged_tables.h"
#include "libkv/snapshot/state_sink.h"

namespace kv {

/// Stores the tables as they are. While one is in memory, it verifies its rows as a start would, and adds
/// them to the key index. Cannot be used after an error. Thread: one at a time.
class CopiedHistory {
 public:
  /// The tables wait in `directory`.
  CopiedHistory(const StateSinkOptions& options, const std::string& directory);

  /// Adds the next chunk. Returns what replay() needs of it, which is only the size for a part of a table.
  [[nodiscard]] raft::Result<std::string> write(std::string_view chunk);
  /// Adds a chunk that was written before a restart.
  [[nodiscard]] raft::Result<void> replay(std::string_view note);
  /// The remaining chunks are for the StateSink.
  [[nodiscard]] bool is_complete() const { return part_ == Part::kEnd; }
  [[nodiscard]] std::uint64_t bytes() const { return bytes_; }

  /// Moves the generations into the database that has the rest of the state.
  [[nodiscard]] raft::Result<void> move_into(Database& database);
  /// Opens that database again. Reads and verifies only the rest.
  [[nodiscard]] raft::Result<std::unique_ptr<Store>> open_store(const StoreOptions& options);

 private:
  enum class Part { kPrelude, kFrameHead, kFrame, kTable, kEnd };

  [[nodiscard]] raft::Result<void> add_to_frame(std::string_view chunk);
  [[nodiscard]] raft::Result<void> take_part(const std::string& part);
  [[nodiscard]] raft::Result<void> take_header(raft::ByteReader& fields);
  [[nodiscard]] raft::Result<void> take_generation(raft::ByteReader& fields);
  [[nodiscard]] raft::Result<void> added_to_table(std::size_t bytes);
  [[nodiscard]] raft::Result<void> index_table();
  void expect(Part part, std::size_t bytes);
  [[nodiscard]] const raft::TableFile& table() const { return sealed_.back().files.tables[table_].file; }
  [[nodiscard]] std::unexpected<raft::Error> corrupt(std::string what) const;

  const std::uint64_t cluster_id_;
  StagedTables staged_;
  std::shared_ptr<StoreCore> core_;   // of the new store; has no database yet
  std::optional<Recovery> recovery_;  // from the header on
  std::int64_t revision_ = 0;
  std::int64_t compacted_ = 0;
  std::uint64_t generation_count_ = 0;
  std::vector<SealedGeneration> sealed_;
  std::size_t table_ = 0;  // position in the last of them
  std::string last_key_{kRecordPrefix};

  Part part_ = Part::kPrelude;
  std::size_t missing_ = kCopyPrelude.size();  // bytes of the part
  std::string buffer_;                         // the part, unless it is a table
  std::uint64_t frame_checksum_ = 0;
  std::uint64_t bytes_ = 0;
};

}  // namespace kv
