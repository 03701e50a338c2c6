// Reads durations as people write them in options and files of settings.
#pragma once

#include <chrono>
#include <optional>
#include <string_view>

#include "libraft/export.h"

namespace raft {

/// Parses a duration of at most 100 years: in Go's format ("300ms", "1.5h", "1m30s"), with days and weeks
/// ("7d", "2w"), or in words ("1 day 2 hours").
RAFT_EXPORT std::optional<std::chrono::nanoseconds> parse_duration_with_unit(std::string_view text);

}  // namespace raft
