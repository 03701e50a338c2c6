// The options of the commands that treat keys as paths: kvctl ls, tree and du, and kvsnap du.
#pragma once

#include <array>
#include <cstdint>

#include "tools/common/options.h"

namespace tools {

/// tree and du show no directories below this level. Their output grows with the square of the depth.
inline constexpr std::uint64_t kLevelsMax = 256;

inline constexpr std::array kDelimiterOption = {
    OptionSpec{.name = "delim",
               .kind = ValueKind::kText,
               .placeholder = "TEXT",
               .help = "delimiter between the parts of a key",
               .default_value = "/"},
};

inline constexpr std::array kDepthOptions = {
    OptionSpec{.name = "depth",
               .kind = ValueKind::kCount,
               .placeholder = "N",
               .help = "show at most N levels of directories (0: all)"},
};

}  // namespace tools
