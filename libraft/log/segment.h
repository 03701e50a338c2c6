// The segments of a log, and the file SEGMENTS that lists them (FORMAT.md). A segment is a LevelDB database
// that never fills its write buffer, and so has a single log file and no tables.
#pragma once

#include <leveldb/db.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "libraft/base/result.h"
#include "libraft/export.h"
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

/// Returns true if the log file of a segment was written with zeros at its end, and has lost them. `file` is
/// its content, or the result of read_log_file().
bool is_truncated_segment(std::string_view file, const LogTail& tail);

/// Removes a segment other than the root. It must be closed.
Result<void> destroy_segment(leveldb::Env& env, const std::string& log, std::uint64_t number);

class OverlayEnv;

/// The number of the database in the directory of the log itself, which is all that older versions have.
inline constexpr std::uint64_t kRootSegment = 0;

struct SegmentList {
  std::vector<std::uint64_t> numbers;  ///< ascending, and never empty
  std::uint64_t sequence = 0;          ///< of a state record that was durable before the list was written

  bool operator==(const SegmentList&) const = default;
};

std::string encode_segment_list(const SegmentList& list);
/// kCorruption if `bytes` is not a valid list; kMismatch if a newer version wrote it. `where` is for errors.
Result<SegmentList> decode_segment_list(std::string_view bytes, const std::string& where);

/// Returns nothing if the log in the directory `log` consists of the root database only.
Result<std::optional<SegmentList>> read_segment_list(leveldb::Env& env, const std::string& log);
/// Replaces the list atomically.
Result<void> write_segment_list(leveldb::Env& env, const std::string& log, const SegmentList& list);

/// The directory of a segment; `log` for kRootSegment.
std::string segment_path(const std::string& log, std::uint64_t number);
/// The numbers of the segments that have a directory in `log`, listed or not, in ascending order.
Result<std::vector<std::uint64_t>> segment_directories(leveldb::Env& env, const std::string& log);

/// Pins all files of a log, if there is one (OverlayEnv::pin). If a running member removes a segment at this
/// very moment, the log looks damaged, and the caller has to try again with another Env.
RAFT_EXPORT Result<void> pin_log(OverlayEnv& env, const std::string& log);

}  // namespace raft
