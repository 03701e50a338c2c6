// The options of the commands that treat keys as paths: kvctl ls, tree and du, and kvsnap du.
#pragma once

#include <array>
#include <cstdint>

#include "tools/common/cli/options.h"

namespace tools {

/// tree and du show no directories below this level. Their output grows with the square of the depth.
inline constexpr std::uint64_t kLevelsMax = 256;

inline constexpr std::array kDelimiterOption = {
    text_option("delim", "TEXT", "delimiter between the parts of a key", "/"),
};

inline constexpr std::array kDepthOptions = {
    count_option("depth", "N", "show at most N levels of directories (0: all)"),
};

}  // namespace tools
