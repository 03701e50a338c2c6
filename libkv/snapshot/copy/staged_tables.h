// The table files of a copy, from their first byte until they become part of a state
// (libkv/machine/FORMAT.md#an-incomplete-snapshot-snappartial).
#pragma once

#include <leveldb/env.h>

#include <condition_variable>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <utility>

#include "libraft/base/result.h"

namespace kv {

/// The files outlive this object, so that a transfer can continue after a restart. The background thread of
/// the Env syncs one table while the next one arrives. Thread: one at a time.
class StagedTables {
 public:
  StagedTables(leveldb::Env& env, std::string directory) : env_(env), directory_(std::move(directory)) {}
  ~StagedTables() { static_cast<void>(await_sync()); }

  /// Adds bytes to the current table. They survive the end of the process.
  [[nodiscard]] raft::Result<void> append(std::string_view bytes);
  /// Adds bytes that were appended before a restart. Fails with kCorruption if they are missing.
  [[nodiscard]] raft::Result<void> reread(std::uint64_t bytes, std::uint64_t table_bytes);
  /// The current table so far.
  [[nodiscard]] std::string_view content() const { return std::string_view(buffer_).substr(0, size_); }
  [[nodiscard]] std::string path() const;
  [[nodiscard]] raft::Result<void> end_table();
  /// After the last table has ended: makes the oldest one durable under its final name.
  [[nodiscard]] raft::Result<void> move_next(const std::string& to);

 private:
  [[nodiscard]] raft::Result<void> create_file();
  void sync_in_background();
  [[nodiscard]] raft::Result<void> await_sync();

  leveldb::Env& env_;
  const std::string directory_;
  std::uint64_t number_ = 0;  // of the current table
  std::uint64_t moved_ = 0;
  bool has_appended_ = false;
  std::string buffer_;
  std::size_t size_ = 0;
  std::unique_ptr<leveldb::WritableFile> file_;

  std::mutex
      mutex_;  // guards is_syncing_; while that is set, the later members belong to the background thread
  std::condition_variable sync_ended_;
  bool is_syncing_ = false;
  std::unique_ptr<leveldb::WritableFile> other_;  // the previous table; after its sync, the empty next one
  std::string next_path_;
  leveldb::Status synced_;
};

/// Removes the tables in `directory`, from the number `first` on.
raft::Result<void> remove_staged_tables(leveldb::Env& env, const std::string& directory,
                                        std::uint64_t first = 0);

}  // namespace kv
