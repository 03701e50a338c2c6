// A segment of the log: a LevelDB database that never fills its write buffer, and so has a single log file
// and no tables (FORMAT.md).
#pragma once

#include <leveldb/db.h>

#include <cstdint>
#include <memory>
#include <string>

#include "libraft/base/result.h"
#include "libraft/log/log_files.h"

namespace raft {

/// A segment that is open for writing. Destroying the object closes the database and frees its write buffer.
/// It is never opened with LevelDB again. Thread: one at a time.
class Segment {
 public:
  /// A segment of this size fits into the write buffer, however small its rows are.
  static constexpr std::uint64_t kBytesMax = 256U << 20U;

  /// Creates a durable segment that contains only the format version, in the log in the directory `log`.
  static Result<std::unique_ptr<Segment>> create(leveldb::Env& env, const std::string& log,
                                                 std::uint64_t number);
  /// Only for create().
  Segment(std::uint64_t number, std::string path, std::unique_ptr<leveldb::DB> database);

  /// Writes and syncs `batch`. Returns the offset in the log file at which its record begins.
  [[nodiscard]] Result<std::uint64_t> write(leveldb::WriteBatch& batch);

  [[nodiscard]] std::uint64_t number() const { return number_; }
  /// The size of the records in the log file.
  [[nodiscard]] std::uint64_t bytes() const { return bytes_; }
  /// The log file. It can still be read after the segment was closed.
  [[nodiscard]] const LogFiles::Content& content() const { return content_; }

 private:
  const std::uint64_t number_;
  const std::string path_;
  const std::unique_ptr<leveldb::DB> database_;
  LogFiles::Content content_;
  std::uint64_t bytes_ = 0;
};

/// Writes and syncs `batch`. `path` is the directory of the database, for errors.
Result<void> write_synced(leveldb::DB& database, leveldb::WriteBatch& batch, const std::string& path);

/// Returns the path of the log file of a segment other than the root. kCorruption if a file of the database
/// is missing, or its MANIFEST is damaged.
Result<std::string> segment_log_file(leveldb::Env& env, const std::string& log, std::uint64_t number);

/// Opens a log file for reading.
Result<LogFiles::Content> open_log_file(leveldb::Env& env, const std::string& path);

/// Removes a segment other than the root. It must be closed.
Result<void> destroy_segment(leveldb::Env& env, const std::string& log, std::uint64_t number);

}  // namespace raft
