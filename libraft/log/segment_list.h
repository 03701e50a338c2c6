// Which segments a log has: the file SEGMENTS, and the directories that it names (FORMAT.md).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "libraft/base/result.h"
#include "libraft/export.h"

namespace leveldb {
class Env;
}

namespace raft {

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
