// An Env that can leave LevelDB's log files empty, for a database whose newest writes can be restored from
// elsewhere.
#pragma once

#include <leveldb/db.h>
#include <leveldb/env.h>

#include <atomic>
#include <cstdint>
#include <mutex>
#include <string>

#include "libraft/export.h"

namespace raft {

/// For one database, which must be written with write(). After a crash, it contains a prefix of the writes.
/// Thread-safe.
class RAFT_EXPORT SkippableLogEnv final : public leveldb::EnvWrapper {
 public:
  explicit SkippableLogEnv(leveldb::Env* target) : leveldb::EnvWrapper(target) {}

  /// Writes without a sync.
  [[nodiscard]] leveldb::Status write(leveldb::DB& database, leveldb::WriteBatch& batch);
  /// From now on, writes only reach the disk with their table.
  void skip();
  /// Ends this. Waits until the writes that have skipped the log are in tables.
  [[nodiscard]] leveldb::Status resume(leveldb::DB& database);
  [[nodiscard]] bool skips() const { return skips_; }

  /// The number of the write buffer that has the newest write, or of a later one.
  [[nodiscard]] std::uint64_t write_buffer() const { return log_files_; }
  /// Whether writes of this buffer or of an earlier one may not be in any file. If not, and the log is
  /// skipped, they are durable.
  [[nodiscard]] bool is_only_in_memory(std::uint64_t write_buffer) const;
  /// The bytes that were left out of the log files that still exist.
  [[nodiscard]] std::uint64_t skipped_bytes() const { return skipped_from_newest_ + skipped_from_previous_; }

  leveldb::Status NewWritableFile(const std::string& path, leveldb::WritableFile** file) override;
  leveldb::Status RemoveFile(const std::string& path) override;

 private:
  class LogFile;

  std::mutex write_mutex_;  // keeps skips_ from changing during a write
  std::atomic<bool> skips_ = false;
  std::atomic<std::uint64_t> log_files_ = 0;  // that were created; each write buffer has one
  std::atomic<std::uint64_t> skipped_from_newest_ = 0;
  std::atomic<std::uint64_t> skipped_from_previous_ = 0;
};

}  // namespace raft
