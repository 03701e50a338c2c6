// The names of the files of a LevelDB database. Pure functions.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace raft {

/// Returns the number between `prefix` and `suffix` in `name`, or nullopt if `name` does not have this form.
std::optional<std::uint64_t> file_number(std::string_view name, std::string_view prefix,
                                         std::string_view suffix);
/// The reverse. The number has at least six digits.
std::string numbered_name(std::string_view prefix, std::uint64_t number, std::string_view suffix);

/// The file beside the root database of a Raft log that lists its segments (libraft/log/FORMAT.md).
inline constexpr std::string_view kSegmentListName = "SEGMENTS";

}  // namespace raft
