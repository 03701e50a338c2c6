// The names of the files of a LevelDB database. Pure functions.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "libraft/export.h"

namespace raft {

/// Returns the number between `prefix` and `suffix` in `name`, or nullopt if `name` does not have this form.
RAFT_EXPORT std::optional<std::uint64_t> file_number(std::string_view name, std::string_view prefix,
                                                     std::string_view suffix);
/// The reverse. The number has at least six digits.
RAFT_EXPORT std::string numbered_name(std::string_view prefix, std::uint64_t number, std::string_view suffix);

/// The file beside the root database of a Raft log that lists its segments (libraft/log/FORMAT.md).
inline constexpr std::string_view kSegmentListName = "SEGMENTS";
/// With a number, the name of a segment.
inline constexpr std::string_view kSegmentPrefix = "segment-";
/// Whether this is the log file of a segment. It ends with zeros (libraft/disk/README.md#truncated-files).
bool is_segment_log(std::string_view path);

/// With a number, the name of a database whose writes are only made durable by flush_database().
inline constexpr const char* kGenerationPrefix = "generation-";
/// Whether this is a log file of such a database. It is left in the page cache
/// (libraft/disk/README.md#cached-log-files).
bool is_cached_log(std::string_view path);
/// Whether this is the MANIFEST of such a database. The log file that it names must exist after a power
/// failure, so the directory is synced before a record is written.
bool names_cached_logs(std::string_view path);

/// Whether the removal of this file need not be durable. A segment or a generation is only removed when no
/// list names it any more, and a file of one that is in use when its MANIFEST does not. So a file that a
/// power failure brings back is ignored, and removed again.
bool is_listed_elsewhere(std::string_view path);

/// The saved index of a state, and the end of the path at which it is written. It is never synced.
inline constexpr std::string_view kIndexName = "index";
inline constexpr std::string_view kNewIndexName = "/index.new";
/// Whether a power failure may take this file. Its directory is not synced when it is created or renamed,
/// because requests would wait for that.
bool is_cache(std::string_view path);

}  // namespace raft
